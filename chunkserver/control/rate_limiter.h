// A limit on bytes per second. Pure: the caller brings the time and does the waiting.
//
// Each booking takes its place behind those before it, so whoever asks first moves first. A pause saves
// nothing up: after it one booking goes at once, and the next one waits.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/env/task.h"

namespace picket::cs {

class RateLimiter {
 public:
  // 0: no limit.
  explicit RateLimiter(uint64_t bytes_per_second) : bytes_per_second_(bytes_per_second) {}

  // Books `bytes` (at most one step of a copy); returns when they may move.
  Mono Book(Mono now, uint64_t bytes) {
    if (bytes_per_second_ == 0) return now;
    const Mono at = std::max(now, free_at_);
    free_at_ = at + Nanos(static_cast<int64_t>(bytes * std::nano::den / bytes_per_second_));
    return at;
  }

 private:
  const uint64_t bytes_per_second_;
  Mono free_at_ = Mono::min();
};

}  // namespace picket::cs
