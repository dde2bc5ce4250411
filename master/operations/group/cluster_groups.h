// All groups of one cluster in one etcd, as the commands on a stopped master see them. At most one is open (I231).
//
// A command first surveys, which changes nothing. Every later write compares what the survey read, and fails with
// kConflict if a master or another command has written since.
#pragma once

#include <map>
#include <string>

#include "master/operations/group/follower.h"

namespace picket {

class ClusterGroups {
 public:
  ClusterGroups(Env& env, const GroupOptions& options, const ClusterSecret& secret);

  // Reads every group, or `only` that one, and waits out its lease. kConflict if one has an active master.
  Task<Status> Survey(std::string only = {});
  // Null if etcd does not have the group.
  const JournalView* Find(const std::string& id) const;
  // The group that was created last, if it is open. Those of release 0.2.0 are not recorded.
  const proto::CurrentGroup* current() const;

  // Closes the surveyed groups that are open, so that none of their members can become active again. The group `own`
  // records `closer`. Returns a line for the operator about each other one.
  Task<Result<std::string>> Close(std::string own = {}, std::string closer = {});
  // Begins a journal that continues `position`. REQUIRES: all groups were surveyed and closed.
  Task<Status> Create(std::string id, LogPosition position, uint64_t timeline);

 private:
  Task<Status> AwaitIdle(std::string id);
  // True if the transaction's first put has landed, now or in an earlier attempt.
  static Task<Result<bool>> Write(JournalClient* journal, KvTxn txn);

  Env& env_;
  const GroupOptions& options_;
  const ClusterSecret& secret_;
  const std::string prefix_;
  std::map<std::string, JournalView> groups_;
  proto::CurrentGroup current_;
  int64_t current_revision_ = 0;
};

}  // namespace picket
