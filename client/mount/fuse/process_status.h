// What /proc says about a calling thread, beyond the IDs that come with each FUSE request.
//
// Most files there, such as `stat`, take a lock that a thread holds while it waits for the mount in execve(2). `status`
// does not.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "client/mount/options.h"
#include "common/env/posix/fd.h"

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
// See mount::Options::birth_of.
std::optional<mount::Birth> ReadBirth(uint32_t process);

// Whether the process has a descriptor with that st_ino, on any file system. It sends no request to one. False if this
// process may not look, and before Linux 5.14.
bool HasInodeOpen(uint32_t process, uint64_t inode);
// See Options::watch_process.
std::function<bool()> WatchProcess(uint32_t process);
// Empty if it cannot be read. The kernel asks no file system for it.
std::string ReadWorkingDirectoryName(uint32_t thread);

// False before Linux 5.7, where execve(2) holds that lock during its lookups too, and if Yama would refuse and log each
// attempt.
bool MayReadIntents();

// Keeps the files of recent threads open, because opening one costs several times as much as reading it.
class IntentReader {
 public:
  // By the thread's system call. REQUIRES: MayReadIntents, and the thread's lookup is unanswered.
  mount::SystemCall Read(uint32_t thread);

 private:
  struct OpenFile {
    uint32_t thread = 0;
    posix::UniqueFd fd;
  };

  // Empty if it cannot be read. Valid until the next call.
  std::string_view ReadLine(uint32_t thread);

  std::array<OpenFile, 32> files_;
  std::array<char, 256> line_{};
};

}  // namespace picket::fuse
