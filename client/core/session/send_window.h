// Limits the bytes in flight to what is acknowledged within a target latency. More would only queue. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "common/env/task.h"

namespace picket {

class SendWindow {
 public:
  static constexpr uint64_t kMinWindow = 256 << 10;
  // A quarter of the life of a reservation: the queues of servers differ by more than a factor of two.
  static constexpr Nanos kMaxLatency = 15s;

  explicit SendWindow(Nanos target_latency) : target_latency_(target_latency) {}

  struct Request {
    uint64_t bytes = 0;
    uint64_t in_flight = 0;  // with this one
    Mono sent;
  };

  bool HasRoom() const { return in_flight_ < window_; }
  Request Sent(uint64_t bytes, Mono now) { return {bytes, in_flight_ += bytes, now}; }
  void Answered(const Request& request, Mono now) {
    in_flight_ -= request.bytes;
    const Nanos latency = std::max<Nanos>(now - request.sent, 1us);
    lowest_latency_ = std::min(lowest_latency_, latency);
    // A long path or a slow sync is no queue.
    const Nanos target = std::clamp(2 * lowest_latency_, target_latency_, kMaxLatency);
    if (latency <= target) {
      newest_in_time_ = std::max(newest_in_time_, request.sent);
    } else if (now - newest_in_time_ < latency / 4) {
      return;  // later requests are much quicker, so this one waited for a slow server and not for the path
    }
    const uint64_t fitting = request.in_flight * (target / 1us) / (latency / 1us);
    // A shaped link passes the first bytes at once, so one quick answer proves little.
    const uint64_t grown = std::min(fitting, window_ + 2 * request.bytes);
    window_ = std::max(grown, latency <= target ? window_ : kMinWindow);
  }
  // The request ended in a way that says nothing about the path.
  void Cancelled(const Request& request) { in_flight_ -= request.bytes; }

 private:
  const Nanos target_latency_;
  uint64_t in_flight_ = 0;
  uint64_t window_ = kMinWindow;
  Nanos lowest_latency_ = Nanos::max();
  Mono newest_in_time_;  // when the latest request was sent that met the target
};

}  // namespace picket
