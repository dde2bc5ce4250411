// Finds what snapshots show in a tree and is no longer in it, without walking each snapshot: an entry that has left a
// directory has left an image there (past.h). Runs on the master's executor.
#pragma once

#include <set>
#include <string_view>

#include "master/metadata/namespace/namespace.h"

namespace picket {

class DepartedEntries {
 public:
  DepartedEntries(MetaStore& store, const Namespace& names, InodeId top) : store_(store), names_(names), top_(top) {}

  // True once for each inode that is not in the tree now.
  Result<bool> Claim(const Entry& entry);
  // Former entries of the directory, each as a snapshot shows it. Reads up to `limit` images after `cursor`, which is
  // empty at the start, and then the `last` of the page before.
  Result<Namespace::Page> Page(InodeId directory, std::string_view cursor, size_t limit) const;

  static constexpr size_t kMaxRemembered = 1 << 20;  // beyond that, a file that had several names may count twice

 private:
  MetaStore& store_;
  const Namespace& names_;
  const InodeId top_;
  std::set<InodeId> claimed_;
};

}  // namespace picket
