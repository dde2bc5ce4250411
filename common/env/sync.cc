#include "common/env/sync.h"

namespace picket {

// ---- FifoLock --------------------------------------------------------------------------------------

struct FifoLock::Place {
  FifoLock* lock;  // null: it has gone, and those in its queue still take their turns
  Place* before;   // null: this one holds it
  Place* behind;
  OneShot<> turn;
};

FifoLock::~FifoLock() {
  for (Place* place = last_; place != nullptr; place = place->before) place->lock = nullptr;
}

FifoLock::Ticket FifoLock::Enqueue() {
  Ticket ticket;
  ticket.place_.reset(new Place{this, last_, nullptr, OneShot<>(env_)});
  if (last_ != nullptr) last_->behind = ticket.place_.get();
  last_ = ticket.place_.get();
  ++waiting_;
  return ticket;
}

Task<FifoLock::Ticket> FifoLock::Lock() {
  Ticket ticket = Enqueue();
  if (!ticket.held()) co_await ticket.Wait();
  co_return ticket;
}

Task<> FifoLock::Ticket::Wait() {
  if (!held()) co_await place_->turn.Wait();
}

bool FifoLock::Ticket::held() const { return place_ && place_->before == nullptr; }

void FifoLock::Ticket::Leave::operator()(Place* place) const {
  const std::unique_ptr<Place> left(place);
  if (left->lock != nullptr) {
    --left->lock->waiting_;
    if (left->behind == nullptr) left->lock->last_ = left->before;
  }
  if (left->before != nullptr) left->before->behind = left->behind;
  if (left->behind == nullptr) return;
  left->behind->before = left->before;
  if (left->before == nullptr) left->behind->turn.Set();
}

// ---- Signal ----------------------------------------------------------------------------------------

Task<> Signal::Wait() {
  const auto woken = waiters_.emplace_back(std::make_shared<OneShot<bool>>(env_));
  co_await woken->Wait();
}

Task<bool> Signal::WaitFor(Nanos timeout) {
  const auto woken = waiters_.emplace_back(std::make_shared<OneShot<bool>>(env_));
  const ScopedTimer timer(env_, timeout, [woken] { woken->Set(false); });
  const bool notified = co_await woken->Wait();
  if (!notified) std::erase(waiters_, woken);
  co_return notified;
}

void Signal::NotifyAll() {
  for (const auto& waiter : std::exchange(waiters_, {})) waiter->Set(true);
}

// ---- InLanes ---------------------------------------------------------------------------------------

Task<> InLanes(Env* env, size_t lanes, size_t count, std::function<Task<>(size_t)> step) {
  struct Work {
    Task<Unit> Lane() {
      while (next < count) co_await step(next++);
      co_return Unit();
    }
    std::function<Task<>(size_t)> step;
    size_t count;
    size_t next = 0;
  } work{std::move(step), count};
  std::vector<Task<Unit>> running(std::min(lanes, count));
  for (Task<Unit>& lane : running) lane = work.Lane();
  co_await WhenAll(env, std::move(running));
}

Task<Status> AllSucceed(Env* env, std::vector<Task<Status>> tasks) {
  if (tasks.size() == 1) co_return co_await std::move(tasks.front());
  auto outcomes = co_await WhenAll(env, std::move(tasks));
  for (Status& done : outcomes) {
    if (!done) co_return std::move(done);
  }
  co_return Status();
}

}  // namespace picket
