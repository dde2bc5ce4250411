#include "common/env/env.h"

#include "common/env/one_shot.h"

namespace picket {
namespace {

Task<> Guarded(Env* env, Task<> task) {
  try {
    co_await std::move(task);
  } catch (const std::exception& x) {
    env->Fatal(std::string("exception left a task: ") + x.what());
  } catch (...) {
    env->Fatal("unknown exception left a task");
  }
}

}  // namespace

Suspended Env::AsSpawned(Task<> task) { return Guarded(this, std::move(task)).AsStack(); }

void Env::Spawn(Task<> task) { Resume(AsSpawned(std::move(task)), vital_, CurrentOwner()); }

void Env::ResumeFor(std::weak_ptr<WorkOwner>&& owner, Suspended&& task) {
  Post([owner = std::move(owner), task = std::move(task)]() mutable {
    const auto alive = owner.lock();
    alive ? alive->Resume(std::move(task)) : task();
  });
}

Task<> Env::AwaitTurn() {
  if (work_owner_ != nullptr && !vital_ && !parked()) co_await work_owner_->AwaitTurn();
}

void Env::SpawnVital(Task<> task) { ResumeVital(Guarded(this, std::move(task)).AsStack()); }

void Env::ResumeVital(Suspended task) {
  PostVital([this, task = std::move(task)]() mutable {
    vital_ = true;
    task();
    vital_ = false;
  });
}

Task<> Env::EndVital() {
  vital_ = false;
  if (!parked()) co_return;
  OneShot<> resumed(*this);
  resumed.Set();
  co_await resumed.Wait();
}

void Env::CallOrdinary(Fn fn) {
  if (parked()) return Post(std::move(fn));
  const bool was_vital = std::exchange(vital_, false);
  fn();
  vital_ = was_vital;
}

Task<> Env::Compute(Fn fn) {
  fn();
  co_return;
}

Task<> Env::Sleep(Nanos duration) {
  OneShot<> fired(*this);
  const ScopedTimer timer(*this, duration, [&fired] { fired.Set(); });
  co_await fired.Wait();
  if (duration == 0ns && work_owner_ != nullptr) co_await AwaitTurn();
}

void Env::AbandonAll() {
  congestion_.reset();
  known_masters_.reset();
  while (waiters_ != nullptr) {
    WaiterHook* w = waiters_;
    Unlink(w);
    w->Abandon();
  }
}

size_t Env::WaiterCount() const {
  size_t n = 0;
  for (const WaiterHook* w = waiters_; w != nullptr; w = w->next_) ++n;
  return n;
}

void Env::Link(WaiterHook* w) {
  w->prev_ = nullptr;
  w->next_ = waiters_;
  if (waiters_ != nullptr) waiters_->prev_ = w;
  waiters_ = w;
}

void Env::Unlink(WaiterHook* w) {
  if (w->prev_ != nullptr) {
    w->prev_->next_ = w->next_;
  } else if (waiters_ == w) {
    waiters_ = w->next_;
  }
  if (w->next_ != nullptr) w->next_->prev_ = w->prev_;
  w->prev_ = w->next_ = nullptr;
}

}  // namespace picket
