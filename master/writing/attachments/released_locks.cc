#include "master/writing/attachments/released_locks.h"

#include <algorithm>

namespace picket {

void ReleasedLocks::Note(InodeId file, uint64_t attachment) {
  const auto [known, added] = files_.try_emplace(file);
  Releases& releases = known->second;
  if (!added && releases.attachment != attachment) releases.by_another = releases.latest;
  releases.attachment = attachment;
  releases.latest = env_.Now();
  if (added) order_.push_back(file);
  if (order_.size() <= kMaxFiles) return;
  unknown_ = std::max<std::optional<Mono>>(unknown_, files_.extract(order_.front()).mapped().latest);
  order_.pop_front();
}

std::optional<Nanos> ReleasedLocks::SinceOthers(InodeId file, uint64_t attachment) const {
  std::optional<Mono> released = unknown_;
  if (const auto known = files_.find(file); known != files_.end()) {
    const Releases& releases = known->second;
    released = std::max(released, releases.attachment == attachment ? releases.by_another : releases.latest);
  }
  if (!released || env_.Now() - *released >= kRememberedFor) return std::nullopt;
  return env_.Now() - *released;
}

}  // namespace picket
