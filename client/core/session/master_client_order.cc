// MasterClient: tells the master what was known while a change was still wanted (docs/protocol/fencing.md).
// The fields are appended to the serialised request, because Protobuf merges a message that occurs twice.
#include <algorithm>
#include <utility>

#include "client/core/session/master_client.h"
#include "common/base/mutation.h"

namespace picket {
namespace {

// A name that others change all the time would otherwise starve a request whose round trip is longer than theirs.
constexpr int kRefusalsBeforeGrace = 3;

// Adds to `order` what was learned after it was sent, but while the requester was still waiting. False if nothing was.
bool RefreshOrder(Requester* requester, proto::MutationId* order) {
  if (requester == nullptr || PICKET_MUTANT(overtaken_refreshed)) return false;
  const uint64_t stated = order->known_revision();
  order->clear_grace_ms();
  requester->Describe(order);
  return order->known_revision() > stated;
}

}  // namespace

const std::string& MasterClient::Queued::Body() {
  if (requester == nullptr || !requester->HasLeft()) return body;
  // It is still sent, because an earlier attempt may have opened a session that must be ended.
  requester = nullptr;
  proto::MutationId order;
  order.set_abandoned(true);
  AppendField(mutation_field, order.SerializeAsString(), &body);
  return body;
}

Task<Result<std::string>> MasterClient::SendChange(proto::Method method, Queued change) {
  proto::MutationId order;
  order.set_known_revision(connection_->revision);
  if (change.requester != nullptr) change.requester->Describe(&order);
  for (int refusals = 1;; ++refusals) {
    Queued attempt = change;
    AppendField(change.mutation_field, order.SerializeAsString(), &attempt.body);
    const Mono sent = env_.Now();
    auto reply = co_await Send(method, std::move(attempt));
    if (reply || reply.error().code != Code::kOvertaken) co_return reply;
    const uint64_t ticket = std::exchange(reply.error().token, 0);
    connection_->revision = std::exchange(reply.error().mark, 0);  // lower than before after a restore
    if (progressed_ > sent) change.deadline = std::max(change.deadline, progressed_ + 2 * kAttemptTimeout);
    Nanos patience = change.deadline - env_.Now();
    if (patience <= 0ns || PICKET_MUTANT(overtaken_repeated)) co_return reply;
    if (change.requester != nullptr) patience = std::min(patience, change.requester->Patience());
    if (patience <= 0ns) {
      if (reply.error().detail == ErrorDetail::kOverwritten || !RefreshOrder(change.requester, &order)) co_return reply;
      continue;
    }
    order.set_known_revision(connection_->revision);
    order.set_known_ticket(ticket);
    if (refusals < kRefusalsBeforeGrace || PICKET_MUTANT(overtaken_grace)) continue;
    const Nanos grace = std::min({(refusals - 1) * (env_.Now() - sent + 1ms), patience, kAttemptTimeout});
    order.set_grace_ms(static_cast<uint32_t>(grace / 1ms));
  }
}

}  // namespace picket
