#include "common/rpc/listing_pacer.h"

#include <algorithm>

namespace picket {
namespace {

constexpr Nanos kPacerPoll = 2ms;
constexpr Nanos kPacerReport = 250ms;
constexpr Nanos kQueueBuildUp = 100ms;  // how long new transfers need to show in the link's delay
constexpr Nanos kFullLinkDelay = 50ms;
constexpr Nanos kLongestTurn = 5s;  // a client that has stopped reading delays others for no longer
constexpr Nanos kLimitValid = 10s;

}  // namespace

void ListingPacer::Add(Listing listing) {
  waiting_.push_back(std::move(listing));
  if (waiting_.size() == 1) SendWaiting();
}

void ListingPacer::AdjustLimit() {
  if (env_.Now() - limited_ > kLimitValid) {
    limit_ = std::min(limit_, transfers_.size() + 1);
    adjusted_ = env_.Now();
  }
  const ReplyGuard::LinkDelay sample = guard_.LastLinkDelay();
  if (sample.sent < adjusted_ + kQueueBuildUp) return;
  adjusted_ = env_.Now();
  if (sample.delay >= kFullLinkDelay) {
    limit_ = std::max<size_t>(limit_ / 2, 1);
  } else if (transfers_.size() >= limit_) {
    limit_ *= 2;
  }
}

void ListingPacer::SendWaiting() {
  const Mono now = env_.Now();
  std::erase_if(transfers_, [now](const Transfer& transfer) {
    return now - transfer.begun >= kLongestTurn || transfer.unacknowledged_bytes() < kLargeBytes;
  });
  AdjustLimit();
  while (!waiting_.empty() && transfers_.size() < limit_) {
    waiting_.front().send();
    transfers_.push_back({std::move(waiting_.front().unacknowledged_bytes), now});
    waiting_.pop_front();
  }
  if (waiting_.empty()) return;
  limited_ = now;
  if (now - reported_ >= kPacerReport) {
    reported_ = now;
    for (const Listing& listing : waiting_) listing.progress();
  }
  env_.At(now + kPacerPoll, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->SendWaiting();
  });
}

}  // namespace picket
