#include "master/writing/service/lock_turns.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/identity/sequencer_text.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/session_claim.h"

namespace picket {
namespace {

// For what wakes nobody: a waiter that expires or disconnects, or the rename of the lock's file.
constexpr Nanos kTurnRecheck = 1s;

}  // namespace

LockTurns::LockTurns(Env& env, const Namespace& names, const SessionTable& sessions)
    : env_(env), names_(names), sessions_(sessions), queue_(env) {
  names.store().AddHook(BatchHook::kObserver, [this](const Batch* batch) {
    if (queue_.empty()) return;
    for (const Batch::Row& row : batch->rows()) {
      if (row.key.starts_with(keys::kSessions)) queue_.Wake(InodeId(keys::LastNumber(row.key)));
    }
  });
}

void LockTurns::Register(RpcServer* server) {
  server->Handle<proto::WAIT_LOCK>(
      [this](auto request, Deadline deadline) { return Wait(std::move(request), std::move(deadline)); });
}

// Such a client would wait for a writer that waits for it.
bool LockTurns::SharesAlready(const proto::OpenRequest& request, const SessionTable::Spec& spec, InodeId file) const {
  const auto session = spec.mode == proto::SHARED_LOCK ? sessions_.Find(file) : std::nullopt;
  if (!session || session->mode != proto::SHARED_LOCK) return false;
  const auto is_of_session = [&](const std::string& text) {
    const auto lock = ParseSequencer(text);
    return lock && lock->inode() == file.value && session->Holds(ClientId(lock->holder()));
  };
  return std::ranges::any_of(session->holders, [&](const auto& holder) { return spec.Replaces(holder); }) ||
         std::ranges::any_of(request.caller().sequencers(), is_of_session);
}

LockQueue::Turn LockTurns::Join(const proto::OpenRequest& request, const SessionTable::Spec& spec, const Resolved& at,
                                bool own_writer, LockQueue::Place* place) {
  if (!*place) {
    LockQueue::Waiter waiter{.id = {spec.holder, request.waiter(), request.caller().user()},
                             .path = at.path.Absolute(),
                             .shared = spec.mode == proto::SHARED_LOCK,
                             .position = request.queue_position(),
                             .first = own_writer};
    *place = queue_.Enter(std::move(waiter), epoch());
  }
  const LockQueue::Turn turn = queue_.TurnOf(**place, epoch());
  return turn == LockQueue::Turn::kNow || SharesAlready(request, spec, at.id) ? LockQueue::Turn::kNow : turn;
}

Error LockTurns::Behind(const Path& path) {
  return Error(Code::kLeaseConflict,
               fmt::format("the lock of {} goes to those who asked for it earlier", path.Quoted()))
      .WithNextStep("wait for your turn, with --wait");
}

void LockTurns::Finish(const proto::OpenRequest& request, const LockQueue::Place& place, Error* refusal) {
  if (refusal == nullptr || (refusal->code != Code::kLeaseConflict && refusal->code != Code::kLockDelayed)) {
    queue_.End(place, /*keep=*/refusal != nullptr && IsRetryable(refusal->code));
    return;
  }
  if (const size_t ahead = queue_.CountAhead(*place); ahead > 0) {
    refusal->message += fmt::format("; earlier waiters: {}", ahead);
  }
  if (request.will_wait() && place->listed) refusal->detail = ErrorDetail::kQueued;
  queue_.End(place, /*keep=*/request.will_wait());
}

Nanos LockTurns::BlockedFor(const LockQueue::Waiter& waiter, InodeId* file) const {
  const auto at = names_.Resolve(nullptr, waiter.path, Purpose::kId);
  if (!at) return 0ns;  // OPEN_FILE reports it
  *file = at->id;
  if (queue_.TurnOf(waiter, epoch()) != LockQueue::Turn::kNow) return kTurnRecheck;
  const auto session = sessions_.Find(at->id);
  if (!session) return sessions_.LockDelayLeft(at->id);
  SessionTable::Spec spec;
  spec.holder = waiter.id.client;
  spec.mode = waiter.shared ? proto::SHARED_LOCK : proto::EXCLUSIVE;
  const auto claim = JudgeClaim(at->path, &*session, spec, env_.Now());
  if (claim) return 0ns;
  return claim.error().retry_after_ms > 0 ? Nanos((claim.error().retry_after_ms + 1) * 1ms) : kTurnRecheck;
}

Task<Result<proto::WaitLockResponse>> LockTurns::Wait(proto::WaitLockRequest request, Deadline deadline) {
  proto::WaitLockResponse response;
  const auto place =
      queue_.BeginPoll({ClientId(request.holder()), request.waiter(), request.caller().user()}, deadline);
  if (!place) co_return response;
  response.set_queue_position(place->position);
  const Mono end = std::min(env_.Now() + std::min<Nanos>(request.wait_ms() * 1ms, kLongestPoll), deadline.answer_by());
  while (place->listed && !request.leave()) {
    InodeId file;
    const Nanos blocked = BlockedFor(*place, &file);
    if (blocked <= 0ns) break;
    const Mono now = env_.Now();
    if (now >= end || deadline.Abandoned(now)) {
      response.set_still_waiting(true);
      break;
    }
    co_await queue_.AwaitChange(place, file, std::min<Nanos>({blocked, end - now, kTurnRecheck}));
  }
  queue_.End(place, /*keep=*/!request.leave());
  co_return response;
}

}  // namespace picket
