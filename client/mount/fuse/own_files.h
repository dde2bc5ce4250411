// Walks a path on this process's own mount.
#pragma once

#include <atomic>
#include <string>

#include "client/mount/types.h"

namespace picket::fuse {

struct MountPlace {
  std::string path;
  std::string device;  // "MAJOR:MINOR"
};

// KernelCache::Visit. It blocks until the loop has answered, and keeps the mount busy only meanwhile. `visitor` has the
// ID of the thread that makes the requests while it does.
mount::KernelCache::Visited VisitOwnFile(const MountPlace& mount, const std::string& path, uint64_t inode,
                                         std::atomic<uint32_t>* visitor);

}  // namespace picket::fuse
