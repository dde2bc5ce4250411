#include "common/env/posix/relay.h"

#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>

namespace picket::posix {
namespace {

// Who has the loop. It outlives the loop, as a runner may that never returns from its call.
class Baton {
 public:
  // ---- the runner's side
  void BeginCall() {
    const std::lock_guard lock(mutex_);
    ++calls_;
    state_ = State::kCalling;
    if (std::exchange(unwatched_, false)) changed_.notify_all();
  }
  // False: the loop is not its own any more, and may be gone. Else it has it, at once or after a turn of the stand-in.
  bool EndCall(Loop& loop) {
    std::unique_lock lock(mutex_);
    if (state_ == State::kCalling) state_ = State::kRunning;
    if (state_ == State::kTaken) {
      state_ = State::kWanted;
      loop.Post([] {});
      changed_.wait(lock, [this] { return state_ != State::kWanted; });
    }
    return state_ == State::kRunning;
  }

  // ---- the stand-in's side
  // True: it has taken the loop. False: that is stopped.
  bool Watch() {
    std::unique_lock lock(mutex_);
    const auto over = [this] { return state_ == State::kOver; };
    for (uint64_t seen = calls_; !changed_.wait_for(lock, kRelayLook, over); seen = calls_) {
      if (calls_ != seen) continue;
      if (state_ == State::kCalling) {
        state_ = State::kTaken;
        return true;
      }
      unwatched_ = true;
      changed_.wait(lock, [&] { return !unwatched_ || over(); });
    }
    return false;
  }
  // False: the runner is still in its call.
  bool GiveBack() {
    const std::lock_guard lock(mutex_);
    if (state_ != State::kWanted) return false;
    state_ = State::kRunning;
    changed_.notify_all();
    return true;
  }

  // By who has the loop, when it is stopped.
  void End() {
    const std::lock_guard lock(mutex_);
    state_ = State::kOver;
    changed_.notify_all();
  }

 private:
  enum class State { kRunning, kCalling, kTaken, kWanted, kOver };

  std::mutex mutex_;
  std::condition_variable changed_;
  State state_ = State::kRunning;
  uint64_t calls_ = 0;      // begun so far
  bool unwatched_ = false;  // the stand-in sleeps until the next one
};

void Run(Loop& loop, Baton& baton) {
  loop.TakeOffers(true);
  while (loop.RunOnce(Nanos::max())) {
    while (Fn call = loop.Offered()) {
      baton.BeginCall();
      std::exchange(call, nullptr)();
      if (!baton.EndCall(loop)) return;
      loop.CatchUp();
    }
  }
  baton.End();
}

// False: the loop was stopped meanwhile.
bool StandIn(Loop& loop, Baton& baton) {
  do {
    loop.TakeOffers(false);
    if (!loop.RunOnce(Nanos::max())) return false;
    loop.TakeOffers(true);
  } while (!baton.GiveBack());
  return true;
}

}  // namespace

void RunInRelay(Loop& loop) {
  const auto baton = std::make_shared<Baton>();
  std::thread runner([&loop, baton] { Run(loop, *baton); });
  while (baton->Watch()) {
    if (StandIn(loop, *baton)) continue;
    baton->End();
    return runner.detach();
  }
  runner.join();
}

}  // namespace picket::posix
