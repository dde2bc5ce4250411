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
#include "common/obs/background_tasks.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/serving.h"
#include "master/writing/files/purge_queue.h"

namespace picket {

class TrashTrimmer {
 public:
  TrashTrimmer(Env& env, MetaStore& store, const Serving& serving, Namespace& names, PurgeQueue& purge)
      : env_(env), store_(store), serving_(serving), names_(names), quotas_(names.quotas()), purge_(purge) {}

  // Runs as long as the master may delete and its store is well.
  Task<> Run(BackgroundTasks::Reporter reporter = {});

 private:
  static constexpr uint64_t kQuotasPerStep = 128;

  // The oldest tree that is charged to a quota: when it was trashed, its inode, and that quota.
  using Oldest = std::tuple<uint64_t, InodeId, InodeId>;

  Status CheckMayChange() const;
  Task<Status> Pass();
  Task<Status> ReleaseAll(std::string_view index);
  Task<Status> Release(InodeId tree);
  Task<Status> Trim(InodeId quota);
  Result<bool> IsOverfull(InodeId quota) const;
  Task<Status> FindQuotasWithTrash();
  // Adds one for the quota and for each below it. They may be outdated on return.
  Task<Status> FindOldest(InodeId quota, std::set<Oldest>* oldest);
  Status AddOldest(InodeId charged, std::set<Oldest>* oldest) const;
  // Deletes the first tree, unless it has left the quota's trash since, and puts the next one in its place.
  Status DeleteFirst(InodeId quota, std::set<Oldest>* oldest);

  Env& env_;
  MetaStore& store_;
  const Serving& serving_;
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
