// Reads the path of a file that a waiting thread is about to create.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/mount/options.h"

namespace picket::fuse {

// See Options::names_of. Never call it on the mount's loop, because the thread's memory may be waiting for the mount.
std::vector<std::string> ReadCreatedPath(uint32_t thread, const mount::SystemCall& call,
                                         const std::string& mount_point);

}  // namespace picket::fuse
