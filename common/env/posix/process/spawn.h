// Starts programs. A child that must run code before its exec, such as prctl(2), needs a fork of its own.
#pragma once

#include <spawn.h>
#include <sys/types.h>

#include <expected>
#include <optional>
#include <string>
#include <vector>

namespace picket::posix {

// The child inherits what is not given.
struct SpawnOptions {
  int input = -1;
  int output = -1;
  int errors = -1;
  // As for posix_spawnattr_setflags(3). SETPGROUP makes a new group, SETSIGMASK unblocks all signals, and SETSIGDEF
  // resets those that a server ignores.
  short flags = 0;
  std::optional<std::vector<std::string>> environment;
};

// `args` begins with the name that the program sees as its own. The error is an errno.
std::expected<pid_t, int> SpawnProgram(const std::string& path, const std::vector<std::string>& args,
                                       const SpawnOptions& options = {});

// The status of waitpid(2), or -1 if there is no such child.
int AwaitExitStatus(pid_t child);

// Pointers into `words`, as execve(2) takes them.
std::vector<char*> NullTerminated(const std::vector<std::string>& words);

}  // namespace picket::posix
