// The mounts of this process. Reading them touches no file system, so it cannot hang or fail on a dead mount.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/base/error.h"

namespace picket::csi {

struct MountInfo {
  std::string path;
  std::string device;  // the same for a mount and its bind mounts
  std::string volume;  // empty unless it is a Picket volume
  bool read_only = false;
  unsigned long flags = 0;  // MS_NOSUID, MS_NODEV and MS_NOEXEC
};

// Later ones cover earlier ones.
Result<std::vector<MountInfo>> ReadMountTable();
// The topmost one at a path without symbolic links.
Result<std::optional<MountInfo>> MountAt(const std::string& path);
// Unmounts all that are there, without waiting for their users.
Status DetachMounts(const std::string& path);

}  // namespace picket::csi
