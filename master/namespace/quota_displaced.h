// What has moved out of a quota and still counts towards it, because a snapshot there would retain it (I225).
//
// Without this, deleting a file elsewhere would raise the usage of the quota that it came from. A cache in memory: it
// starts from the inodes that have changed their directory since a snapshot, which batches and the recount of
// RetainedUsage report. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "master/namespace/quota_use.h"
#include "master/store/meta_store.h"

namespace picket {

class Namespace;
struct Entry;

class DisplacedUsage {
 public:
  DisplacedUsage(MetaStore& store, const Namespace& names) : store_(store), names_(names) {}

  // Not while a batch is being staged, like the next two.
  Result<QuotaUse> Of(InodeId quota);
  // What of the tree counts towards the quota already, although the tree is outside it.
  Result<QuotaUse> Returning(const Entry& tree, InodeId quota);
  // What has left the tree, and would be displaced from the quota if the tree moved into it.
  Result<QuotaUse> LeftBehind(const Entry& tree, InodeId quota);

  // Call first when a batch is staged.
  void NoteBatch(const Batch& batch);
  void NoteMoved(InodeId id);
  void NoteChanged(InodeId id);
  // Any inode may count towards other quotas than before.
  void Invalidate() { valid_ = false; }

 private:
  using Uses = std::map<InodeId, QuotaUse>;

  Status Refresh();
  Status RefreshMoved(InodeId id);
  Status RefreshPart(InodeId id);
  // The quotas that `directory` counts towards and `id` does not.
  Result<std::set<InodeId>> QuotasLeft(InodeId id, InodeId directory) const;
  // What deleting the inode would add to RetainedUsage, by directory.
  Result<Uses> Shown(InodeId id) const;
  // Leaves out directories with a quota: what snapshots retain of them moves with them.
  Status Walk(InodeId top, const std::function<void(InodeId)>& visit) const;

  MetaStore& store_;
  const Namespace& names_;
  bool valid_ = true;
  std::map<InodeId, std::set<InodeId>> moved_;  // with the directories that its snapshots are charged to
  std::set<InodeId> stale_moved_;
  std::set<InodeId> stale_parts_;
  std::map<InodeId, Uses> parts_;  // by inode, then by quota
  Uses sums_;                      // by quota
};

}  // namespace picket
