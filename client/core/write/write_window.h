// How many packets a writer keeps unacknowledged. Four fill a short pipeline. On a long path the window grows for as
// long as more packets do not lengthen the round trip, which would mean that they only queue. Pure.
#pragma once

#include <algorithm>
#include <cstddef>

#include "common/env/task.h"

namespace picket {

class WriteWindow {
 public:
  static constexpr size_t kMin = 4;
  static constexpr size_t kMax = 32;
  // Below this, four packets carry over 200 MB/s. Above the other bound, the time is transmission and not distance.
  static constexpr Nanos kShortPath = 20ms;
  static constexpr Nanos kSlowPath = 700ms;

  size_t packets() const { return packets_; }
  // A packet of the full size, without a sync, was acknowledged.
  void Acknowledged(Nanos round_trip) {
    lowest_ = std::min(lowest_, round_trip);
    if (lowest_ < kShortPath || lowest_ > kSlowPath || round_trip > lowest_ * 2) {
      packets_ = std::max(packets_ - 1, kMin);
    } else if (round_trip < lowest_ * 5 / 4) {
      packets_ = std::min(packets_ + 1, kMax);
    }
  }

 private:
  size_t packets_ = kMin;
  Nanos lowest_ = Nanos::max();
};

}  // namespace picket
