#include "master/writing/leases/fenced_orders.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <vector>

#include "common/base/mutation.h"
#include "master/metadata/namespace/path.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/txn/load_rows.h"
#include "proto/quarantine.pb.h"

namespace picket {
namespace {

Error WaitingForOrder(ServerId server, const std::string& what) {
  Error error(Code::kWaitingFor, fmt::format("{}, and chunkserver {} has not answered", what, ToString(server)));
  error.server = server.value;
  error.retry_after_ms = 1000;
  return std::move(error).WithNextStep(
      "start that chunkserver; if it is gone for good, decommission it and run 'picket server forget'");
}

}  // namespace

FencedOrders::FencedOrders(Env& env, MetaStore& store, DutyHandle duty, AnswerTable& answers,
                           const ServerTable& servers, Orders& orders)
    : env_(env), store_(store), duty_(duty), servers_(servers), orders_(orders) {
  answers.SetSentOrders(this);
}

Status FencedOrders::Load() {
  const auto take = [this](const std::string& key, record::SentOrder order) {
    if (!PICKET_MUTANT(sent_orders_durable)) unanswered_[AttemptId(keys::LastNumber(key))] = std::move(order);
  };
  for (std::string after;;) {
    PICKET_ASSIGN(more, LoadRows<record::SentOrder>(store_, keys::kSentOrders, "sent orders", &after, take));
    if (!more) return {};
  }
}

Task<Result<AttemptId>> FencedOrders::Prepare(Actor actor, ServerId server) {
  record::SentOrder row;
  row.set_server(server.value);
  if (const Mutation* const mutation = actor.mutation()) {
    for (proto::Sequencer& lock : mutation->locks()) *row.add_locks() = std::move(lock);
  }
  while (!row.locks().empty() && unanswered_.size() >= kMaxUnanswered) {
    const ServerId oldest(unanswered_.begin()->second.server());
    if (co_await SettleAt(oldest, kBarrierTimeout)) continue;
    co_return Fail(WaitingForOrder(oldest, fmt::format("{} commands are outstanding under locks", kMaxUnanswered)));
  }
  const AttemptId attempt = orders_.NewAttempt();
  Status status;
  if (!row.locks().empty()) {
    status = actor.Apply([&](Batch* batch) {
      batch->Put(keys::SentOrder(attempt.value), row);
      unanswered_[attempt] = row;
      return Status();
    });
    if (status) status = co_await store_.ReadBarrier();
  }
  if (status && !PICKET_MUTANT(order_rechecks)) status = actor.Check();
  if (status) co_return attempt;
  Forget(attempt);
  co_return Fail(status.error());
}

ServerId FencedOrders::ServerUnder(InodeId lock, const std::string& path) const {
  const auto is_it = [&](const proto::Sequencer& held) { return held.inode() == lock.value || held.path() == path; };
  for (const auto& [attempt, order] : unanswered_) {
    if (std::ranges::any_of(order.locks(), is_it)) return ServerId(order.server());
  }
  return {};
}

bool FencedOrders::AnyUnder(InodeId lock, const std::string& path) const {
  return ServerUnder(lock, path) && !PICKET_MUTANT(lock_awaits_orders);
}

Task<Status> FencedOrders::Settle(InodeId lock, std::string path, Mono deadline) {
  constexpr Nanos kLeastTimeout = 100ms;
  while (const ServerId server = ServerUnder(lock, path)) {
    if (co_await SettleAt(server, std::clamp<Nanos>(deadline - env_.Now(), kLeastTimeout, kBarrierTimeout))) continue;
    co_return Fail(WaitingForOrder(
        server, fmt::format("the last holder of {} was purging, restoring or discarding replicas", Quoted(path))));
  }
  co_return Status();
}

bool FencedOrders::IsForgotten(ServerId server) const {
  if (const Server* const row = servers_.Find(server)) return row->forgotten;
  const auto known = store_.Get(keys::KnownServer(server));
  return known && !*known;
}

Task<Status> FencedOrders::SettleAt(ServerId server, Nanos timeout) {
  std::vector<AttemptId> earlier;
  for (const auto& [attempt, order] : unanswered_) {
    if (order.server() == server.value) earlier.push_back(attempt);
  }
  if (!IsForgotten(server)) {
    const Server* const row = servers_.Find(server);
    const Incarnation boot = row == nullptr ? Incarnation() : row->incarnation;
    proto::PurgeQuarantineRequest barrier;
    barrier.set_barrier(true);
    PICKET_CO_TRY(co_await orders_.Transmit<proto::PurgeQuarantineResponse>(proto::PURGE_QUARANTINE, server, boot,
                                                                            orders_.NewAttempt(), barrier, timeout));
  }
  for (const AttemptId attempt : earlier) Forget(attempt);
  co_return Status();
}

void FencedOrders::Forget(AttemptId attempt) {
  if (unanswered_.erase(attempt) == 0) return;
  Batch batch;
  batch.Remove(keys::SentOrder(attempt.value));
  std::ignore = duty_.Stage(std::move(batch));
}

}  // namespace picket
