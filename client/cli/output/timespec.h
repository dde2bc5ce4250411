// Splits nanoseconds since 1970 into seconds and a fraction that is never negative. Pure.
#pragma once

#include <cstdint>
#include <ctime>

namespace picket::cli {

inline constexpr int64_t kSecondNs = 1'000'000'000;

inline timespec TimespecOf(int64_t time_ns) {
  const int64_t borrowed = time_ns % kSecondNs < 0 ? 1 : 0;
  return {.tv_sec = time_ns / kSecondNs - borrowed, .tv_nsec = time_ns % kSecondNs + borrowed * kSecondNs};
}

}  // namespace picket::cli
