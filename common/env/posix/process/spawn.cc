#include "common/env/posix/process/spawn.h"

#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/env/posix/fd.h"

namespace picket::posix {

std::expected<pid_t, int> SpawnProgram(const std::string& path, const std::vector<std::string>& args,
                                       const SpawnOptions& options) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  if (options.input >= 0) posix_spawn_file_actions_adddup2(&actions, options.input, STDIN_FILENO);
  if (options.output >= 0) posix_spawn_file_actions_adddup2(&actions, options.output, STDOUT_FILENO);
  if (options.errors >= 0) posix_spawn_file_actions_adddup2(&actions, options.errors, STDERR_FILENO);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setflags(&attributes, options.flags);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  for (const int ignored : {SIGPIPE, SIGHUP, SIGXFSZ}) sigaddset(&signals, ignored);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  const std::vector<char*> variables =
      options.environment ? NullTerminated(*options.environment) : std::vector<char*>();
  pid_t child = 0;
  const int error = posix_spawn(&child, path.c_str(), &actions, &attributes, NullTerminated(args).data(),
                                options.environment ? variables.data() : environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return std::unexpected(error);
  return child;
}

int AwaitExitStatus(pid_t child) {
  int status = -1;
  RetryOnEintr([&] { return ::waitpid(child, &status, 0); });
  return status;
}

std::vector<char*> NullTerminated(const std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (const std::string& word : words) pointers.push_back(const_cast<char*>(word.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace picket::posix
