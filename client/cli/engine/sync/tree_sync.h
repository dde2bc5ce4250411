// Makes a destination tree the same as a source tree.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "client/cli/engine/copy/plan.h"
#include "client/cli/engine/sync/filter.h"
#include "client/cli/engine/sync/path_set.h"
#include "client/cli/shell/cluster_pair.h"

namespace picket::cli {

struct SyncOptions {
  bool local_source = false;  // at most one of the two
  bool local_target = false;
  bool checksum = false;
  bool remove = false;
  bool dry_run = false;
  bool preserve = false;
  bool links = false;
  bool archive = false;  // REQUIRES: preserve
  bool statistics = false;
  uint32_t threads = 0;           // 0: not given
  uint64_t bytes_per_second = 0;  // 0: no limit
  std::optional<uint64_t> max_delete;
  Filter filter;
  // For a mirror, within the store.
  bool exact = false;  // also ACLs and extended attributes, of every entry that is visited
  const PathSet* only = nullptr;
  uint32_t max_replication = UINT32_MAX;
  std::function<void(PlanSteps*)> extend_steps = {};
};

struct SyncOutcome {
  bool deletions_skipped = false;  // because of `max_delete`
  bool names_unseen = false;       // a file's copy lacks hard links, which are outside the tree or outside `only`
};

// A later run on this machine takes its files and locks over at once.
std::string SyncWriterId();

// The paths are as the user wrote them. Prints the result, and reports failures to the context.
SyncOutcome SyncTrees(Context& context, const ClusterPair& clusters, const SyncOptions& options,
                      const std::string& source, const std::string& target);

}  // namespace picket::cli
