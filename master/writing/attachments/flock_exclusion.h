// Keeps a range lock of flock(2) and a lock session from being held at once on a guard's lock file (I710).
//
// A mount takes an exclusive flock of such a file as a lock session. Range locks remain for shared flocks, and for
// those that are older than the guard. Runs on the master's executor.
#pragma once

#include <optional>
#include <string>

#include "master/metadata/namespace/namespace.h"
#include "master/writing/attachments/attachment_table.h"
#include "master/writing/attachments/lock_table.h"

namespace picket {

class FlockExclusion {
 public:
  FlockExclusion(const Namespace& names, SessionTable& sessions, AttachmentTable& attachments,
                 const RangeLockTable& locks)
      : names_(names), sessions_(sessions), attachments_(attachments), locks_(locks) {}

  // See LockRangeResponse.guard_lock. Empty for a range lock, which is refused if the lock needs a token (I691).
  Result<std::string> GuardLockFor(const proto::LockRangeRequest& request) const;
  // The lock session that keeps `wanted` from being granted, as a range.
  std::optional<proto::RangeLock> SessionAgainst(InodeId file, const LockedRange& wanted) const;
  // True if that session has ended or is about to, because it was not renewed.
  bool EndExpiredSession(InodeId file) const { return !sessions_.IsOpen(file) || sessions_.RequestEviction(file); }
  // kLeaseConflict if a flock keeps that lock session from being opened. The attachments of holders that are past
  // their soft limit end in `batch`, which must then be staged despite the refusal.
  std::optional<Error> FlockAgainst(Batch* batch, const Path& path, InodeId file, const SessionTable::Spec& spec) const;

 private:
  bool AppliesTo(InodeId file, uint64_t session_attachment) const;

  const Namespace& names_;
  SessionTable& sessions_;
  AttachmentTable& attachments_;
  const RangeLockTable& locks_;
};

}  // namespace picket
