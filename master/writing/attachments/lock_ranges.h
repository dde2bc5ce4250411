// The rules of fcntl(2) and flock(2) for advisory locks on one file. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <vector>

#include "proto/attachments.pb.h"

namespace picket {

// A process's locks of fcntl and an open file's lock of flock have different owners, whatever their numbers.
struct LockOwner {
  uint64_t attachment = 0;
  bool flock = false;
  uint64_t id = 0;

  auto operator<=>(const LockOwner&) const = default;
};

// The grant of a guard's lock under which a range was locked.
struct GuardGrant {
  uint64_t lock = 0;  // the inode of its file; 0: none
  uint64_t generation = 0;

  bool operator==(const GuardGrant&) const = default;
};

struct LockedRange {
  LockOwner owner;
  uint64_t first = 0;
  uint64_t last = 0;  // inclusive
  proto::RangeLock::Type type = proto::RangeLock::UNLOCK;
  uint32_t pid = 0;
  GuardGrant under = {};

  bool operator==(const LockedRange&) const = default;
};

// A lock of flock covers the whole file.
LockedRange FromProto(const proto::RangeLock& lock, uint64_t attachment);
proto::RangeLock ToProto(const LockedRange& lock);

// Whether `held` keeps `wanted` from being granted.
bool Conflicts(const LockedRange& held, const LockedRange& wanted);

// `locks` after the owner of `change` has locked or unlocked its range. That owner's locks are split where they
// overlap it, and merged with it where they have its type and touch it. Sorted by owner and position.
std::vector<LockedRange> WithLock(const std::vector<LockedRange>& locks, LockedRange change);

}  // namespace picket
