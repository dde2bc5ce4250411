// The CPU time and the elapsed time of the event loop's longest recent turns. All other requests wait during a turn.
// Of the loop's thread.
#pragma once

#include <algorithm>
#include <ctime>
#include <utility>

#include "common/env/env.h"

namespace picket::posix {

class TurnMeter {
 public:
  static constexpr Nanos kPeriod = 5min;
  // Reading the thread's clock is a system call, so short turns are measured together.
  static constexpr Nanos kResolution = 1ms;

  static Nanos ThreadCpu() {
    timespec cpu{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &cpu);
    return std::chrono::seconds(cpu.tv_sec) + Nanos(cpu.tv_nsec);
  }

  void Begin(Mono now) {
    read_at_ = period_begun_ = now;
    cpu_ = ThreadCpu();
  }

  void EndTurn(Mono begun, Mono now) {
    if (now - read_at_ < kResolution) return;
    read_at_ = now;
    if (now - period_begun_ >= kPeriod) {
      period_begun_ = now;
      longest_before_ = std::exchange(longest_, {});
      stall_before_ = std::exchange(stall_, {});
    }
    const Nanos before = std::exchange(cpu_, ThreadCpu());
    longest_ = std::max(longest_, cpu_ - before);
    stall_ = std::max(stall_, now - begun);
  }

  // Of this period and the one before.
  Nanos longest() const { return std::max(longest_, longest_before_); }
  Nanos longest_stall() const { return std::max({stall_, stall_before_, longest()}); }

 private:
  Mono read_at_;
  Mono period_begun_;
  Nanos cpu_{};
  Nanos longest_{};
  Nanos longest_before_{};
  Nanos stall_{};
  Nanos stall_before_{};
};

}  // namespace picket::posix
