#include "common/env/posix/worker_pool.h"

#include <pthread.h>
#include <signal.h>

namespace picket::posix {

void WorkerPool::Submit(Fn work) {
  if (Refuses()) return;
  bool grow = false;
  std::condition_variable* called = nullptr;
  {
    const std::lock_guard lock(shared_->mutex);
    if (shared_->stopping) return;
    shared_->queue.push_back(std::move(work));
    if (!shared_->idle.empty()) {
      called = &shared_->called[shared_->idle.back()];
      shared_->idle.pop_back();
    } else if (threads_.size() < threads_max_) {
      grow = true;
      ++shared_->threads;
      shared_->called.emplace_back();
      shared_->begun.push_back(kNothing);
    }
  }
  if (called != nullptr) called->notify_one();
  if (!grow) return;
  // Signals are the main thread's; a worker starts with all of them blocked.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  threads_.emplace_back([shared = shared_, thread = threads_.size()] { shared->Work(thread); });
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  pthread_setname_np(threads_.back().native_handle(), name_.substr(0, 15).c_str());
}

void WorkerPool::Shared::Work(size_t thread) {
  std::unique_lock lock(mutex);
  while (!stopping) {
    if (queue.empty()) {
      idle.push_back(thread);
      called[thread].wait(lock, [&] { return stopping || std::ranges::find(idle, thread) == idle.end(); });
      continue;
    }
    Fn work = std::move(queue.front());
    queue.pop_front();
    begun[thread] = Loop::Now();
    lock.unlock();
    work();
    work = nullptr;
    lock.lock();
    begun[thread] = kNothing;
  }
  --threads;
  ended.notify_all();
}

Nanos WorkerPool::OldestCall() const {
  const std::lock_guard lock(shared_->mutex);
  const Mono oldest = shared_->OldestCall();
  return oldest == kNothing ? Nanos(0) : Loop::Now() - oldest;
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
    shared_->stopping = true;
    dropped.swap(shared_->queue);
    for (auto& called : shared_->called) called.notify_one();
    const auto none_left = [this] { return shared_->threads == 0; };
    if (threads_.empty()) {
      // There were none, or they were left behind.
    } else if (patience == Nanos::max()) {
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
