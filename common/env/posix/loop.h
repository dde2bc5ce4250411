// The event loop of a PosixEnv: one thread at a time runs it; functions posted to it run there, in
// order, never inline. Once dead it destroys what it is given instead of running it, which is how
// a teardown takes suspended coroutines apart without ever resuming one.
//
// A turn runs what is ready and what that makes ready, up to a bound; only then is the kernel asked again. With
// nothing to do it sleeps, after a moment of polling where that has paid of late (solitude.h).
#pragma once

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <atomic>
#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/posix/boot_clock.h"
#include "common/env/posix/solitude.h"
#include "common/env/posix/timer_heap.h"
#include "common/env/task.h"

namespace picket {
namespace asio = boost::asio;
}

namespace picket::posix {

class Loop {
 public:
  // While it lives, its thread is the one that runs the loop: what it posts needs no lock and wakes nobody.
  class Running {
   public:
    explicit Running(Loop* loop);
    ~Running();
    Running(const Running&) = delete;

   private:
    Loop* const outer_;
  };

  Loop();
  ~Loop() { Kill([] {}); }
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;

  asio::io_context& io() { return io_; }
  bool dead() const { return dead_; }

  // Any thread. Runs `fn` on the loop, or destroys it when the loop is dead.
  // An ordinary one waits for a parked step; the others are vital tasks, and code below Env.
  void Post(Fn&& fn, bool ordinary = false);
  // Env::PostAfterInput.
  void PostAfterInput(Fn fn);
  // Any thread. RunOnce returns soon, and at once from then on.
  void Stop() {
    stopped_ = true;
    io_.stop();
  }

  // One turn, waiting at most so long for something to do. False once stopped.
  bool RunOnce(Nanos at_most);
  // The part of a turn that does not ask the kernel. REQUIRES: Running.
  void RunReady();
  // Nothing is ready: the next turn would wait. REQUIRES: Running.
  bool idle() const { return ready_.empty(); }
  // From here on nothing runs. Destroys every timer and everything posted, and with each round what
  // `abandon` gives up. REQUIRES: no thread runs the loop.
  void Kill(const std::function<void()>& abandon);

  // The loop that this thread is running, or null.
  static Loop* Current();
  // Parks the running step (env.h) while the helper calls `blocking`. After `patience` the vital tasks stop too, so
  // that a master whose disk hangs loses its term. REQUIRES: Running.
  void Park(const std::function<void()>& blocking, Nanos patience);
  bool parked() const { return parked_; }
  // `helper` runs a function on another thread, which must end before the loop does.
  void SetHelper(std::function<void(Fn)> helper) { helper_ = std::move(helper); }

  // Returns when the work of the last turn began. That is noted only from the first call on.
  Mono TakeTurnBegin() { return std::exchange(turn_begun_, Mono::max()); }

  Solitude& solitude() { return solitude_; }

  static Mono Now() { return Mono(BootClock::now().time_since_epoch()); }
  TimerId At(Mono when, Fn fn);
  TimerId AtVital(Mono when, Fn fn);
  void Cancel(TimerId id) noexcept { ((id & kVitalTimer) != 0 ? vital_timers_ : timers_).Cancel(id & ~kVitalTimer); }
  // `catch_up` runs before timers that are more than `late` overdue, as after a pause of the process.
  void BeforeLateTimers(Nanos late, Fn catch_up) {
    late_ = late;
    catch_up_ = std::move(catch_up);
  }

 private:
  struct Posted {
    Fn fn;
    bool ordinary = false;
  };
  static constexpr TimerId kVitalTimer = TimerId{1} << 31;  // a TimerHeap never has so many slots

  // Until something has happened.
  void Wait();
  // False: nothing has, for a moment.
  bool Poll(Mono begun);
  void NoteWork() {
    if (turn_begun_ == Mono::max()) turn_begun_ = Now();
  }
  void TakeForeign();
  void Arm();
  void Fire();

  asio::io_context io_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_{io_.get_executor()};
  asio::posix::stream_descriptor timer_{io_};  // a timerfd: Asio's own timers stop while the machine is suspended
  bool timer_awaited_ = false;
  TimerHeap timers_;
  TimerHeap vital_timers_;
  bool parked_ = false;
  std::function<void(Fn)> helper_;
  Mono armed_ = Mono::max();
  Mono turn_begun_;
  Nanos late_{};
  Fn catch_up_;
  bool dead_ = false;
  std::atomic<bool> stopped_ = false;
  std::deque<Posted> ready_;
  Solitude solitude_;

  std::mutex mutex_;
  std::vector<Posted> foreign_;  // posted by other threads
};

}  // namespace picket::posix
