#include "common/env/posix/worker_pool.h"

#include <system_error>

#include "common/env/posix/relay.h"
#include "common/env/posix/thread.h"

namespace picket::posix {
namespace {

// After a call for which the stand-in would have had to step in. Where such calls are common, hand-overs do not matter.
constexpr int kWaryFor = 32;

// Not the loop's clock: a disk does not hang while the machine is suspended.
Mono AwakeTime() { return Mono(std::chrono::steady_clock::now().time_since_epoch()); }

}  // namespace

void WorkerPool::Submit(Fn work) {
  if (Refuses()) return;
  Release();
  Enqueue({std::move(work), Takes::kLong});
}

void WorkerPool::Place(Job job) {
  Release();
  const bool quick = job.takes == Takes::kUsual && shared_->wary == 0;
  if (!quick || !loop_.wants_offer()) return Enqueue(std::move(job));
  held_ = std::move(job);
  loop_.Offer([this](bool here) { return Release(here); });
}

Fn WorkerPool::Release(bool here) {
  if (!held_) return nullptr;
  Job job = *std::exchange(held_, std::nullopt);
  if (here) {
    const std::lock_guard lock(shared_->mutex);
    if (shared_->calls == 0 && shared_->queue.empty()) {
      shared_->Begin(kGuest);
      return [shared = shared_, job = std::move(job)]() mutable {
        std::unique_lock guest(shared->mutex);
        shared->Make(kGuest, std::move(job), guest);
        shared->ended.notify_all();
        // What came meanwhile may have found no room.
        if (auto* called = shared->queue.empty() ? nullptr : shared->TakeIdle()) called->notify_one();
      };
    }
  }
  Enqueue(std::move(job));
  return nullptr;
}

void WorkerPool::Enqueue(Job job) {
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
      threads_.push_back(StartThread([shared = shared_, thread = threads_.size() + 1] { shared->Work(thread); }, name_));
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
    if (queue.empty() || calls == calls_max) {
      idle.push_back(thread);
      called[thread].wait(lock, [&] { return stopping || std::ranges::find(idle, thread) == idle.end(); });
      continue;
    }
    Job job = std::move(queue.front());
    queue.pop_front();
    Begin(thread);
    Make(thread, std::move(job), lock);
  }
  --threads;
  ended.notify_all();
}

void WorkerPool::Shared::Begin(size_t thread) {
  ++calls;
  begun[thread] = AwakeTime();
}

void WorkerPool::Shared::Make(size_t thread, Job job, std::unique_lock<std::mutex>& lock) {
  const Takes takes = job.takes;
  lock.unlock();
  job.work();
  job = {};
  lock.lock();
  --calls;
  const Nanos took = AwakeTime() - std::exchange(begun[thread], kNothing);
  if (takes == Takes::kUsual) wary = took >= kRelayLook ? kWaryFor : std::max(wary - 1, 0);
}

Nanos WorkerPool::OldestCall() const {
  const std::lock_guard lock(shared_->mutex);
  const Mono oldest = shared_->OldestCall();
  return oldest == kNothing ? Nanos(0) : AwakeTime() - oldest;
}

void WorkerPool::GiveUp(Error why) {
  held_.reset();
  std::deque<Job> dropped;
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
  held_.reset();
  std::deque<Job> dropped;
  bool all_ended = true;
  {
    std::unique_lock lock(shared_->mutex);
    if (std::exchange(shared_->stopping, true)) return;
    dropped.swap(shared_->queue);
    for (auto& called : shared_->called) called.notify_one();
    const auto none_left = [this] { return shared_->threads == 0 && shared_->calls == 0; };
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
