// The local directory of a mount: whether it can be mounted on, what is mounted there, and unmounting it. All block.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "common/base/error.h"
#include "common/env/posix/fd.h"

namespace picket::fuse {

struct MountEntry {
  std::string device;  // "MAJOR:MINOR"
  std::string type;
  std::string source;
  uid_t owner = 0;  // of a FUSE mount
};

// The topmost mount on exactly that canonical path. It reads the kernel's table, and sends the mount no request.
std::optional<MountEntry> FindMount(const std::string& path);
// Absolute and without links. It does not look into a mount on `path`, whose process may be dead or stopped.
Result<std::string> CanonicalMountPoint(const std::string& path);

// Whether this user can mount through FUSE at all.
Status CheckFuse();
// Detaches a mount whose process has died, and checks that `path` is a directory that is empty unless `nonempty`.
// With a job's tag it gives an earlier holder of that lock some seconds to unmount, and returns the open directory.
Result<posix::UniqueFd> PrepareMountPoint(const std::string& path, bool nonempty, const std::string& job_tag);
// kAlreadyExists if another mount has taken the place since then.
Status CheckStillVacant(const std::string& path);
// The mount on `path`, if it is still that job's.
std::optional<MountEntry> FindJobMount(const std::string& path, const std::string& job_tag);
Status DetachJobMount(const std::string& path, const std::string& job_tag);
// Returns when the mount's process has committed everything. kConflict if it is busy, kIoError if writes were lost.
// The value is a warning, or empty.
Result<std::string> Unmount(const std::string& path);

}  // namespace picket::fuse
