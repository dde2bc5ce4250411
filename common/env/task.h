// Coroutine type, callbacks and clock types of the seam. Included by everything that suspends.
//
// A task owns the one that it awaits, so a spawned task and all below it are one stack of frames. It runs, or one
// Suspended owns it; destroyed, it unwinds from the innermost frame on, as a thread's stack would. A call and its return
// are jumps: the executor hears of a task only when it really waits.
#pragma once

#include <chrono>
#include <coroutine>
#include <exception>
#include <functional>
#include <new>
#include <optional>
#include <utility>

#include "common/base/error.h"

namespace picket {

using Fn = std::move_only_function<void()>;

using Nanos = std::chrono::nanoseconds;
// A node's own monotonic clock: drifts against other nodes', restarts with the process. A type of
// its own, so that it never mixes with std::chrono's clocks.
struct MonoClockTag {};
using Mono = std::chrono::time_point<MonoClockTag, Nanos>;

using namespace std::chrono_literals;

class Requester;  // client/core/session/requester.h

// What the frame of every task has.
struct TaskFrame {
  struct Return : std::suspend_always {
    template <class Promise>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> frame) const noexcept {
      if (const auto to = frame.promise().caller) return to;
      frame.destroy();  // a spawned one: nobody else will
      return std::noop_coroutine();
    }
  };

  // Frames are made and dropped a dozen times for each request: their memory goes round (task.cc).
  static void* operator new(size_t size);
  static void operator delete(void* memory, size_t size) noexcept;

  std::suspend_always initial_suspend() const noexcept { return {}; }
  Return final_suspend() const noexcept { return {}; }
  void unhandled_exception() noexcept { exception = std::current_exception(); }

  std::coroutine_handle<> caller;     // null: it was spawned
  std::coroutine_handle<> outermost;  // of its stack
  Requester* requester = nullptr;     // see Task::OnBehalfOf
  std::exception_ptr exception;
};

// `co_await CurrentRequester()` gives the task's requester, or null. It does not wait.
struct CurrentRequester : std::suspend_always {
  template <class Promise>
  bool await_suspend(std::coroutine_handle<Promise> frame) noexcept {
    requester = frame.promise().requester;
    return false;
  }
  Requester* await_resume() const noexcept { return requester; }
  Requester* requester = nullptr;
};

// A union, because instantiating std::optional for every result type is a large part of the compile time.
template <class T>
struct TaskValue : TaskFrame {
  TaskValue() noexcept {}
  ~TaskValue() {
    if (has_value) value.~T();
  }
  template <class U = T>
  void return_value(U&& returned) {
    ::new (static_cast<void*>(&value)) T(std::forward<U>(returned));
    has_value = true;
  }
  T Take() { return std::move(value); }
  union {
    T value;
  };
  bool has_value = false;
};
template <>
struct TaskValue<void> : TaskFrame {
  void return_void() {}
  void Take() {}
};

// A stack of tasks that does not run. Calling it, once, resumes it; destroying it instead destroys every frame.
class Suspended {
 public:
  Suspended() = default;
  template <class Promise>
  explicit Suspended(std::coroutine_handle<Promise> innermost)
      : innermost_(innermost), outermost_(innermost.promise().outermost) {}
  Suspended(Suspended&& o) noexcept : innermost_(o.innermost_), outermost_(std::exchange(o.outermost_, nullptr)) {}
  Suspended& operator=(Suspended o) noexcept {
    std::swap(innermost_, o.innermost_);
    std::swap(outermost_, o.outermost_);
    return *this;
  }
  ~Suspended() {
    if (outermost_) outermost_.destroy();
  }

  explicit operator bool() const { return outermost_ != nullptr; }
  void operator()() {
    outermost_ = nullptr;
    innermost_.resume();
  }

 private:
  std::coroutine_handle<> innermost_;
  std::coroutine_handle<> outermost_;
};

// Runs on the environment's one executor. Lazily started: nothing runs before co_await or Env::Spawn. Its arguments are
// destroyed before whoever awaits it goes on.
template <class T = void>
class [[nodiscard]] Task {
 public:
  using value_type = T;
  struct promise_type : TaskValue<T> {
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
  };

  Task() = default;
  Task(Task&& o) noexcept : frame_(std::exchange(o.frame_, nullptr)) {}
  Task& operator=(Task o) noexcept {
    std::swap(frame_, o.frame_);
    return *this;
  }
  ~Task() {
    if (frame_) frame_.destroy();
  }

  // Names who is waiting for this task. The tasks that it awaits inherit that, also through WhenAll; those that it spawns
  // do not. REQUIRES: `requester` is null, or lives as long as the task runs.
  Task OnBehalfOf(Requester* requester) && {
    frame_.promise().requester = requester;
    return std::move(*this);
  }

  auto operator co_await() && noexcept { return Call{{}, std::move(*this)}; }

 private:
  friend class Env;
  using Handle = std::coroutine_handle<promise_type>;

  struct Call : std::suspend_always {
    template <class Promise>
    std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> caller) const noexcept {
      called.frame_.promise().caller = caller;
      called.frame_.promise().outermost = caller.promise().outermost;
      if (auto& own = called.frame_.promise().requester; own == nullptr) own = caller.promise().requester;
      return called.frame_;
    }
    T await_resume() {
      const Task ended = std::move(called);
      if (ended.frame_.promise().exception) std::rethrow_exception(ended.frame_.promise().exception);
      return ended.frame_.promise().Take();
    }
    Task called;
  };

  explicit Task(Handle frame) : frame_(frame) {}
  Suspended AsStack() && {
    frame_.promise().outermost = frame_;
    return Suspended(std::exchange(frame_, nullptr));
  }

  Handle frame_;
};

}  // namespace picket
