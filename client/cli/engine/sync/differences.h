// The walk of sync: it lists a source tree and a destination tree side by side, and gives what is to be copied.
//
// 1. An entry of the destination is obsolete only if the listing of the source's directory was complete and does not
//    have that name, or has it with another type. A name that a rule excludes counts as missing in the source.
// 2. A name that the source has but cannot give (a special file that is not copied, an error) is left alone.
// 3. Symbolic links below the two roots are never followed.
// 4. With `archive`, two names in the destination end up as one file exactly if they are one file in the source.
// 5. New names are linked before obsolete ones are removed. A file that has no room for both is copied again.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "client/cli/engine/copy/plan.h"
#include "client/cli/engine/sync/filter.h"
#include "client/cli/engine/sync/obsolete.h"
#include "client/cli/engine/sync/statistics.h"
#include "client/cli/engine/sync/tree_entry.h"

namespace picket::cli {

struct DifferenceOptions {
  ListTree list_source;
  ListTree list_target;
  const Filter* filter = nullptr;
  bool checksum = false;    // equal lengths and times are not enough
  bool attributes = false;  // nor if mode, owner or group differ
  bool symlinks = false;    // are copied
  // All special files, hard links and holes are kept, and another type is replaced unless it is a directory with
  // entries.
  bool archive = false;
  bool remove = false;              // --delete
  bool all_directories = false;     // also those whose mode, owner, group and time are equal
  uint64_t max_names = UINT64_MAX;  // of a file in the destination

  // The rest is not used by a walk that only counts.
  SyncStatistics* statistics = nullptr;
  ObsoleteFinder* finder = nullptr;
  // `obsolete` gets what the source does not have. `replaced` gets what it has with another type, and returns the path
  // to which that source is copied.
  std::function<void(const ObsoleteTree&)> obsolete = {};
  std::function<std::string(const ObsoleteTree&)> replaced = {};
  // Called after the walk if a file has names that the walk has not seen, and that its copy lacks.
  std::function<void()> names_unseen = {};
};

// `existing` is what is at `target`, if anything. Files that may be the same, and directories that exist, are given as
// `present`.
Walk DifferenceWalk(TreeEntry source, std::string target, std::optional<TreeEntry> existing, DifferenceOptions options);

}  // namespace picket::cli
