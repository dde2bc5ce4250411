#include "client/core/session/lock_wait.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

#include "common/env/sync.h"

namespace picket {
namespace {

constexpr Nanos kLockLongPoll = 5s;
constexpr Nanos kLockRetryPause = 500ms;  // without a place, because the queue is full
constexpr Nanos kLockCancelCheck = 100ms;
constexpr Nanos kLockLeaveTimeout = 1s;  // the place expires anyway
constexpr int kLockRefusalsWithoutPause = 8;

}  // namespace

struct LockWait::Poll {
  explicit Poll(Env& env) : done(env) {}
  Signal done;
  std::optional<Result<proto::WaitLockResponse>> response;
};

LockWait::LockWait(Env& env, std::shared_ptr<MasterClient> master, Nanos wait, Nanos timeout,
                   std::function<bool()> is_wanted)
    : env_(env),
      master_(std::move(master)),
      end_(env.Now() + wait),
      timeout_(timeout),
      is_wanted_(std::move(is_wanted)),
      id_(env.Random() | 1U) {}

void LockWait::Prepare(proto::OpenRequest* request) const {
  request->set_waiter(id_);
  request->set_will_wait(env_.Now() < end_);
  request->set_queue_position(position_);
}

proto::WaitLockRequest LockWait::Request() const {
  proto::WaitLockRequest request;
  request.set_holder(master_->client().value);
  request.set_waiter(id_);
  return request;
}

bool LockWait::IsCancelled() {
  cancelled_ = cancelled_ || !is_wanted_();
  return cancelled_;
}

Task<> LockWait::SendPoll(std::shared_ptr<MasterClient> master, proto::WaitLockRequest request, Mono deadline,
                          std::shared_ptr<Poll> poll) {
  poll->response = co_await master->Read<proto::WaitLockResponse>(proto::WAIT_LOCK, request, deadline);
  poll->done.NotifyAll();
}

Task<> LockWait::AwaitInQueue() {
  for (Mono now = env_.Now(); now < end_ && !IsCancelled(); now = env_.Now()) {
    // The first poll returns at once, so that the position is known before a fail-over.
    const Nanos wait = position_ == 0 ? 0ns : std::min<Nanos>(end_ - now + 1ms, kLockLongPoll);
    proto::WaitLockRequest request = Request();
    request.set_wait_ms(static_cast<uint32_t>(wait / 1ms));
    const auto poll = std::make_shared<Poll>(env_);
    env_.Spawn(SendPoll(master_, std::move(request), now + wait + std::max(timeout_, kLockLongPoll), poll));
    const auto& response = poll->response;
    while (!response && env_.Now() < end_ && !IsCancelled())
      std::ignore = co_await poll->done.WaitFor(kLockCancelCheck);
    // A poll also times out if this process was paused. The next attempt shows whether the master is in trouble.
    if (!response || !*response) break;
    if ((*response)->queue_position() != 0) position_ = (*response)->queue_position();
    if (!(*response)->still_waiting()) break;
  }
}

Task<> LockWait::Pause(Nanos pause) {
  const Mono until = std::min(env_.Now() + pause, end_);
  for (Mono now = env_.Now(); now < until && !IsCancelled(); now = env_.Now()) {
    co_await env_.Sleep(std::min<Nanos>(until - now, kLockCancelCheck));
  }
}

Task<Status> LockWait::AwaitTurn(Error refusal) {
  const bool queued = refusal.detail == ErrorDetail::kQueued;
  if (queued) {
    if (++refusals_ > kLockRefusalsWithoutPause) co_await Pause(kLockRetryPause);
    co_await AwaitInQueue();
  } else {
    const Nanos hint = refusal.retry_after_ms * 1ms;
    const Nanos pause = hint > 0ns ? std::min(hint, kLockRetryPause) : kLockRetryPause;
    co_await Pause(pause);
  }
  if (!IsCancelled()) co_return Status();
  if (queued) {
    proto::WaitLockRequest request = Request();
    request.set_leave(true);
    std::ignore =
        co_await master_->Read<proto::WaitLockResponse>(proto::WAIT_LOCK, request, env_.Now() + kLockLeaveTimeout);
  }
  co_return Fail(std::move(refusal));
}

}  // namespace picket
