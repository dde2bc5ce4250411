// The process between `picket lock` or `picket volume run` and its command. It stops the command and all its
// descendants before the lock expires, even if the process that renews the lock has been suspended or killed (I229). It
// does the same if the job's mount ends.
#pragma once

#include <chrono>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/locks/child.h"
#include "client/cli/locks/job_mount.h"
#include "picket/lock.h"

namespace picket::cli {

// As in a shell.
inline constexpr int kExitNotExecutable = 126;
inline constexpr int kExitNoCommand = 127;

class Supervisor {
 public:
  // Forks the process, which waits for Run. The error is an errno. REQUIRES: no other thread runs.
  // With a mount, no process of the command outlives it.
  static std::expected<std::unique_ptr<Supervisor>, int> Start(const std::vector<std::string>& command,
                                                               HeldSignals& signals, JobMount& mount);
  ~Supervisor();
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;

  struct Ending {
    int code = 0;         // the command's exit status, or 128 + signal
    bool lost = false;    // the lock was not certain to be held until the end
    int start_error = 0;  // the errno if the command could not be started
    bool stopped_leftovers = false;
    bool mount_ended = false;  // the command was stopped, or not started, for that reason
  };
  // Runs the command to its end. `lock_delay` is the lock's own, or 0. Call it once.
  // `fence` is the value of PICKET_FENCE. REQUIRES: the mount has started.
  Ending Run(client::Lock& lock, std::chrono::milliseconds lock_delay, const std::string& fence);
  // The same for a volume, whose mount ends if it is lost. So no time limit applies.
  Ending RunOnVolume(const std::string& directory);
  // After Run: stops the processes that the command has left running.
  void StopLeftovers();

 private:
  struct Shared;
  Supervisor(HeldSignals& signals, JobMount& mount) : signals_(signals), mount_(mount) {}
  // In the forked process.
  int Supervise(const std::vector<std::string>& command, int socket, pid_t parent);
  int RunCommand(const std::vector<std::string>& command,
                 const std::vector<std::pair<std::string, std::string>>& variables, pid_t parent);
  // `lock` may be null.
  Ending Run(client::Lock* lock, const std::vector<std::pair<std::string, std::string>>& variables);
  void PublishExpiry(client::Lock& lock);

  HeldSignals& signals_;
  JobMount& mount_;
  Shared* shared_ = nullptr;  // mapped in both processes
  int socket_ = -1;           // carries the command's variables; closed by Run
  std::optional<Child> process_;
};

}  // namespace picket::cli
