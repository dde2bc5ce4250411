// Deletion in a local tree that cannot leave the tree, even if directories are replaced by links meanwhile.
#pragma once

#include <cstdint>
#include <string>

#include "client/cli/engine/tree/deferred_removals.h"

namespace picket::cli {

// A hash of the names, inode numbers, lengths and modification times in a tree. 0 if its root cannot be examined.
uint64_t LocalTreeFingerprint(const std::string& path);

// kConflict if a file system is mounted there.
client::Result<> CheckNotMountPoint(const std::string& path);

// For paths below `root`. A symbolic link is removed itself, and never followed. As with rsync, the user's own
// read-only directories are removed too. A mount point is not entered. The identity of a tree is its fingerprint.
RemovalSteps LocalRemovalSteps(Context& context, const std::string& root);

}  // namespace picket::cli
