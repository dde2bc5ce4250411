#include "common/env/posix/solitude.h"

#include <algorithm>

namespace picket::posix {
namespace {

// A heartbeat that meets a request is forgotten soon, a steady crowd is not between two of its signs.
constexpr uint32_t kCrowdStep = 8;
constexpr uint32_t kCrowdMax = 64;
// Polling goes on while two in three find something.
constexpr uint32_t kMiss = 2;
constexpr uint32_t kMissesMax = 8;
constexpr uint32_t kRestMin = 8;
constexpr uint32_t kRestMax = 256;
// Who polls gives way to others, and waits out their whole time slice; who sleeps would have been let in at once.
constexpr Nanos kSlice = 1ms;
constexpr int kShyGrowth = 4;  // when it happens again soon: a single time may have been the host's doing
constexpr uint32_t kWaryFor = 8;  // polls: a busy neighbour comes again within so few, a busy host seldom
constexpr Nanos kShyMax = 4s;

}  // namespace

void Solitude::Crowded() { crowd_ = std::min(crowd_ + kCrowdStep, kCrowdMax); }

void Solitude::Asked() {
  if (calls_ > 0) Crowded();
}

void Solitude::Streams() { rest_ = std::max(rest_, kCrowdMax); }

bool Solitude::Waits(Mono now) {
  const bool polls = alone() && rest_ == 0 && now >= shy_until_;
  if (crowd_ > 0) --crowd_;
  if (rest_ > 0) --rest_;
  return polls;
}

void Solitude::Polled(bool found, Mono begun, Mono now) {
  if (now - begun >= kSlice) {
    shy_for_ = std::min(wary_ > 0 ? kShyGrowth * shy_for_ : now - begun, kShyMax);
    shy_until_ = now + shy_for_;
    wary_ = kWaryFor;
    return;
  }
  if (wary_ > 0) --wary_;
  if (found) {
    if (misses_ > 0) --misses_;
    if (misses_ == 0) last_rest_ = 0;
    return;
  }
  misses_ += kMiss;
  if (misses_ < kMissesMax) return;
  misses_ = kMissesMax / 2;
  rest_ = last_rest_ = std::clamp(2 * last_rest_, kRestMin, kRestMax);
}

}  // namespace picket::posix
