// Threads for what may block. Work comes from the loop and its result goes back there.
//
// 1. Calls that do not return can be given up: whoever waits for one then has an error, what has not begun never does,
//    and everything else is refused until the last of them has returned. So nothing that comes late meets what was
//    begun after it.
// 2. No more calls run at a time than it has threads.
// 3. What threads and the loop share outlives both: a thread that never returns keeps no process from ending.
#pragma once

#include <algorithm>
#include <boost/intrusive/list.hpp>
#include <condition_variable>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/one_shot.h"
#include "common/env/posix/loop.h"

namespace picket::posix {

class WorkerPool {
 public:
  // `name` is what the system's tools show for the threads, which start with the first work.
  WorkerPool(Env& env, Loop& loop, std::string name, size_t threads)
      : env_(env), loop_(loop), name_(std::move(name)), shared_(std::make_shared<Shared>(threads)) {}
  ~WorkerPool() { Stop(); }
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;

  // First come, first started. Dropped unrun once the pool is stopped, or while it is given up.
  void Submit(Fn work);

  // Runs `work` on a thread and resumes on the loop with its result. The caller may be destroyed
  // meanwhile, so `work` owns what it needs.
  template <class T>
  Task<T> Run(std::move_only_function<T()> work) {
    return RunOn<T>(this, std::move(work));
  }

  // How long the call has been running that has been for longest; 0: none is.
  Nanos OldestCall() const;
  void GiveUp(Error why);
  bool given_up() const { return given_up_.has_value(); }

  // Waits for the work that runs, at most so long; destroys what has not begun. Idempotent.
  void Stop(Nanos patience = Nanos::max());

 private:
  static constexpr Mono kNothing = Mono::max();
  struct Shared {
    explicit Shared(size_t threads_max) : calls_max(threads_max) {}
    void Work(size_t thread);
    std::condition_variable* TakeIdle();
    // Gives `f` to the loop, if that is still there.
    template <class F>
    void Return(Loop& loop, F f) {
      const std::lock_guard lock(returning);
      if (!left) loop.Post(std::move(f));
    }

    Mono OldestCall() const { return begun.empty() ? kNothing : std::ranges::min(begun); }

    const size_t calls_max;
    std::mutex mutex;
    std::deque<std::condition_variable> called;  // by thread
    std::condition_variable ended;
    std::deque<Fn> queue;
    std::vector<Mono> begun;  // by thread: when its call did; kNothing: it has none
    std::vector<size_t> idle;  // threads; the last is called first: its memory is in the processor's cache
    size_t threads = 0;  // that have not ended
    bool stopping = false;

    std::mutex returning;
    bool left = false;  // the loop is not waited for any more, and may be gone
  };

  // Who waits for a result; of the loop.
  struct Waiter : boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
    virtual void Refuse(const Error& why) = 0;

   protected:
    ~Waiter() = default;
  };
  template <class T>
  struct WaiterFor final : Waiter {
    WaiterFor(Env& env, Solitude& s) : solitude(s), done(std::make_shared<OneShot<T>>(env)) { solitude.CallBegins(); }
    ~WaiterFor() { solitude.CallEnds(); }
    void Refuse(const Error& why) override { done->Set(Refusal<T>(why)); }
    Solitude& solitude;
    std::shared_ptr<OneShot<T>> done;
  };
  template <class T>
  static T Refusal(const Error& why) {
    if constexpr (std::is_constructible_v<T, decltype(Fail(why))>) {
      return T(Fail(why));
    } else {
      return T();
    }
  }

  template <class T>
  static Task<T> RunOn(WorkerPool* pool, std::move_only_function<T()> work) {
    if (pool->Refuses()) co_return Refusal<T>(*pool->given_up_);
    WaiterFor<T> waiter(pool->env_, pool->loop_.solitude());
    pool->waiters_.push_back(waiter);
    // A OneShot belongs to the loop: the thread hands its reference back together with the value.
    Fn job = [shared = pool->shared_, &loop = pool->loop_, done = waiter.done, work = std::move(work)]() mutable {
      T value = work();
      work = nullptr;
      shared->Return(loop,
                     [done = std::move(done), value = std::move(value)]() mutable { done->Set(std::move(value)); });
    };
    pool->Enqueue(std::move(job));
    co_return co_await waiter.done->Wait();
  }
  // Given up, and a call has not returned yet.
  bool Refuses();
  void Enqueue(Fn job);

  Env& env_;
  Loop& loop_;
  const std::string name_;
  const std::shared_ptr<Shared> shared_;
  // Loop thread only:
  std::vector<std::thread> threads_;
  boost::intrusive::list<Waiter, boost::intrusive::constant_time_size<false>> waiters_;
  std::optional<Error> given_up_;
};

}  // namespace picket::posix
