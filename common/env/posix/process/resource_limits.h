// The processors, the memory and the descriptors that this process may use, in a container or a systemd unit too. These
// functions read files of /proc and /sys, so call them at startup.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

namespace picket::posix {

// A value is absent if there is no limit, or if it cannot be read.
struct CgroupLimits {
  std::optional<uint64_t> cores;  // the CPU quota, rounded up
  std::optional<uint64_t> memory_bytes;
};

// The lowest limits of this process's cgroup and its visible ancestors, with cgroup v1 or v2 at /sys/fs/cgroup. `root`
// is put before each path.
CgroupLimits ReadCgroupLimits(const std::string& root = "");

// The cores in the affinity mask, or the CPU quota if that is lower. At least 1.
size_t UsableCores();

// Raises the soft limit on open files to the hard one, because a shell gives 1,024 and allows many more. Child
// processes inherit it, so this is not for a program that runs a user's command.
void RaiseDescriptorLimit();

}  // namespace picket::posix
