#include "master/writing/attachments/lock_waiters.h"

#include <algorithm>
#include <vector>

namespace picket {

bool LockWaiters::Wait(InodeId file, const LockedRange& wanted) {
  if (wanted.owner.flock) return true;  // flock(2) detects no deadlock
  const Mono now = env_.Now();
  if (now - swept_ >= kForgottenAfter) {
    std::erase_if(waiters_, [now](const auto& one) { return now - one.second.asked >= kForgottenAfter; });
    swept_ = now;
  }
  if (waiters_.size() >= kMaxWaiters && !waiters_.contains(wanted.owner)) return true;
  Waiter& waiter = waiters_[wanted.owner];
  if (waiter.file != file || waiter.wanted != wanted) waiter = {file, wanted, now, now};
  waiter.asked = now;
  if (!ClosesCycle(waiter)) return true;
  Leave(wanted.owner);
  return false;
}

bool LockWaiters::ClosesCycle(const Waiter& waiter) const {
  std::vector<const Waiter*> reached = {&waiter};
  for (size_t i = 0; i < reached.size(); ++i) {
    for (const LockedRange& held : locks_.Conflicting(reached[i]->file, reached[i]->wanted)) {
      if (held.owner == waiter.wanted.owner) return true;
      const auto next = waiters_.find(held.owner);
      if (next == waiters_.end() || next->second.asked <= waiter.since || reached.size() == kMaxSearched) continue;
      if (std::ranges::find(reached, &next->second) == reached.end()) reached.push_back(&next->second);
    }
  }
  return false;
}

}  // namespace picket
