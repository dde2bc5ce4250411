// Limits the bytes of records that one session has in flight to what the primary acknowledges in about 200 ms.
// More would only queue, and everything in flight when a chunk fills up must be sent again. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/env/task.h"

namespace picket {

class RecordFlow {
 public:
  static constexpr Nanos kTargetLatency = 200ms;
  static constexpr uint64_t kMinWindow = 256 << 10;

  struct Request {
    size_t records = 0;
    uint64_t bytes = 0;
    uint64_t in_flight = 0;  // with this one
    Mono sent;
  };

  bool HasRoom() const { return in_flight_ < window_; }
  Request Sent(size_t records, uint64_t bytes, Mono now) { return {records, bytes, in_flight_ += bytes, now}; }
  void Answered(const Request& request, Mono now) {
    in_flight_ -= request.bytes;
    const Nanos latency = std::max<Nanos>(now - request.sent, 1us);
    lowest_latency_ = std::min(lowest_latency_, latency);
    // A long path or a slow sync is no queue.
    const Nanos target = std::max(kTargetLatency, lowest_latency_ * 5 / 4);
    const uint64_t fitting = request.in_flight * (target / 1us) / (latency / 1us);
    window_ = std::max(fitting, latency <= target ? window_ : kMinWindow);
  }

 private:
  uint64_t in_flight_ = 0;
  uint64_t window_ = 4 * kMinWindow;
  Nanos lowest_latency_ = Nanos::max();
};

}  // namespace picket
