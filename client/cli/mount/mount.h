// Runs picket-mount, which is the only program that depends on libfuse.
#pragma once

#include <string>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

// Mounts the store's directory `root`, and returns the exit code. With `foreground`, this process becomes the mount.
int MountAt(Context& context, const std::string& root, const std::vector<std::string>& options,
            const std::string& directory, bool foreground);

}  // namespace picket::cli
