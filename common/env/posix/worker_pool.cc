#include "common/env/posix/worker_pool.h"

#include <system_error>

#include "common/env/posix/thread.h"

namespace picket::posix {
namespace {

// Not the loop's clock: a disk does not hang while the machine is suspended.
Mono AwakeTime() { return Mono(std::chrono::steady_clock::now().time_since_epoch()); }

}  // namespace

void WorkerPool::Submit(Fn work) {
  if (Refuses()) return;
  Enqueue(std::move(work));
}

void WorkerPool::Enqueue(Fn job) {
  std::unique_lock lock(shared_->mutex);
  if (shared_->stopping) return;
  shared_->queue.push_back(std::move(job));
  if (auto* called = shared_->TakeIdle()) {
    lock.unlock();
    called->notify_one();
  } else if (threads_.size() < shared_->calls_max) {
    ++shared_->threads;
    shared_->called.emplace_back();
    shared_->begun.push_back(kNothing);
    lock.unlock();
    try {
      threads_.push_back(StartThread([shared = shared_, thread = threads_.size()] { shared->Work(thread); }, name_));
    } catch (const std::system_error&) {
      // At the limit of threads (pthread_create(3), EAGAIN), the existing ones do the work.
      lock.lock();
      --shared_->threads;
      shared_->called.pop_back();
      shared_->begun.pop_back();
      if (threads_.empty()) throw;
    }
  }
}

std::condition_variable* WorkerPool::Shared::TakeIdle() {
  if (idle.empty()) return nullptr;
  const size_t thread = idle.back();
  idle.pop_back();
  return &called[thread];
}

void WorkerPool::Shared::Work(size_t thread) {
  std::unique_lock lock(mutex);
  while (!stopping) {
    if (queue.empty()) {
      idle.push_back(thread);
      called[thread].wait(lock, [&] { return stopping || std::ranges::find(idle, thread) == idle.end(); });
      continue;
    }
    Fn job = std::move(queue.front());
    queue.pop_front();
    begun[thread] = AwakeTime();
    lock.unlock();
    std::exchange(job, nullptr)();
    lock.lock();
    begun[thread] = kNothing;
  }
  --threads;
  ended.notify_all();
}

Nanos WorkerPool::OldestCall() const {
  const std::lock_guard lock(shared_->mutex);
  const Mono oldest = shared_->OldestCall();
  return oldest == kNothing ? Nanos(0) : AwakeTime() - oldest;
}

void WorkerPool::GiveUp(Error why) {
  std::deque<Fn> dropped;
  {
    const std::lock_guard lock(shared_->mutex);
    dropped.swap(shared_->queue);
  }
  given_up_ = std::move(why);
  for (Waiter& waiter : waiters_) waiter.Refuse(*given_up_);
}

bool WorkerPool::Refuses() {
  if (!given_up_) return false;
  const std::lock_guard lock(shared_->mutex);
  if (shared_->OldestCall() == kNothing) given_up_.reset();
  return given_up_.has_value();
}

void WorkerPool::Stop(Nanos patience) {
  std::deque<Fn> dropped;
  bool all_ended = true;
  {
    std::unique_lock lock(shared_->mutex);
    if (std::exchange(shared_->stopping, true)) return;
    dropped.swap(shared_->queue);
    for (auto& called : shared_->called) called.notify_one();
    const auto none_left = [this] { return shared_->threads == 0; };
    if (patience == Nanos::max()) {
      shared_->ended.wait(lock, none_left);
    } else {
      all_ended = shared_->ended.wait_for(lock, patience, none_left);
    }
  }
  if (!all_ended) {
    const std::lock_guard lock(shared_->returning);
    shared_->left = true;
  }
  for (auto& thread : threads_) all_ended ? thread.join() : thread.detach();
  threads_.clear();
}

}  // namespace picket::posix
