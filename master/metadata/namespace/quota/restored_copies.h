// Which inodes were restored from which (table kRestoredCopies).
//
// 1. An inode and all that were restored from it, or from those, are a *family*. It is named after the first one, the
//    original, also when that is gone.
// 2. A member stays while it exists or a snapshot shows it. A family ends when one member is left.
// Runs on the master's executor.
#pragma once

#include <optional>
#include <vector>

#include "master/metadata/store/meta_store.h"

namespace picket {

class Namespace;

class RestoredCopies {
 public:
  struct Family {
    InodeId original;
    std::vector<InodeId> members;
    bool operator==(const Family&) const = default;
  };

  RestoredCopies(MetaStore& store, const Namespace& names) : store_(store), names_(names) {}

  // Whether there may be any family. It reads nothing after the first call.
  bool any() const;
  // The rows have changed without a call of Store.
  void Forget() { any_.reset(); }

  // 0 if the inode has no family.
  Result<InodeId> OriginalOf(InodeId id) const;
  // An inode without a family is the only member of its own.
  Result<Family> FamilyOf(InodeId id) const;
  // The next inode after `after` that has a row; 0 at the end.
  Result<InodeId> Next(InodeId after) const;
  // Without the members that rule 2 lets go.
  Result<Family> Pruned(Family family) const;
  // Replaces `before`. A family of fewer than two members gets no rows.
  void Store(Batch* batch, const Family& before, Family after);

  // A further copy does not join, and so counts in full.
  static constexpr size_t kMaxMembers = 128;

 private:
  MetaStore& store_;
  const Namespace& names_;
  mutable std::optional<bool> any_;
};

}  // namespace picket
