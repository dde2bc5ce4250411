// Whether a primary sends small records to all members at once. That saves a hop of latency, but the primary sends
// each byte once per member, which divides the throughput when its link is the bottleneck.
// Pure: the caller passes the time.
#pragma once

#include <cstdint>

#include "common/env/task.h"

namespace picket::cs {

class RouteChoice {
 public:
  static constexpr Nanos kQueueingDelay = 5ms;
  static constexpr uint64_t kQueuedBytes = 128 << 10;
  static constexpr Nanos kRemember = 5s;

  // Counts a packet that is forwarded. Returns its position, for Queued.
  uint64_t Forwarded(uint64_t bytes) { return (forwarded_ += bytes) - bytes; }
  // Whether that packet, which spent `network_time` on the way to a member and back, was part of a standing queue.
  bool Queued(uint64_t position, Nanos network_time) const {
    return network_time >= kQueueingDelay && forwarded_ - position >= kQueuedBytes;
  }
  void NoteLinkFull(Mono now, Nanos network_time) { full_until_ = now + kRemember + 4 * network_time; }
  bool LinkFull(Mono now) const { return now < full_until_; }

 private:
  uint64_t forwarded_ = 0;
  Mono full_until_;
};

}  // namespace picket::cs
