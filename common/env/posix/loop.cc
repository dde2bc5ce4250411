#include "common/env/posix/loop.h"

#include <sched.h>
#include <sys/timerfd.h>

#include <boost/asio/post.hpp>

#include <iterator>
#include <optional>
#include <system_error>

#include "common/base/check.h"

namespace picket::posix {
namespace {

// Longer turns save system calls, shorter ones let peers begin while this side still works.
constexpr size_t kFunctionsPerTurn = 128;
constexpr Nanos kTimePerTurn = 5ms;  // so many functions can take long together, and timers and sockets wait meanwhile

thread_local Loop* running = nullptr;  // by this thread

}  // namespace

Loop::Running::Running(Loop* loop) : outer_(std::exchange(running, loop)) {}
Loop::Running::~Running() { running = outer_; }
Loop* Loop::Current() { return running; }

Loop::Loop() {
  const int fd = ::timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
  if (fd < 0) throw std::system_error(errno, std::generic_category(), "timerfd_create");  // as Asio's reactor does
  timer_.assign(fd);
}

void Loop::Post(Fn&& fn, bool ordinary) {
  if (running == this) {
    ready_.emplace_back(std::move(fn), ordinary);
    return;
  }
  bool first = false;
  {
    const std::lock_guard lock(mutex_);
    first = foreign_.empty();
    foreign_.emplace_back(std::move(fn), ordinary);
  }
  if (first) asio::post(io_, [this] { TakeForeign(); });
}

// Asio asks the kernel before the outer handler, and runs the handlers of the ready sockets before the inner one.
void Loop::PostAfterInput(Fn fn) {
  asio::post(io_, [this, fn = std::move(fn)]() mutable {
    asio::post(io_, [this, fn = std::move(fn)]() mutable { Post(std::move(fn), /*ordinary=*/true); });
  });
}

void Loop::TakeForeign() {
  std::vector<Posted> taken;
  {
    const std::lock_guard lock(mutex_);
    taken.swap(foreign_);
  }
  std::ranges::move(taken, std::back_inserter(ready_));
}

void Loop::RunReady() {
  std::optional<Mono> end;  // counted from the second function, so that a lone one does not pay for the clock
  for (size_t left = kFunctionsPerTurn; left > 0 && !ready_.empty() && !stopped_; --left) {
    Fn fn = std::move(ready_.front().fn);
    ready_.pop_front();
    if (!end && left < kFunctionsPerTurn) end = Now() + kTimePerTurn;
    fn();
    if (end && Now() >= *end) return;
  }
}

bool Loop::RunOnce(Nanos at_most) {
  if (dead_) return false;
  const Running here(this);
  if (!ready_.empty() || at_most <= Nanos(0)) {
    io_.poll_one();
  } else if (at_most == Nanos::max()) {
    Wait();
  } else {
    io_.run_one_for(at_most);
  }
  NoteWork();
  RunReady();
  return !stopped_;
}

void Loop::Wait() {
  if (const Mono begun = Now(); solitude_.Waits(begun) && Poll(begun)) return;
  io_.run_one();
}

bool Loop::Poll(Mono begun) {
  if (io_.poll_one() > 0) return true;  // it was no wait at all
  bool found = false;
  Mono now = begun;
  for (; !found && now - begun < Solitude::kPollFor; now = Now()) {
    ::sched_yield();  // the peer may be waiting for this very processor
    found = io_.poll_one() > 0;
  }
  solitude_.Polled(found, begun, now);
  return found;
}

void Loop::Kill(const std::function<void()>& abandon) {
  const Running here(this);
  dead_ = true;
  timers_.Clear();
  vital_timers_.Clear();
  size_t destroyed = 0;
  do {
    abandon();
    const auto dying = std::exchange(ready_, {});
    destroyed = dying.size();
    io_.restart();
  } while (io_.poll() + destroyed > 0);  // a destroyed frame's destructors may post more
}

TimerId Loop::At(Mono when, Fn fn) {
  if (dead_) return 0;
  const TimerId id = timers_.Add(when, std::move(fn));
  Arm();
  return id;
}

TimerId Loop::AtVital(Mono when, Fn fn) {
  if (dead_) return 0;
  const TimerId id = vital_timers_.Add(when, std::move(fn));
  Arm();
  return id | kVitalTimer;
}

void Loop::Arm() {
  // A timer that is cancelled leaves the alarm set: an idle wake-up costs less than moving it each time.
  Mono next = timers_.Next().value_or(Mono::max());
  if (vital_timers_.size() > 0) next = std::min(next, *vital_timers_.Next());
  if (next >= armed_ || parked_) return;
  armed_ = next;
  // A time of 0 would disarm the timer. Setting it also clears earlier expirations, so it is never read.
  // Relative, because libfaketime takes every absolute time for one of the wall clock.
  const Nanos when = std::max(armed_ - Now(), Nanos(1));
  const itimerspec setting{.it_value = {.tv_sec = when / 1s, .tv_nsec = (when % 1s).count()}};
  const int set = ::timerfd_settime(timer_.native_handle(), 0, &setting, nullptr);
  PICKET_CHECK(set == 0);
  if (std::exchange(timer_awaited_, true)) return;
  timer_.async_wait(asio::posix::descriptor_base::wait_read, [this](const boost::system::error_code& ec) {
    if (ec || dead_) return;
    // After the sockets that are ready too: a response that arrived during a pause comes before its deadline.
    asio::post(io_, [this] {
      if (dead_) return;
      if (catch_up_ && !parked_ && Now() - armed_ > late_) catch_up_();
      timer_awaited_ = false;
      armed_ = Mono::max();
      if (!parked_) Fire();
    });
  });
}

void Loop::Fire() {
  NoteWork();
  const Mono now = Now();
  const uint64_t end = timers_.sequence();
  for (const uint64_t added = vital_timers_.sequence(); Fn fn = vital_timers_.PopDue(now, added);) fn();
  while (Fn fn = timers_.PopDue(now, end)) fn();
  Arm();
}

}  // namespace picket::posix
