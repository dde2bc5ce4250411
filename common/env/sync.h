// Waiting built on OneShot: a FIFO lock, a signal for conditions, a gate for orderly stops, and a
// deadline for one wait. All on one executor.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/env/env.h"
#include "common/env/one_shot.h"

namespace picket {

// Mutual exclusion across co_await, strictly in the order of Enqueue. A ticket can be drawn in a
// plain function (so that arrival order is kept) and awaited later in a task. A lock that nobody wants holds no memory.
class FifoLock {
  struct Place;

 public:
  explicit FifoLock(Env& env) : env_(env) {}
  ~FifoLock();
  FifoLock(const FifoLock&) = delete;

  // A place in the queue. Destroying it leaves the queue, or releases the lock when held. May outlive the lock.
  class Ticket {
   public:
    // Returns when this ticket is first in the queue.
    Task<> Wait();
    void Release() { place_.reset(); }
    bool held() const;

   private:
    friend class FifoLock;
    struct Leave {
      void operator()(Place* place) const;
    };
    std::unique_ptr<Place, Leave> place_;
  };

  Ticket Enqueue();
  Task<Ticket> Lock();
  size_t waiting() const { return waiting_; }  // holder included

 private:
  Env& env_;
  Place* last_ = nullptr;
  size_t waiting_ = 0;
};

// Wakes every waiter; state is re-checked by the waiter ("while (!condition) co_await signal.Wait()").
class Signal {
 public:
  explicit Signal(Env& env) : env_(env) {}
  Task<> Wait();
  // False if `timeout` passed first.
  Task<bool> WaitFor(Nanos timeout);
  void NotifyAll();

 private:
  Env& env_;
  std::vector<std::shared_ptr<OneShot<bool>>> waiters_;
};

// Calls `step(0)` … `step(count - 1)` in that order, with at most `lanes` of their tasks running at a time, and returns
// when all are done. `step` must not be a capturing lambda that is itself a coroutine.
Task<> InLanes(Env* env, size_t lanes, size_t count, std::function<Task<>(size_t)> step);

// Runs every task at once and returns when all are done, results in the order of the tasks.
template <class T>
Task<std::vector<T>> WhenAll(Env* env, std::vector<Task<T>> tasks) {
  struct State {
    explicit State(Env& e, size_t n) : done(e), left(n) { results.resize(n); }
    OneShot<> done;
    size_t left;
    std::vector<std::optional<T>> results;
  };
  struct Runner {
    static Task<> Run(std::shared_ptr<State> state, size_t i, Task<T> task) {
      T value = co_await std::move(task);
      state->results[i].emplace(std::move(value));
      if (--state->left == 0) state->done.Set();
    }
  };
  const size_t n = tasks.size();
  std::vector<T> out;
  if (n == 0) co_return out;
  auto state = std::make_shared<State>(*env, n);
  Requester* const requester = co_await CurrentRequester();
  for (size_t i = 0; i < n; ++i) env->Spawn(Runner::Run(state, i, std::move(tasks[i])).OnBehalfOf(requester));
  co_await state->done.Wait();
  out.reserve(n);
  for (auto& r : state->results) out.push_back(std::move(*r));
  co_return out;
}

// WhenAll, and of their failures that of the first in `tasks`.
Task<Status> AllSucceed(Env* env, std::vector<Task<Status>> tasks);

}  // namespace picket
