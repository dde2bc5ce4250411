#include "client/mount/operations/room.h"

#include <fmt/format.h>

#include "client/mount/state/fence.h"
#include "common/base/mutation.h"
#include "common/obs/units.h"
#include "proto/attachments.pb.h"
#include "proto/streams.pb.h"

namespace picket::mount {
namespace {

Error RefusalBy(const QuotaRoom& quota, const Node& node) {
  Error error = quota.refusal.value_or(Error(Code::kQuotaExceeded, "a quota does not allow it"));
  error.message = fmt::format("{}: {}", node.Describe(), error.message);
  if (quota.debt_bytes > 0) error.message += "; this mount is storing another " + FormatSizeRounded(quota.debt_bytes);
  return error;
}

bool MayOweLess(const Session& session) {
  const bool sealed = session.room->IsOlderThan(session.writer->revision()) && !PICKET_MUTANT(mount_recounts_sealed);
  return sealed || session.room->HasEstimates();
}

}  // namespace

void Room::Begin(Session& session, const proto::FileStatus& file, const proto::Room& room, uint64_t revision) {
  session.room = std::make_unique<RoomAccount>(quotas_, file, room, revision);
  session.room_asked = env_.Now();
  NoteAnswer(session);
}

void Room::NoteAnswer(const Session& session) {
  size_asked_ = session.room->HasOnlySize() ? std::optional(session.room_asked) : std::nullopt;
}

bool Room::IsDue(const Session& session) const {
  const Nanos age = env_.Now() - session.room_asked;
  if (session.renewing_room || age < kValidFor) return false;
  const bool served = size_asked_ && env_.Now() - *size_asked_ < kValidFor && session.room->HasOnlySize();
  return !served || age >= kServedFor;
}

bool Room::Fits(const Session& session, Range write) {
  return !session.room || session.room->Fits(write) || PICKET_MUTANT(mount_checks_room);
}

void Room::Charge(const std::shared_ptr<Session>& session, Range write) {
  if (!session->room) return;
  const uint64_t owed = session->room->SizeDebt();
  session->room->Charge(write);
  if (session->room->SizeDebt() > owed && !PICKET_MUTANT(volume_reports_debt)) {
    grown_ = true;
    if (!std::exchange(reporting_, true)) env_.Spawn(ReportSizeDebt(session->client));
  }
  if (IsDue(*session)) StartRenewal(session);
}

// If the request fails, the old figures stay. The master stores accepted bytes even if they then exceed the quota.
Task<> Room::Renew(std::shared_ptr<Session> session) {
  std::ignore = co_await Ask(session, {});
  session->renewing_room = false;
  renewed_.NotifyAll();
}

void Room::StartRenewal(const std::shared_ptr<Session>& session) {
  session->room_asked = env_.Now();
  session->renewing_room = true;
  if (size_asked_ && session->room->HasOnlySize()) size_asked_ = session->room_asked;
  env_.Spawn(Renew(session));
}

bool Room::IsOutdated(const Session& session) const {
  return session.room && !session.renewing_room && env_.Now() - session.room_asked >= 2 * kValidFor;
}

Task<> Room::CatchUp(std::shared_ptr<Session> session) {
  StartRenewal(session);
  const Mono end = env_.Now() + kRenewalWait;
  while (session->renewing_room && env_.Now() < end) co_await renewed_.WaitFor(end - env_.Now());
}

void Room::Settle(Session& session) {
  const uint64_t chunk_size = session.writer->status().chunk_size();
  const auto is_unsealed = [&](Range chunk) {
    return session.writer->OpenLength(chunk.begin / chunk_size) || session.Buffers(chunk.begin, chunk.end);
  };
  session.room->Settle(is_unsealed, session.writer->revision());
}

Task<Status> Room::Ask(std::shared_ptr<Session> session, Range write) {
  if (!session->room) co_return Status();
  Settle(*session);
  const std::vector<uint64_t> indexes = session->room->Question(write);
  proto::FindStreamRequest request;
  request.mutable_name()->set_inode(session->writer->status().inode());
  request.mutable_name()->set_generation(session->generation);
  request.mutable_name()->set_holder(session->client->id().value);
  request.mutable_room()->mutable_indexes()->Add(indexes.begin(), indexes.end());
  session->room_asked = env_.Now();
  const auto answer = co_await session->client->Ask<proto::StreamState>(proto::FIND_STREAM, request);
  if (!answer) co_return FailOfNode(answer.error());
  if (!session->room) co_return Status();
  session->room->Learn(answer->room(), indexes, answer->revision());
  NoteAnswer(*session);
  co_return Status();
}

Task<> Room::ReviewOthers(std::shared_ptr<Session> session, Range write) {
  const QuotaRoom* const quota = session->room->Exceeded(write);
  if (quota == nullptr) co_return;
  std::vector<Task<Status>> questions;
  for (const NodeRef& node : nodes_.Active()) {
    const std::shared_ptr<Session>& other = node->active->session;
    if (!other || other == session || !other->room || !other->room->OwesTo(*quota)) continue;
    Settle(*other);
    // A snapshot seals chunks without their writer's knowledge.
    const bool exact = quota->size && !PICKET_MUTANT(volume_size_reviewed);
    const bool old = exact || env_.Now() - other->room_asked >= kValidFor;
    if (old || MayOweLess(*other)) questions.push_back(Ask(other, {}));
  }
  co_await WhenAll(&env_, std::move(questions));
}

Task<uint64_t> Room::UncountedSize() {
  co_await releases_.Settle();
  co_return co_await RecountSizeDebt(kValidFor);
}

Task<> Room::ReportSizeDebt(Client client) {
  proto::RenewAttachmentRequest told;
  for (Mono told_at; grown_ || told.unsealed_bytes() > 0;) {
    co_await env_.Sleep(kValidFor);
    const bool grown = std::exchange(grown_, false);
    const uint64_t debt = co_await RecountSizeDebt(kRepeatDebtEvery);
    const bool due = debt > 0 && (grown || env_.Now() - told_at >= kRepeatDebtEvery);
    if (debt == told.unsealed_bytes() && !due) continue;
    told.set_unsealed_bytes(debt);
    told_at = env_.Now();
    const auto renewed = co_await client->Ask<proto::RenewResponse>(proto::RENEW_ATTACHMENT, told);
    if (!renewed && !IsRetryable(renewed.error().code)) break;  // the attachment's own renewal notices a loss
  }
  reporting_ = false;
}

Task<uint64_t> Room::RecountSizeDebt(Nanos max_age) {
  std::vector<Task<Status>> questions;
  for (const NodeRef& node : nodes_.Active()) {
    const std::shared_ptr<Session>& session = node->active->session;
    if (!session || !session->room) continue;
    Settle(*session);
    const bool old = session->writer->HasOpenChunk() && env_.Now() - session->room_asked >= max_age;
    if (session->room->SizeDebt() > 0 && (old || MayOweLess(*session))) questions.push_back(Ask(session, {}));
  }
  co_await WhenAll(&env_, std::move(questions));
  uint64_t debt = 0;
  for (const auto& [key, quota] : quotas_) debt += quota->size ? quota->debt_bytes : 0;
  co_return debt;
}

Task<Status> Room::Obtain(NodeRef node, std::shared_ptr<Session> session, Range write) {
  co_await releases_.Settle();
  for (int asked = 1;; ++asked) {
    const Status answered = co_await Ask(session, write);
    if (!session->room || (!answered && session->committing)) co_return Status();
    PICKET_CO_TRY(answered);
    const QuotaRoom* const quota = session->room->Exceeded(write);
    if (quota == nullptr) co_return Status();
    if (asked == 1 && quota->accounts > 1) {
      co_await ReviewOthers(session, write);
      continue;
    }
    const bool exact = session->room->Knows(write) && quota->answered_revision >= quota->paid_revision;
    if (!exact && asked < kMaxQuestions) continue;
    Error refusal = RefusalBy(*quota, *node);
    if (refusal.code != Code::kWaitingFor) co_return Fail(std::move(refusal));
    co_await env_.Sleep(kReclaimPause);  // deleted trees or removed snapshots may make room
    co_return Status();
  }
}

}  // namespace picket::mount
