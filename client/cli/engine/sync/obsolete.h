// Which parts of an obsolete tree --delete removes: not what a rule excludes, nor more entries than --max-delete
// allows, nor the directories that still hold either (I362). Runs on the thread of the walk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/engine/sync/filter.h"
#include "client/cli/engine/sync/statistics.h"
#include "client/cli/engine/sync/tree_entry.h"

namespace picket::cli {

struct ObsoleteTree {
  TreeEntry top;
  TypeCounts counts;  // complete only if the tree was listed
};

class ObsoleteFinder {
 public:
  // Trees are listed only for the sake of `filter`, `max_delete` or `count`.
  ObsoleteFinder(Context& context, ListTree list, const Filter& filter, std::optional<uint64_t> max_delete, bool count);

  struct Found {
    std::vector<ObsoleteTree> trees;
    std::vector<PlannedItem> directories;  // that stay but lose entries, parents first
  };
  // For an entry that the source does not have. `name` is its path below the top of the destination.
  Found Find(const TreeEntry& entry, const std::string& name);
  // For an entry that another type is to replace; it does not count itself. nullopt: something in it must stay.
  std::optional<ObsoleteTree> FindReplaced(const TreeEntry& entry, const std::string& name);

  // How many entries --max-delete has saved.
  uint64_t skipped() const { return skipped_; }

 private:
  // Returns the counts if all of it goes, and otherwise adds the parts that go to `found`.
  std::optional<TypeCounts> Examine(const TreeEntry& entry, const std::string& name, bool replaced, Found* found);

  Context& context_;
  const ListTree list_;
  const Filter& filter_;
  const bool selective_;
  const bool count_;
  uint64_t allowance_;
  uint64_t skipped_ = 0;
  uint64_t protected_ = 0;  // entries that stay whatever the limit is
};

}  // namespace picket::cli
