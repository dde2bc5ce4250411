#include "common/daemon/first_line.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/printable.h"
#include "common/base/utf8.h"

namespace picket {
namespace {

using Clock = std::chrono::steady_clock;

// Reads to the end, or until the first line is too long. Later lines are dropped. False: the time was over first.
bool ReadAll(int fd, Clock::time_point end, std::string* out) {
  char buffer[512];
  while (std::min(out->find('\n'), out->size()) <= kMaxFirstLineBytes) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(end - Clock::now()).count();
    if (left <= 0) return false;
    pollfd waiting{fd, POLLIN, 0};
    const int ready = poll(&waiting, 1, static_cast<int>(left));
    if (ready < 0 && errno == EINTR) continue;
    if (ready <= 0) return false;
    const ssize_t got = read(fd, buffer, sizeof buffer);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return true;
    if (!out->contains('\n')) out->append(buffer, static_cast<size_t>(got));
  }
  return true;
}

// A program may close its output and go on running. False: the time was over first.
bool AwaitExit(pid_t pid, Clock::time_point end) {
  do {
    siginfo_t info{};
    if (waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid != 0) return true;
    poll(nullptr, 0, 5);
  } while (Clock::now() < end);
  return false;
}

}  // namespace

Result<std::string> FirstLineOf(const std::string& command, std::chrono::milliseconds timeout) {
  const auto refuse = [&](const std::string& why) {
    return Fail(Code::kInvalidArgument, fmt::format("the program \"{}\" {}", command, why));
  };
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return refuse(fmt::format("cannot be run: {}", std::strerror(errno)));
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  // A group of its own, so that what the shell starts ends with it.
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  // Signals that the server ignores would stay ignored across exec.
  sigset_t ignored;
  sigemptyset(&ignored);
  for (const int number : {SIGPIPE, SIGHUP, SIGXFSZ}) sigaddset(&ignored, number);
  posix_spawnattr_setsigdefault(&attributes, &ignored);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF);
  std::string shell = "/bin/sh", flag = "-c", text = command;
  char* argv[] = {shell.data(), flag.data(), text.data(), nullptr};
  pid_t pid = 0;
  const int spawned = posix_spawn(&pid, shell.c_str(), &actions, &attributes, argv, environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  close(ends[1]);
  if (spawned != 0) {
    close(ends[0]);
    return refuse(fmt::format("cannot be run: {}", std::strerror(spawned)));
  }
  std::string said;
  const auto end = Clock::now() + timeout;
  bool in_time = ReadAll(ends[0], end, &said);
  close(ends[0]);
  std::string line = said.substr(0, said.find('\n'));
  if (in_time && line.size() <= kMaxFirstLineBytes) in_time = AwaitExit(pid, end);
  if (!in_time || line.size() > kMaxFirstLineBytes) kill(-pid, SIGKILL);
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  if (!in_time) return refuse(fmt::format("did not end within {} ms", timeout.count()));
  if (line.size() > kMaxFirstLineBytes) return refuse(fmt::format("printed more than {} bytes", kMaxFirstLineBytes));
  if (WIFSIGNALED(status)) return refuse(fmt::format("was ended by signal {}", WTERMSIG(status)));
  if (WEXITSTATUS(status) != 0) return refuse(fmt::format("failed with exit code {}", WEXITSTATUS(status)));
  constexpr const char* kSpaces = " \t\r";
  line.erase(0, line.find_first_not_of(kSpaces));
  line.erase(line.find_last_not_of(kSpaces) + 1);
  if (line.empty()) return refuse("printed nothing in its first line");
  if (!IsUtf8(line)) return refuse("printed a line that is not UTF-8");
  if (!IsPrintable(line)) return refuse("printed control characters");
  return line;
}

}  // namespace picket
