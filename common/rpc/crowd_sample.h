// Tells a server that its own link is full: many of its connections have bytes waiting, and together they move few.
// One slow connection would only show that its client is slow. Pure.
#pragma once

#include <cstdint>
#include <utility>

#include "common/rpc/transfer_watch.h"

namespace picket {

// One sample of all connections of a server.
class CrowdSample {
 public:
  static constexpr Nanos kPeriod = 1s;
  static constexpr size_t kMinConnections = 8;

  struct Counters : TransferCounts {
    uint64_t received_at_frame_end = 0;
    bool waiting = false;
  };

  void Add(Counters* connection, uint64_t unacknowledged, uint64_t received) {
    const uint64_t moved = connection->Advance(unacknowledged, received);
    const bool waiting = unacknowledged >= TransferWatch::kBacklogBytes || received > connection->received_at_frame_end;
    bytes_ += moved;
    waiting_ += waiting ? 1 : 0;
    if (!std::exchange(connection->waiting, waiting) || !waiting) return;
    ++still_waiting_;
    trickling_ += moved > 0 ? 1 : 0;
  }
  // Another sample should follow.
  bool crowded() const { return waiting_ >= kMinConnections; }
  // The time that a fair share of the link needs for TransferWatch::kPaceBytes. Zero without a crowd, and if its
  // clients are paused rather than slow.
  Nanos Pace() const {
    if (still_waiting_ < kMinConnections || 2 * trickling_ < kMinConnections) return 0ns;
    return std::chrono::milliseconds(kPeriod / 1ms * TransferWatch::kPaceBytes * still_waiting_ / bytes_);
  }

 private:
  uint64_t bytes_ = 0;
  size_t waiting_ = 0;
  size_t still_waiting_ = 0;
  size_t trickling_ = 0;
};

}  // namespace picket
