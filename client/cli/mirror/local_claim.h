// Tells whether another process on this machine runs the same mirror.
#pragma once

#include <string>

#include "client/cli/engine/copy/local_file.h"

namespace picket::cli {

// Valid if no other live process has a claim of that name, which is at most 100 bytes. It ends with the descriptor.
LocalFd ClaimOnThisMachine(const std::string& name);

}  // namespace picket::cli
