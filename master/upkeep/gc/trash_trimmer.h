// Makes the trash give way to quotas (I260).
//
// 1. No request waits for it: requests are checked against the usage without the trash.
// 2. When a quota has grown, and its usage and its trash together exceed a limit, its oldest trash is deleted until
// they
//    fit. So a refused request, a delete and a lower limit cost no trash.
// 3. It also releases the trashed trees that still count as usage: very large ones, and those of earlier releases.
// Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <tuple>
#include <vector>

#include "common/env/step_pacer.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/purge_queue.h"

namespace picket {

class TrashTrimmer {
 public:
  TrashTrimmer(Env& env, MetaStore& store, Namespace& names, PurgeQueue& purge)
      : env_(env), store_(store), names_(names), quotas_(names.quotas()), purge_(purge) {}

  void AddTasks(TaskRunner* tasks);

 private:
  static constexpr uint64_t kQuotasPerStep = 128;

  // The oldest tree that is charged to a quota: when it was trashed, its inode, and that quota.
  using Oldest = std::tuple<uint64_t, InodeId, InodeId>;

  Task<Status> Pass(const TaskContext& task);
  Task<Status> ReleaseAll(const TaskContext& task, std::string_view index);
  Task<Status> Release(const TaskContext& task, InodeId tree);
  Task<Status> Trim(const TaskContext& task, InodeId quota);
  Result<bool> IsOverfull(InodeId quota) const;
  Task<Status> FindQuotasWithTrash();
  // Adds one for the quota and for each below it. They may be outdated on return.
  Task<Status> FindOldest(InodeId quota, std::set<Oldest>* oldest);
  Status AddOldest(InodeId charged, std::set<Oldest>* oldest) const;
  // Deletes the first tree, unless it has left the quota's trash since, and puts the next one in its place.
  Status DeleteFirst(const TaskContext& task, InodeId quota, std::set<Oldest>* oldest);
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  Namespace& names_;
  Quotas& quotas_;
  PurgeQueue& purge_;
  bool scanned_ = false;           // the whole trash, for trees to release
  std::map<InodeId, Mono> grown_;  // the quotas to trim, and since when
  StepPacer pacer_{env_, kQuotasPerStep};
  // For each quota, those at or below it that have trash. Empty until a pass first needs it.
  std::map<InodeId, std::vector<InodeId>> with_trash_;
};

}  // namespace picket
