// What /proc says about a calling thread, beyond the IDs that come with each FUSE request.
//
// Most files there, such as `stat`, take a lock that a thread holds while it waits for the mount in execve(2). `status`
// does not.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "client/mount/options.h"

namespace picket::fuse {

struct ProcessStatus {
  uint32_t process = 0;  // the thread group; 0: unknown
  uint32_t parent = 0;
  std::vector<uint32_t> groups;  // supplementary
  bool ending = false;           // a pending signal will end the process as soon as the thread's call returns
  bool handles_sigint = false;   // SIGINT is pending and not blocked, and has a handler
  bool exiting = false;          // it has given up its memory, and no signal can reach it any more
};

// Empty if the thread is gone or in a PID namespace that this process cannot see, or if /proc is of
// another namespace.
ProcessStatus ReadProcessStatus(uint32_t thread);
// Whether the thread has a controlling terminal, and so can get Ctrl-C. It reads `stat`.
// REQUIRES: the thread is not waiting for a change, such as a close. execve(2) may hold the lock of `stat` during one.
bool HasTerminal(uint32_t thread);
// See mount::Options::birth_of.
std::optional<mount::Birth> ReadBirth(uint32_t process);

// Whether the process has a descriptor with that st_ino, on any file system. It sends no request to one. False if this
// process may not look, and before Linux 5.14.
bool HasInodeOpen(uint32_t process, uint64_t inode);
// See Options::watch_process.
std::function<bool()> WatchProcess(uint32_t process);

}  // namespace picket::fuse
