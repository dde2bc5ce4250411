// OneShot<T>: the one suspension primitive. A value is set once, by anybody on the executor, and
// taken by one waiter. Lives in the waiting coroutine's frame (or in an object that outlives it).
#pragma once

#include <coroutine>
#include <optional>
#include <utility>

#include "common/env/env.h"

namespace picket {

struct Unit {};

template <class T = Unit>
class OneShot final : WaiterHook {
 public:
  explicit OneShot(Env& env) : env_(env) {}
  OneShot(const OneShot&) = delete;
  OneShot& operator=(const OneShot&) = delete;
  ~OneShot() {
    if (!waiter_) return;
    env_.Unlink(this);
    Abandon();
  }

  // The first value wins; later ones return false. The waiter resumes through the executor, never
  // inside this call, and needs this object no longer.
  bool Set(T value = T()) {
    if (done_) return false;
    done_ = true;
    target_->emplace(std::move(value));
    if (waiter_) {
      env_.Unlink(this);
      env_.Resume(std::move(waiter_), vital_, std::move(owner_));
    }
    return true;
  }
  bool done() const { return done_; }

  // co_await one_shot.Wait(): the value. At most once. What else is ready runs first, also when the value is there.
  [[nodiscard]] auto Wait() { return Waiting{{}, this}; }

 private:
  struct Waiting : std::suspend_always {
    template <class Promise>
    void await_suspend(std::coroutine_handle<Promise> frame) {
      one->Suspend(Suspended(frame), &value);
    }
    T await_resume() { return std::move(*value); }
    OneShot* one;
    std::optional<T> value;
  };

  void Suspend(Suspended waiter, std::optional<T>* target) {
    vital_ = env_.vital_;
    if (vital_) env_.vital_ = false;
    if (early_) {
      target->emplace(std::move(*early_));
      early_.reset();
      return env_.Resume(std::move(waiter), vital_, env_.CurrentOwner());
    }
    target_ = target;
    if (env_.work_owner_ != nullptr) owner_ = env_.CurrentOwner();
    waiter_ = std::move(waiter);
    env_.Link(this);
  }
  // Not here: its frames may hold this object, and whatever is on its way to destroy it.
  void Abandon() override {
    target_ = &early_;
    env_.Post([dying = std::move(waiter_)] {});
  }

  Env& env_;
  bool done_ = false;
  bool vital_ = false;      // the waiter is
  std::optional<T> early_;  // set before anybody waited
  std::optional<T>* target_ = &early_;
  Suspended waiter_;
  std::weak_ptr<WorkOwner> owner_;  // of the waiter
};

}  // namespace picket
