// Decides which calls on one connection are still making progress, from periodic samples of its byte counts.
//
// A call progresses while its request, or data queued ahead of it, is reaching the peer. It also progresses while
// responses are arriving, because its own may be among them or behind them. That ends once the peer answers a much
// later call: this one is then stuck inside the peer, for example on a hung disk.
//
// On an overloaded link TCP loses packets and backs off, so a connection that moves slowly also pauses. Such a pause
// is excused for as long as the connection has lately needed for kPaceBytes. Pure: the caller passes the time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/env/task.h"

namespace picket {

// The bytes of one connection.
struct TransferCounts {
  // Takes a sample, and returns how many bytes have moved in both directions since the last one.
  uint64_t Advance(uint64_t unacknowledged_bytes, uint64_t received_bytes) {
    const uint64_t before = delivered + std::exchange(received, received_bytes);
    // Framing and TLS count as unacknowledged but not as sent.
    delivered = std::max(delivered, sent - std::min(sent, unacknowledged_bytes));
    return delivered + received - before;
  }

  uint64_t sent = 0;
  uint64_t delivered = 0;  // at the last sample, as is the next
  uint64_t received = 0;
};

class TransferWatch {
 public:
  // Less than the time by which a forwarded call's timeout is shorter than its caller's.
  static constexpr Nanos kPeriod = 250ms;
  static constexpr Nanos kOvertakenAfter = 1s;
  static constexpr uint64_t kPaceBytes = 256 << 10;
  static constexpr uint64_t kBacklogBytes = 16 << 10;
  static constexpr Nanos kMaxPause = 30s;

  // Returns where the request ends in the stream of requests.
  uint64_t Sent(uint64_t bytes) { return sent_ += bytes; }
  // The peer responded to a call that was sent at that time.
  void Answered(Mono sent) { newest_answered_ = std::max(newest_answered_, sent); }
  // A whole response has arrived, and so many bytes in all.
  void FrameEnded(uint64_t received_bytes) { received_at_frame_end_ = received_bytes; }

  void Sample(Mono now, uint64_t unacknowledged_bytes, uint64_t received_bytes) {
    previous_ = latest_;
    latest_.at = now;
    latest_.sent = sent_;
    UpdatePace(latest_.Advance(unacknowledged_bytes, received_bytes));
  }
  // How long a call may be without progress before its timeout begins to count.
  Nanos ExcusedPause() const { return pace_; }
  // The same, if the last sample continued a trickle of bytes, and else zero. A peer that was stopped for a while and
  // then catches up at once says nothing about the network.
  Nanos TricklePace() const {
    constexpr int kSamples = 3;
    return waited_ == 0ns && trickles_ >= kSamples ? pace_ : 0ns;
  }
  // The start of the interval between the last two samples.
  Mono since() const { return previous_.at; }
  // Whether the call progressed in that interval.
  bool Progressed(Mono sent, uint64_t request_end) const {
    if (sent >= previous_.at) return false;
    const bool uploading = previous_.delivered < std::min(request_end, latest_.delivered);
    const bool downloading = previous_.received < latest_.received && newest_answered_ < sent + kOvertakenAfter;
    return uploading || downloading;
  }

 private:
  struct Counts : TransferCounts {
    Mono at;
  };
  // Only the time in which bytes wait for the network counts. A peer that is idle or waits for its disk is not slow.
  void UpdatePace(uint64_t moved) {
    const Nanos interval = latest_.at - previous_.at;
    const bool sending = latest_.delivered + kBacklogBytes <= previous_.sent;
    const bool receiving = previous_.received > received_at_frame_end_;
    if (sending || receiving) {
      waited_ += std::min(interval, 2 * kPeriod);  // this process may have been paused
    } else {
      pace_ -= std::min(pace_, interval / 4);
    }
    if (moved == 0) return;
    trickles_ = waited_ > 0ns && moved < kPaceBytes ? trickles_ + 1 : 0;
    const auto total_us = static_cast<uint64_t>(std::min(pace_ + std::exchange(waited_, 0ns), kMaxPause) / 1us);
    pace_ = std::chrono::microseconds(total_us * kPaceBytes / (kPaceBytes + moved));
  }

  Counts previous_;
  Counts latest_;
  uint64_t sent_ = 0;
  uint64_t received_at_frame_end_ = 0;
  Mono newest_answered_;
  Nanos pace_{};      // the smoothed time for kPaceBytes
  int trickles_ = 0;  // samples in a row in which a few waiting bytes moved
  Nanos waited_{};    // since bytes last moved
};

}  // namespace picket
