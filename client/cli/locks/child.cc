#include "client/cli/locks/child.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <set>

#include "client/cli/locks/descendants.h"
#include "common/env/posix/boot_clock.h"
#include "common/env/posix/process/spawn.h"

namespace picket::cli {
namespace {

constexpr int kHeld[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};

sigset_t HeldSet() {
  sigset_t set;
  sigemptyset(&set);
  for (const int signal : kHeld) sigaddset(&set, signal);
  return set;
}

// Between fork and exec: only what is safe there.
[[noreturn]] void Become(char* const* argv, char* const* envp, pid_t parent, int report) {
  signal(SIGPIPE, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  prctl(PR_SET_PDEATHSIG, SIGTERM);
  if (getppid() != parent) _exit(128 + SIGTERM);
  execvpe(argv[0], argv, envp);
  const int why = errno;
  [[maybe_unused]] const ssize_t ignored = write(report, &why, sizeof why);
  _exit(127);
}

// Returns the descendants that this process has already.
std::vector<pid_t> AdoptOrphans() {
  signal(SIGCHLD, SIG_DFL);  // where it is ignored, children leave no exit status
  std::vector<pid_t> strangers = Descendants({});
  // Orphans of children that this process inherited could not be told from the command's.
  if (strangers.empty()) prctl(PR_SET_CHILD_SUBREAPER, 1);
  return strangers;
}

}  // namespace

HeldSignals::HeldSignals() {
  const sigset_t set = HeldSet();
  sigprocmask(SIG_BLOCK, &set, nullptr);
  fd_ = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

HeldSignals::~HeldSignals() {
  if (fd_ >= 0) close(fd_);
  const sigset_t set = HeldSet();
  sigprocmask(SIG_UNBLOCK, &set, nullptr);
}

int HeldSignals::Take(bool* from_terminal) {
  signalfd_siginfo info{};
  if (read(fd_, &info, sizeof info) != sizeof info) return 0;
  *from_terminal = info.ssi_code == SI_KERNEL;
  return static_cast<int>(info.ssi_signo);
}

std::expected<Child, int> Child::Start(const std::vector<std::string>& command,
                                       const std::vector<std::pair<std::string, std::string>>& variables) {
  std::vector<std::string> environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    bool replaced = false;
    for (const auto& [name, value] : variables) replaced |= text.starts_with(name + "=");
    if (!replaced) environment.emplace_back(text);
  }
  for (const auto& [name, value] : variables) environment.push_back(name + "=" + value);
  const std::vector<char*> argv = posix::NullTerminated(command);
  const std::vector<char*> envp = posix::NullTerminated(environment);

  int report[2];
  if (pipe2(report, O_CLOEXEC) != 0) return std::unexpected(errno);
  std::vector<pid_t> strangers = AdoptOrphans();
  const pid_t parent = getpid();
  const pid_t pid = fork();
  if (pid == 0) Become(argv.data(), envp.data(), parent, report[1]);
  const int fork_error = errno;
  close(report[1]);
  int why = 0;
  // The pipe closes when the command runs.
  const bool failed = pid > 0 && read(report[0], &why, sizeof why) == sizeof why;
  close(report[0]);
  if (pid < 0) return std::unexpected(fork_error);
  const int fd = static_cast<int>(syscall(SYS_pidfd_open, pid, 0));
  Child child(pid, fd, std::move(strangers));
  if (failed) {
    child.Reap();
    return std::unexpected(why);
  }
  return child;
}

std::expected<Child, int> Child::Fork(const std::function<int()>& run) {
  std::vector<pid_t> strangers = AdoptOrphans();
  const pid_t pid = fork();
  if (pid < 0) return std::unexpected(errno);
  if (pid == 0) _exit(run());
  return Child(pid, static_cast<int>(syscall(SYS_pidfd_open, pid, 0)), std::move(strangers));
}

Child::~Child() {
  if (fd_ >= 0) close(fd_);
}

Child::Wait Child::Await(const HeldSignals& signals, std::chrono::milliseconds at_most) const {
  pollfd waits[2] = {{fd_, POLLIN, 0}, {signals.fd(), POLLIN, 0}};
  poll(waits, 2, static_cast<int>(at_most.count()));
  // Asked for itself: where the kernel gives no descriptor of a process, only this tells.
  if (Ended()) return Wait::kEnded;
  return waits[1].revents != 0 ? Wait::kSignal : Wait::kTimeout;
}

void Child::Signal(int signal) const {
  if (pid_ > 0) kill(pid_, signal);
}

bool Child::Ended() const {
  while (pid_ > 0) {
    siginfo_t info{};
    if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == 0) return false;
    if (info.si_pid == pid_) break;
    waitpid(info.si_pid, nullptr, 0);
  }
  return true;
}

void Child::StopAll(std::chrono::milliseconds grace) const {
  constexpr int kLookMs = 20;
  const auto end = posix::BootClock::now() + grace;
  const std::vector<pid_t> all = Descendants(strangers_);
  Signal(SIGTERM);
  for (const pid_t pid : all) {
    if (pid != pid_) kill(pid, SIGTERM);
  }
  while (posix::BootClock::now() < end && !(Ended() && Descendants(strangers_).empty())) poll(nullptr, 0, kLookMs);
  Signal(SIGKILL);
  // Until a look finds no new one: each may have started another before it was killed.
  std::set<pid_t> killed;
  for (bool more = true; more;) {
    more = false;
    for (const pid_t pid : Descendants(strangers_)) more |= killed.insert(pid).second && kill(pid, SIGKILL) == 0;
  }
}

int Child::Reap() {
  int status = 0;
  while (waitpid(pid_, &status, 0) < 0 && errno == EINTR) {
  }
  pid_ = 0;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace picket::cli
