// Advisory locks of fcntl(2) and flock(2). The master decides; the mount remembers which ranges each owner holds.
//
// Taking a lock revalidates the file's cache, and all other caches if another mount has just held it. Giving one up
// commits the file first (I357). Files in snapshots never change, so every lock on them is granted.
#pragma once

#include "client/mount/operations/guard_flocks.h"
#include "client/mount/operations/open_file_reports.h"
#include "client/mount/operations/write_back.h"
#include "client/mount/state/revalidation.h"
#include "proto/attachments.pb.h"

namespace picket::mount {

class Locks {
 public:
  Locks(Env& env, Counters& counters, Attachment& attachment, NodeTable& nodes, Fence& fence,
        Revalidation& revalidation, WriteBack& write_back, OpenFileReports& reports, GuardFlocks& guards)
      : env_(env),
        counters_(counters),
        attachment_(attachment),
        nodes_(nodes),
        fence_(fence),
        revalidation_(revalidation),
        write_back_(write_back),
        reports_(reports),
        guards_(guards) {}

  Task<Result<FileLock>> Test(HandleRef handle, FileLock lock);
  Task<Status> Set(Caller caller, HandleRef handle, FileLock lock, bool flock, bool wait);
  // All POSIX locks of the owner on the node.
  Task<Status> ReleaseOwner(NodeRef node, uint64_t owner);
  // Those that were taken through a handle that has been released.
  Task<> ReleaseHandle(HandleRef handle);

 private:
  static constexpr Nanos kFirstPoll = 2ms;
  static constexpr Nanos kLongestPoll = 100ms;
  static constexpr Nanos kUnlockRetryDelay = 1s;

  Task<Status> Take(Caller caller, HandleRef handle, FileLock lock, bool flock, bool wait);
  // One request. Its answer has a conflict or names a guard's lock, or the lock is held.
  Task<Result<proto::LockRangeResponse>> Try(Caller caller, HandleRef handle, FileLock lock, bool flock, bool wait);
  // The owner who has unlocked this guard's lock, if that was the handle's user and the mount has not released it yet.
  std::optional<LockOwner> HeldBackFor(const Handle& handle) const;
  // False: ask the master again what kind of lock the file has.
  Task<Result<bool>> TakeGuard(Caller caller, HandleRef handle, FileLock lock, std::string path, bool wait);
  HeldLocks& NoteHeld(const Caller& caller, const Handle& handle, const FileLock& lock, bool flock);
  // Returns when no cache of this mount hides what the lock's earlier holders have changed.
  Task<> Revalidate(Caller caller, NodeRef node, proto::LockRangeResponse granted, Mono asked);
  Task<> CatchUp(Caller caller, Mono released);
  Task<Status> Unlock(NodeRef node, FileLock lock, bool flock);
  Task<Status> UnlockInTurn(NodeRef node, FileLock lock, bool flock);
  Task<Status> SendUnlock(NodeRef node, FileLock lock, bool flock);
  // Runs until the master has released all HeldLocks::unwanted of the node, or the attachment has ended.
  Task<> RetryUnlocks(NodeTable::Use node);

  Env& env_;
  Counters& counters_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Fence& fence_;
  Revalidation& revalidation_;
  WriteBack& write_back_;
  OpenFileReports& reports_;
  GuardFlocks& guards_;
  Signal released_{env_};  // by any owner on this mount
};

}  // namespace picket::mount
