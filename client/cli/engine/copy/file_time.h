// The times of local files as the nanoseconds since 1970 that Picket stores, which reach from 1677 to 2262. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <ctime>

#include "client/cli/output/timespec.h"

namespace picket::cli {

inline constexpr int64_t kMaxTimeSeconds = INT64_MAX / kSecondNs;

// A time outside the range becomes its nearer end.
inline int64_t ClampedNanos(const timespec& time) {
  const int64_t seconds = std::clamp<int64_t>(time.tv_sec, -kMaxTimeSeconds, kMaxTimeSeconds);
  return seconds * kSecondNs + (seconds == time.tv_sec && seconds < kMaxTimeSeconds ? time.tv_nsec : 0);
}

// It stands for any time beyond it, so it does not show that a file is unchanged.
inline bool IsClampedTime(int64_t time_ns) {
  return time_ns == kMaxTimeSeconds * kSecondNs || time_ns == -kMaxTimeSeconds * kSecondNs;
}

}  // namespace picket::cli
