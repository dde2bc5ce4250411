#include "client/gateway/base/revision_history.h"

#include <algorithm>

#include "proto/gateways.pb.h"

namespace picket::gateway {

Task<> RevisionHistory::Run(RevisionHistory* first) {
  first_ = first;
  uint64_t ended_before = 0;
  for (polled_ = env_.Now() - kIdlePeriod;; co_await env_.Sleep(kPeriod)) {
    TakeSample();
    const bool busy = requests_begun > std::exchange(ended_before, requests_ended);
    const bool due = busy || (first_ == this && env_.Now() - polled_ >= kIdlePeriod);
    if (due && !std::exchange(polling_, true)) env_.Spawn(Poll());
  }
}

Task<> RevisionHistory::Poll() {
  polled_ = env_.Now();
  uint64_t before = first_->newest_revision_;
  FileSystem fs = client_.As({.deadline = polled_ + kIdlePeriod});
  const auto response = co_await fs.Gateways(/*defaults_only=*/true);
  polling_ = false;
  if (!response) co_return;
  // This lowers it after a restore.
  first_->newest_revision_.compare_exchange_strong(before, response->revision());
  present_.ticket = response->ticket();
  present_.ticket_asked = polled_;
  Learn(response->revision());
}

void RevisionHistory::Learn(uint64_t revision) {
  std::atomic<uint64_t>& newest = first_->newest_revision_;
  for (uint64_t seen = newest; seen < revision && !newest.compare_exchange_weak(seen, revision);) {
  }
  TakeSample();
}

void RevisionHistory::TakeSample() {
  present_.revision = first_->newest_revision_;  // before the clock is read, in case of a pause in between
  const Mono previous = std::exchange(present_.time, env_.Now());
  if (!samples_.empty()) {
    if (present_.time - previous > 4 * kPeriod) {
      pause_begin_ = previous;
      pause_end_ = present_.time;
    }
    if (samples_.back().revision == present_.revision && samples_.back().ticket == present_.ticket) return;
  }
  if (samples_.size() > 1 && present_.time - samples_[samples_.size() - 2].time < kPeriod) samples_.pop_back();
  samples_.push_back(present_);
  if (samples_.size() > kMaxSamples) samples_.pop_front();
}

RevisionHistory::Sample RevisionHistory::At(Mono time) {
  TakeSample();
  const auto later = std::ranges::upper_bound(samples_, time, {}, &Sample::time);
  return later == samples_.begin() ? Sample() : *std::prev(later);
}

uint64_t RevisionHistory::TicketAfter(Mono time) const {
  if (present_.ticket_asked <= time) return 0;
  return std::ranges::upper_bound(samples_, time, {}, &Sample::ticket_asked)->ticket;
}

Mono RevisionHistory::BeforePause(Mono time) {
  TakeSample();
  return time > pause_begin_ && time < pause_end_ + kPeriod ? pause_begin_ : time;
}

}  // namespace picket::gateway
