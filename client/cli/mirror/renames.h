// Turns a snapshot diff into the paths that a mirror has to compare, and repeats its renames at the destination.
#pragma once

#include <string>
#include <vector>

#include "client/cli/engine/sync/path_set.h"
#include "picket/client.h"

namespace picket::cli {

// Adds every path that the changes touch, in either state. What was renamed is then copied again.
void AddChangedPaths(const std::vector<client::SnapshotChange>& changes, PathSet* paths);

// Renames below `root`, which must be in the earlier state, and returns the paths that may still differ. What cannot be
// renamed is among them as a whole.
PathSet RepeatRenames(client::Client& client, const std::string& root,
                      const std::vector<client::SnapshotChange>& changes);

}  // namespace picket::cli
