#include "master/metadata/txn/confirmation.h"

#include <algorithm>

#include "common/base/mutation.h"

namespace picket {
namespace {

// Longer than it takes to read the heartbeats that have piled up, and to ask the servers meanwhile.
constexpr Nanos kLateBeatsDrained = 2s;

}  // namespace

void Confirmation::Renew(Mono heard) {
  state_ = State::kLeased;
  witnesses_.clear();
  first_late_beat_.reset();
  paused_ = false;
  heard_ = std::max(heard_, heard);
  until_ = std::max(until_, heard + lease());
}

void Confirmation::Witness(ServerId server, Mono asked, size_t expected) {
  if (state_ != State::kLeased) {
    witnesses_.insert(server);
    if (2 * witnesses_.size() < expected && !PICKET_MUTANT(confirm_by_half)) return;
  }
  Renew(asked);
}

void Confirmation::Heartbeat(ServerId server, Mono now, size_t expected) {
  if (state_ != State::kLeased) {
    Witness(server, now, expected);
    return;
  }
  // After a pause or a partition, the first heartbeats may have waited in a socket since before the restore.
  if (InDoubt(now)) {
    if (!first_late_beat_ || now - *first_late_beat_ > lease()) first_late_beat_ = now;
    if (now - *first_late_beat_ < kLateBeatsDrained) return;
  }
  Renew(now);
}

void Confirmation::Pause() {
  paused_ = true;
  heard_ = Mono::min();
  first_late_beat_.reset();
}

void Confirmation::AllStopped(Mono asked) {
  if (paused_) until_ = Mono::min();
  if (asked < until_) until_ = std::max(until_, asked + lease());
}

void Confirmation::Waive(Mono now) {
  if (!Holds(now)) state_ = State::kWaived;
}

}  // namespace picket
