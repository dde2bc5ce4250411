// What /proc says about a calling thread, beyond the IDs that come with each FUSE request.
//
// Most files there, such as `stat`, take a lock that a thread holds while it waits for the mount in execve(2). `status`
// does not.
#pragma once

#include <cstdint>
#include <vector>

#include "client/mount/options.h"

namespace picket::fuse {

struct ProcessStatus {
  uint32_t process = 0;  // the thread group; 0: unknown
  uint32_t parent = 0;
  std::vector<uint32_t> groups;  // supplementary
  bool asked_to_end = false;     // SIGKILL, SIGINT, SIGTERM, SIGHUP or SIGQUIT is pending and not blocked
  bool ending = false;           // one of those has no handler
};

// Empty if the thread is gone or in a PID namespace that this process cannot see, or if /proc is of
// another namespace.
ProcessStatus ReadProcessStatus(uint32_t thread);

// Whether the process has a descriptor with that st_ino, on any file system. It sends no request to one. False if this
// process may not look, and before Linux 5.14.
bool HasInodeOpen(uint32_t process, uint64_t inode);
// Empty if it cannot be read. The kernel asks no file system for it.
std::string ReadWorkingDirectoryName(uint32_t thread);

// False before Linux 5.7, where execve(2) holds that lock during its lookups too, and if Yama would refuse and log each
// attempt.
bool MayReadIntents();
// By the thread's system call. REQUIRES: MayReadIntents, and the thread's lookup is unanswered.
mount::SystemCall ReadIntent(uint32_t thread);

}  // namespace picket::fuse
