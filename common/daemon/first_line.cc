#include "common/daemon/first_line.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "common/base/ascii.h"
#include "common/base/printable.h"
#include "common/base/utf8.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/process/spawn.h"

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
  const posix::UniqueFd no_input(open("/dev/null", O_RDONLY | O_CLOEXEC));
  int ends[2];
  if (!no_input || pipe2(ends, O_CLOEXEC) != 0) return refuse(fmt::format("cannot be run: {}", std::strerror(errno)));
  // A group of its own, so that what the shell starts ends with it. Signals that the server ignores would stay ignored
  // across exec.
  const auto child = posix::SpawnProgram(
      "/bin/sh", {"/bin/sh", "-c", command},
      {.input = no_input.get(), .output = ends[1], .flags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF});
  close(ends[1]);
  if (!child) {
    close(ends[0]);
    return refuse(fmt::format("cannot be run: {}", std::strerror(child.error())));
  }
  std::string said;
  const auto end = Clock::now() + timeout;
  bool in_time = ReadAll(ends[0], end, &said);
  close(ends[0]);
  std::string line = said.substr(0, said.find('\n'));
  if (in_time && line.size() <= kMaxFirstLineBytes) in_time = AwaitExit(*child, end);
  if (!in_time || line.size() > kMaxFirstLineBytes) kill(-*child, SIGKILL);
  const int status = posix::AwaitExitStatus(*child);
  if (!in_time) return refuse(fmt::format("did not end within {} ms", timeout.count()));
  if (line.size() > kMaxFirstLineBytes) return refuse(fmt::format("printed more than {} bytes", kMaxFirstLineBytes));
  if (WIFSIGNALED(status)) return refuse(fmt::format("was ended by signal {}", WTERMSIG(status)));
  if (WEXITSTATUS(status) != 0) return refuse(fmt::format("failed with exit code {}", WEXITSTATUS(status)));
  line = std::string(Trim(line, " \t\r"));
  if (line.empty()) return refuse("printed nothing in its first line");
  if (!IsUtf8(line)) return refuse("printed a line that is not UTF-8");
  if (!IsPrintable(line)) return refuse("printed control characters");
  return line;
}

}  // namespace picket
