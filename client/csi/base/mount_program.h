// picket-mount, which alone knows the options of a mount.
#pragma once

#include <string>
#include <vector>

#include "client/csi/base/calls.h"

namespace picket::csi {

// Beside this program, at its place in a build tree, or on the PATH.
Outcome<std::string> MountProgramPath();
// INVALID_ARGUMENT if the mount of a volume would refuse them. It mounts nothing, and needs no privilege.
Outcome<> CheckMountOptions(const std::vector<std::string>& options);

}  // namespace picket::csi
