#include "client/cli/launch/process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "client/cli/engine/copy/local_file.h"

namespace picket::cli::dev {
namespace {

std::string FirstLine(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  std::getline(file, line);
  return line;
}

std::string BootId() { return FirstLine("/proc/sys/kernel/random/boot_id"); }

struct ProcStat {
  char state = '?';
  uint64_t start_ticks = 0;
  bool ended() const { return state == 'Z' || state == 'X'; }
  bool stopped() const { return state == 'T' || state == 't'; }
};

std::optional<ProcStat> ReadProcStat(pid_t pid) {
  const std::string line = FirstLine(fmt::format("/proc/{}/stat", pid));
  // The name in parentheses may hold anything, also blanks and parentheses.
  const size_t name_end = line.rfind(')');
  if (name_end == std::string::npos) return std::nullopt;
  std::istringstream fields(line.substr(name_end + 1));
  ProcStat stat;
  fields >> stat.state;
  constexpr int kFieldsBetween = 18;  // state is field 3, the start time field 22
  std::string skipped;
  for (int i = 0; i < kFieldsBetween; ++i) fields >> skipped;
  fields >> stat.start_ticks;
  if (!fields) return std::nullopt;
  return stat;
}

// Between fork and exec: only what is safe there.
[[noreturn]] void Become(const char* program, char* const* argv, char* const* envp, const Streams& streams, Life life,
                         pid_t parent, int report) {
  setsid();
  for (int signal = 1; signal < NSIG; ++signal) {
    if (signal != SIGKILL && signal != SIGSTOP) ::signal(signal, SIG_DFL);
  }
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  if (life == Life::kOurs) {
    // A process that stands still takes no other signal.
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(128 + SIGKILL);
  }
  // The parent sends one byte when the program may run.
  char go = 0;
  if (read(report, &go, 1) != 1) _exit(127);
  const bool ready = dup2(streams.input, STDIN_FILENO) >= 0 && dup2(streams.output, STDOUT_FILENO) >= 0 &&
                     dup2(streams.errors, STDERR_FILENO) >= 0;
  if (ready) execve(program, argv, envp);
  const int why = errno;
  [[maybe_unused]] const ssize_t ignored = write(report, &why, sizeof why);
  _exit(127);
}

DevResult<pid_t> SpawnLogged(const std::string& program, const std::vector<std::string>& args, const std::string& log,
                             Life life, const BeforeExec& before_exec = {}) {
  const LocalFd input(open("/dev/null", O_RDONLY | O_CLOEXEC));
  const LocalFd output(open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644));
  if (!input || !output) return DevFail(kExitFailure, log, fmt::format("could not be opened: {}", strerror(errno)));
  return Spawn(program, args, {input.get(), output.get(), output.get()}, life, before_exec);
}

// A handle of the process `id` names, if it still is that one.
LocalFd OpenPidFd(const ProcessId& id) {
  LocalFd fd(static_cast<int>(syscall(SYS_pidfd_open, id.pid, 0)));
  // Checked while the handle holds on to it: the number cannot have been reused in between.
  if (fd && !IsRunning(id)) return LocalFd();
  return fd;
}

// Ends of processes are events of their handles. False: the time is over.
bool AwaitEnds(const std::vector<LocalFd>& handles, std::chrono::milliseconds at_most) {
  const auto until = std::chrono::steady_clock::now() + at_most;
  for (const LocalFd& handle : handles) {
    pollfd wait{handle.get(), POLLIN, 0};
    while (true) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now());
      const int ready = poll(&wait, 1, static_cast<int>(std::max<int64_t>(left.count(), 0)));
      if (ready > 0) break;
      if (ready == 0) return false;
      if (errno != EINTR) return false;
    }
  }
  return true;
}

void Signal(const std::vector<LocalFd>& handles, int signal) {
  for (const LocalFd& handle : handles) syscall(SYS_pidfd_send_signal, handle.get(), signal, nullptr, 0);
}

}  // namespace

DevResult<pid_t> Spawn(const std::string& program, const std::vector<std::string>& args, const Streams& streams,
                       Life life, const BeforeExec& before_exec) {
  std::vector<char*> argv{const_cast<char*>(program.c_str())};
  for (const std::string& arg : args) argv.push_back(const_cast<char*>(arg.c_str()));
  argv.push_back(nullptr);
  std::vector<char*> envp;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    // etcd 3.4 needs that one variable to start on other processors than x86-64.
    const std::string_view variable = *entry;
    if (!variable.starts_with("ETCD_") || variable.starts_with("ETCD_UNSUPPORTED_ARCH=")) envp.push_back(*entry);
  }
  envp.push_back(nullptr);
  const auto failed = [&program](int error) {
    return DevFail(kExitFailure, program, fmt::format("could not be started: {}", strerror(error)));
  };
  // Every other descriptor of this program is closed by the exec. So is this one, and then it has no more to tell.
  int report[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, report) != 0) return failed(errno);
  const LocalFd from_child(report[0]);
  LocalFd to_parent(report[1]);
  // Until the exec the child would run handlers that are meant for this process.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t parent = getpid();
  const pid_t pid = fork();
  if (pid == 0) {
    close(from_child.get());
    Become(program.c_str(), argv.data(), envp.data(), streams, life, parent, to_parent.get());
  }
  const int why_not = errno;
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (pid < 0) return failed(why_not);
  to_parent = LocalFd();
  if (auto allowed = before_exec ? before_exec(pid) : DevResult<>(); !allowed) {
    kill(pid, SIGKILL);
    waitpid(pid, nullptr, 0);
    return std::unexpected(allowed.error());
  }
  send(from_child.get(), "", 1, MSG_NOSIGNAL);
  int why = 0;
  ssize_t n = 0;
  while ((n = read(from_child.get(), &why, sizeof why)) < 0 && errno == EINTR) {
  }
  if (n != sizeof why) return pid;
  waitpid(pid, nullptr, 0);
  return failed(why);
}

