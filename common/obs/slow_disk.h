// Tells a slow disk from a busy one, and from one that has stalled once: most of its requests have each taken it long,
// for several periods in a row. Pure: the caller passes the time.
#pragma once

#include <cstdint>
#include <optional>

#include "common/env/task.h"

namespace picket {

class SlowDisk {
 public:
  static constexpr Nanos kSlowRequest = 200ms;  // about 20 seeks of a hard disk
  static constexpr Nanos kPeriod = 10s;         // or until it has kLeastRequests
  static constexpr int64_t kLeastRequests = 5;
  static constexpr int kSlowPeriods = 3;
  static constexpr Nanos kForgottenAfter = 10min;

  // `took`: the disk's time for one request, without the wait for others.
  void Note(Nanos took, Mono now) {
    if (period_.requests++ == 0) period_.begun = now;
    period_.slow += took >= kSlowRequest ? 1 : 0;
    period_.total += took;
    if (now - period_.begun < kPeriod || period_.requests < kLeastRequests) return;
    slow_periods_ = 2 * period_.slow > period_.requests ? slow_periods_ + 1 : 0;
    mean_ = period_.total / period_.requests;
    judged_ = now;
    period_ = Period();
  }

  // The mean time of a request, if the disk is slow.
  std::optional<Nanos> Slowness(Mono now) const {
    if (slow_periods_ < kSlowPeriods || now - judged_ > kForgottenAfter) return std::nullopt;
    return mean_;
  }

 private:
  struct Period {
    Mono begun;
    int64_t requests = 0;
    int64_t slow = 0;
    Nanos total{};
  };

  Period period_;
  int64_t slow_periods_ = 0;
  Nanos mean_{};
  Mono judged_;
};

}  // namespace picket
