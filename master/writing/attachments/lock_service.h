// LOCK_RANGE and TEST_LOCK (attachments.proto).
//
// 1. A request that changes no lock writes nothing. Its answer is kept in memory, so that a late duplicate cannot take
//    effect (I344).
// 2. If only mounts that are past their soft limit are in the way, their attachments end. The request then waits a
//    short while for their locks to be freed.
// Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/txn/change.h"
#include "master/writing/attachments/attachment_table.h"
#include "master/writing/attachments/flock_exclusion.h"
#include "master/writing/attachments/lock_table.h"
#include "master/writing/attachments/lock_waiters.h"
#include "master/writing/files/open_files.h"

namespace picket {

class RangeLockService {
 public:
  static constexpr Nanos kMaxWaitForEnded = 5s;

  RangeLockService(Env& env, MetaStore& store, Changes changes, Namespace& names, OpenFiles& files,
                   AttachmentTable& attachments, RangeLockTable& locks, const FlockExclusion& flocks,
                   const LockFence& held)
      : env_(env),
        store_(store),
        changes_(changes),
        names_(names),
        files_(files),
        attachments_(attachments),
        locks_(locks),
        flocks_(flocks),
        held_(held),
        waiters_(env, locks) {}

  void Register(RpcServer* server);

 private:
  using Request = proto::LockRangeRequest;
  using Response = proto::LockRangeResponse;

  Task<Result<Response>> Lock(Request request, Mono deadline);
  Task<Result<Response>> Test(Request request);
  // The answer without any change: the file's status, or the first conflicting lock.
  Result<Response> Look(const Request& request) const;
  Result<Entry> LockableFile(const Request& request) const;
  // The caller's lock of the file's guard, if any. kStaleLock if it has ended (I1006).
  Result<GuardGrant> GrantOf(const Request& request) const;
  // True if all conflicting locks are of attachments that have ended, now or earlier.
  bool EndSilentHolders(Batch* batch, InodeId file, const LockedRange& wanted);

  Env& env_;
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  OpenFiles& files_;
  AttachmentTable& attachments_;
  RangeLockTable& locks_;
  const FlockExclusion& flocks_;
  const LockFence& held_;
  LockWaiters waiters_;
};

}  // namespace picket
