#include "master/writing/attachments/lock_ranges.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"

namespace picket {
namespace {

bool RangesOverlap(const LockedRange& a, const LockedRange& b) { return a.first <= b.last && b.first <= a.last; }

bool RangesTouch(const LockedRange& a, const LockedRange& b) {
  return RangesOverlap(a, b) || std::max(a.first, b.first) - std::min(a.last, b.last) == 1;
}

}  // namespace

LockedRange FromProto(const proto::RangeLock& lock, uint64_t attachment) {
  return {.owner = {attachment, lock.flock(), lock.owner()},
          .first = lock.flock() ? 0 : lock.first(),
          .last = lock.flock() ? UINT64_MAX : lock.last(),
          .type = lock.type(),
          .pid = lock.pid(),
          .under = {lock.guard_lock(), lock.guard_generation()}};
}

proto::RangeLock ToProto(const LockedRange& lock) {
  proto::RangeLock out;
  out.set_type(lock.type);
  out.set_owner(lock.owner.id);
  out.set_first(lock.first);
  out.set_last(lock.last);
  out.set_flock(lock.owner.flock);
  out.set_pid(lock.pid);
  out.set_attachment(lock.owner.attachment);
  out.set_guard_lock(lock.under.lock);
  out.set_guard_generation(lock.under.generation);
  return out;
}

bool Conflicts(const LockedRange& held, const LockedRange& wanted) {
  if (wanted.type == proto::RangeLock::UNLOCK || PICKET_MUTANT(range_locks_exclude)) return false;
  const bool exclusive = held.type == proto::RangeLock::EXCLUSIVE || wanted.type == proto::RangeLock::EXCLUSIVE;
  return exclusive && held.owner != wanted.owner && held.owner.flock == wanted.owner.flock &&
         RangesOverlap(held, wanted);
}

std::vector<LockedRange> WithLock(const std::vector<LockedRange>& locks, LockedRange change) {
  const LockedRange asked = change;
  std::vector<LockedRange> out;
  for (const LockedRange& held : locks) {
    const bool own = held.owner == asked.owner;
    if (own && held.type == asked.type && held.under == asked.under && RangesTouch(held, asked)) {
      change.first = std::min(change.first, held.first);
      change.last = std::max(change.last, held.last);
    } else if (own && RangesOverlap(held, asked)) {
      if (held.first < asked.first) out.emplace_back(held).last = asked.first - 1;
      if (held.last > asked.last) out.emplace_back(held).first = asked.last + 1;
    } else {
      out.push_back(held);
    }
  }
  if (change.type != proto::RangeLock::UNLOCK) out.push_back(change);
  std::ranges::sort(out, {}, [](const LockedRange& lock) { return std::pair(lock.owner, lock.first); });
  return out;
}

}  // namespace picket
