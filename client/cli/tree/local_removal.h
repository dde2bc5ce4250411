// Deletion in a local tree that cannot leave the tree, even if directories are replaced by links meanwhile.
#pragma once

#include <string>

#include "client/cli/tree/deferred_removals.h"

namespace picket::cli {

// For paths below `root`. A symbolic link is removed itself, and never followed. As with rsync, the user's own
// read-only directories are removed too.
RemovalSteps LocalRemovalSteps(Context& context, const std::string& root);

}  // namespace picket::cli