std::optional<ProcessId> ReadPidFile(const std::string& path) {
  std::ifstream file(path);
  const auto json = nlohmann::json::parse(file, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object() || !json.contains("pid") || !json["pid"].is_number_integer()) return std::nullopt;
  ProcessId id;
  id.pid = json["pid"].get<pid_t>();
  id.start_ticks = json.value("start_ticks", uint64_t{0});
  id.boot_id = json.value("boot_id", "");
  return id;
}

DevResult<> WritePidFile(const std::string& path, const ProcessId& id) {
  const nlohmann::ordered_json json{{"pid", id.pid}, {"start_ticks", id.start_ticks}, {"boot_id", id.boot_id}};
  std::ofstream file(path, std::ios::trunc);
  file << json.dump() << "\n";
  file.close();
  if (!file) return DevFail(kExitFailure, path, "could not be written");
  return {};
}

bool IsRunning(const ProcessId& id) {
  if (id.pid <= 1 || id.boot_id != BootId()) return false;
  const auto stat = ReadProcStat(id.pid);
  return stat && stat->start_ticks == id.start_ticks && !stat->ended();
}

bool IsPaused(const ProcessId& id) {
  const auto stat = ReadProcStat(id.pid);
  return stat && stat->stopped();
}

bool Freeze(pid_t pid) {
  if (kill(pid, SIGSTOP) != 0) return false;
  const auto runs = [](const std::filesystem::directory_entry& thread) {
    const auto stat = ReadProcStat(std::stoi(thread.path().filename()));
    return stat && !stat->stopped() && !stat->ended();
  };
  constexpr int kLooks = 10'000;  // a millisecond apart: a thread that waits for the disk stops after that
  for (int look = 0; look < kLooks; ++look, poll(nullptr, 0, 1)) {
    std::error_code gone;
    const std::filesystem::directory_iterator threads(fmt::format("/proc/{}/task", pid), gone);
    if (!gone && std::ranges::any_of(threads, runs)) continue;
    const auto stat = ReadProcStat(pid);
    return stat && !stat->ended();
  }
  return false;
}

DevResult<ProcessId> StartProcess(const std::string& program, const std::vector<std::string>& args,
                                  const std::string& log, Life life, const std::string& pid_file) {
  ProcessId id;
  const auto started = SpawnLogged(program, args, log, life, [&](pid_t pid) -> DevResult<> {
    // Our child: even if it has ended, its entry stays until we do.
    const auto stat = ReadProcStat(pid);
    if (!stat) return DevFail(kExitFailure, program, "cannot be seen in /proc");
    id = ProcessId{pid, stat->start_ticks, BootId()};
    return pid_file.empty() ? DevResult<>() : WritePidFile(pid_file, id);
  });
  if (!started) return std::unexpected(started.error());
  return id;
}

DevResult<int> RunProcess(const std::string& program, const std::vector<std::string>& args, const std::string& log) {
  const auto pid = SpawnLogged(program, args, log, Life::kOurs);
  if (!pid) return std::unexpected(pid.error());
  int status = 0;
  while (waitpid(*pid, &status, 0) < 0) {
    if (errno != EINTR) return DevFail(kExitFailure, program, strerror(errno));
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

bool StopProcesses(const std::vector<ProcessId>& ids, std::chrono::milliseconds grace) {
  std::vector<LocalFd> handles;
  for (const ProcessId& id : ids) {
    if (LocalFd handle = OpenPidFd(id)) handles.push_back(std::move(handle));
  }
  Signal(handles, SIGTERM);
  if (AwaitEnds(handles, grace)) return true;
  Signal(handles, SIGKILL);
  AwaitEnds(handles, grace);
  return false;
}

std::string LastLine(const std::string& log) {
  std::ifstream file(log);
  std::string last;
  for (std::string line; std::getline(file, line);) {
    if (!line.empty()) last = line;
  }
  return last;
}

std::optional<std::string> FindServerProgram(const std::string& role) {
  std::error_code error;
  const std::filesystem::path here = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
  const std::string name = "picket-" + role;
  const std::filesystem::path candidates[] = {
      here / name, here / "../sbin" / name,
      here / "../.." / role / name,  // the build tree
      here / ".." / role / name,     // client/gateway in it
  };
  for (const auto& candidate : candidates) {
    if (access(candidate.c_str(), X_OK) == 0) return candidate.lexically_normal().string();
  }
  return std::nullopt;
}

}  // namespace picket::cli::dev
