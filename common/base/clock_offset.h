// Compares two wall clocks over a link of unknown delay.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace picket {

// `cluster join` and `cluster status` warn of a larger offset.
inline constexpr int64_t kMaxClockOffsetMs = 10'000;

// How far the local clock is certainly ahead of a peer's; negative if it is behind. The peer read `peer_ns` at some
// moment of a round trip that ended at `local_ns`, so a delay can hide an offset but never produce one.
// 0 if the peer did not tell its time.
inline int64_t ClockOffsetMs(int64_t local_ns, std::chrono::nanoseconds round_trip, int64_t peer_ns) {
  if (peer_ns <= 0) return 0;
  return (std::clamp<int64_t>(peer_ns, local_ns - round_trip.count(), local_ns) - peer_ns) / 1'000'000;
}

}  // namespace picket
