// The directories that have snapshots and all directories above them, as a tree in memory. It tells whether a tree
// contains a snapshot. Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <utility>

#include "master/metadata/namespace/snapshots/snapshot_index.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class SnapshotAncestry {
 public:
  SnapshotAncestry(MetaStore& store, const SnapshotIndex& index) : store_(store), index_(index) {}

  // After a change of this inode was undone, which may have been a rename.
  void ForgetParent(InodeId directory);
  // After the index has gained or lost a snapshot of the directory.
  void Add(InodeId directory);
  void Prune(InodeId directory);
  // Follows the batch's renames.
  void Observe(const Batch& batch);
  // Reads the parents of up to `limit` directories that were added. Returns whether any are left.
  Result<bool> ReadParents(size_t limit);
  // A directory at or below `top` that has snapshots; 0 if there is none.
  Result<InodeId> FindWithin(InodeId top);

 private:
  void Attach(InodeId directory, InodeId parent);

  MetaStore& store_;
  const SnapshotIndex& index_;
  std::map<InodeId, InodeId> parents_;              // 0 for the root, and for those in `unread_`
  std::set<std::pair<InodeId, InodeId>> children_;  // the parent first
  std::set<InodeId> unread_;
};

}  // namespace picket
