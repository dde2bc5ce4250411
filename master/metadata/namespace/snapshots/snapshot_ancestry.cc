#include "master/metadata/namespace/snapshots/snapshot_ancestry.h"

#include <ranges>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"

namespace picket {

void SnapshotAncestry::ForgetParent(InodeId directory) {
  const auto known = parents_.find(directory);
  if (known == parents_.end()) return;
  const InodeId former = std::exchange(known->second, InodeId());
  children_.erase({former, directory});
  unread_.insert(directory);
  Prune(former);
}

void SnapshotAncestry::Add(InodeId directory) {
  if (parents_.try_emplace(directory).second) unread_.insert(directory);
}

void SnapshotAncestry::Prune(InodeId directory) {
  while (!index_.directories().contains(directory)) {
    const auto child = children_.lower_bound({directory, InodeId()});
    if (child != children_.end() && child->first == directory) return;
    const auto gone = parents_.extract(directory);
    if (!gone) return;
    unread_.erase(directory);
    children_.erase({gone.mapped(), directory});
    directory = gone.mapped();
  }
}

void SnapshotAncestry::Attach(InodeId directory, InodeId parent) {
  unread_.erase(directory);
  if (!parent) return;
  const InodeId former = std::exchange(parents_.at(directory), parent);
  children_.erase({former, directory});
  children_.emplace(parent, directory);
  Add(parent);
  Prune(former);
}

void SnapshotAncestry::Observe(const Batch& batch) {
  // Backwards, because a rename can create the parents of its target in the same batch.
  for (const Batch::Row& row : std::views::reverse(batch.rows())) {
    if (!row.value || !row.key.starts_with(keys::kDentries)) continue;
    record::Dentry entry;
    if (!entry.ParseFromString(*row.value) || !parents_.contains(InodeId(entry.inode()))) continue;
    Attach(InodeId(entry.inode()), InodeId(LoadBigEndian64(&row.key[keys::kDentries.size()])));
  }
}

Result<bool> SnapshotAncestry::ReadParents(size_t limit) {
  for (; limit > 0 && !unread_.empty(); --limit) {
    const InodeId directory = *unread_.begin();
    PICKET_ASSIGN(inode, store_.GetAs<record::Inode>(keys::Inode(directory)));
    Attach(directory, inode ? Namespace::ParentId(*inode) : InodeId());
  }
  return !unread_.empty();
}

Result<InodeId> SnapshotAncestry::FindWithin(InodeId top) {
  PICKET_TRY(ReadParents(SIZE_MAX));
  while (!index_.directories().contains(top)) {
    const auto child = children_.lower_bound({top, InodeId()});
    if (child == children_.end() || child->first != top) return InodeId();
    top = child->second;
  }
  return top;
}

}  // namespace picket
