// Decides whose turn it is to take a lock, for OPEN_FILE, and tells waiters when theirs has come (WAIT_LOCK).
//
// The long poll grants nothing. Otherwise a waiter that has been paused would get the lock, and block the others for
// its TTL and lock-delay. Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/lock_queue.h"
#include "master/writing/files/session_table.h"
#include "proto/client_master.pb.h"

namespace picket {

class LockTurns {
 public:
  static constexpr Nanos kLongestPoll = 5s;

  LockTurns(Env& env, const Namespace& names, const SessionTable& sessions);
  LockTurns(const LockTurns&) = delete;

  void Register(RpcServer* server);

  // At each look of a request for a lock. `place` is null at the first. `own_writer`: see Claim.
  LockQueue::Turn Join(const proto::OpenRequest& request, const SessionTable::Spec& spec, const Resolved& at,
                       bool own_writer, LockQueue::Place* place);
  // The refusal of a request that only other waiters keep from the lock.
  static Error Behind(const Path& path);
  // Ends a request that has joined, and adds the state of the queue to its refusal, if it has one.
  void Finish(const proto::OpenRequest& request, const LockQueue::Place& place, Error* refusal);
  void Dismiss(const Path& path) { queue_.Dismiss(path.Absolute()); }

 private:
  Task<Result<proto::WaitLockResponse>> Wait(proto::WaitLockRequest request, Deadline deadline);
  // For how long the waiter would be refused if nothing changed. Sets `file` to the one at its path.
  Nanos BlockedFor(const LockQueue::Waiter& waiter, InodeId* file) const;
  bool SharesAlready(const proto::OpenRequest& request, const SessionTable::Spec& spec, InodeId file) const;
  uint32_t epoch() const { return names_.store().epoch().number; }

  Env& env_;
  const Namespace& names_;
  const SessionTable& sessions_;
  LockQueue queue_;
};

}  // namespace picket
