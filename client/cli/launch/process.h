// The processes of a local cluster: started in sessions of their own, found again by a pid file that
// holds more than a number. A pid alone may mean another process by now; a pid, its start time and the
// machine's boot id together may not.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/launch/result.h"

namespace picket::cli::dev {

struct ProcessId {
  pid_t pid = 0;
  uint64_t start_ticks = 0;  // since boot
  std::string boot_id;
};

// nullopt: no such file, or not one of ours.
std::optional<ProcessId> ReadPidFile(const std::string& path);
DevResult<> WritePidFile(const std::string& path, const ProcessId& id);

// This very process runs (a zombie does not).
bool IsRunning(const ProcessId& id);
// It was stopped by a signal.
bool IsPaused(const ProcessId& id);

// SIGSTOP, and returns when every thread stands still: the signal alone lets the others run on until one has taken it.
// False: the process is gone, or does not stop.
bool Freeze(pid_t pid);

// kOurs: killed when the thread that started it ends, in whatever way; SIGKILL is no exception.
enum class Life { kItsOwn, kOurs };

// The standard descriptors of a process to be started.
struct Streams {
  int input = -1;
  int output = -1;
  int errors = -1;
};

// Starts a program in a session of its own, which gets these descriptors and no other. It does not inherit the
// ETCD_* variables, which would reconfigure etcd. The program runs only after `before_exec` has succeeded in the caller.
using BeforeExec = std::function<DevResult<>(pid_t)>;
DevResult<pid_t> Spawn(const std::string& program, const std::vector<std::string>& args, const Streams& streams,
                       Life life, const BeforeExec& before_exec = {});

// Starts a program in the background: standard input from /dev/null, both outputs appended to `log`,
// nothing else inherited. `pid_file`, if given, is written before the program runs, so that a caller that is killed
// leaves no unknown process behind.
DevResult<ProcessId> StartProcess(const std::string& program, const std::vector<std::string>& args,
                                  const std::string& log, Life life = Life::kItsOwn, const std::string& pid_file = "");
// Starts it, waits for its end; the exit status, or 128 + signal. It does not outlive the caller.
DevResult<int> RunProcess(const std::string& program, const std::vector<std::string>& args, const std::string& log);

// SIGTERM to all; to those left after `grace` SIGKILL. True: none had to be killed.
bool StopProcesses(const std::vector<ProcessId>& ids, std::chrono::milliseconds grace);

// The last line of a log, for a message; "" if there is none.
std::string LastLine(const std::string& log);

// Next to this program, or in the build tree it was built in. nullopt: not there.
std::optional<std::string> FindServerProgram(const std::string& role);

}  // namespace picket::cli::dev
