// System calls on this process's own mount. They block until the loop has answered.
#pragma once

#include <atomic>
#include <string>

#include "client/mount/types.h"

namespace picket::fuse {

struct MountPlace {
  std::string path;
  std::string device;  // "MAJOR:MINOR"
};

// KernelCache::Visit. It keeps the mount busy only meanwhile. `visitor` has the ID of the thread that makes the
// requests while it does.
mount::KernelCache::Visited VisitOwnFile(const MountPlace& mount, const std::string& path, uint64_t inode,
                                         std::atomic<uint32_t>* visitor);

// KernelCache::PruneAll. A name on which something is mounted is in use, in whichever namespace that is. It also writes
// dirty pages back. False: the process may not do that, or the place no longer leads to the mount.
bool DropUnusedNames(const MountPlace& mount);

}  // namespace picket::fuse
