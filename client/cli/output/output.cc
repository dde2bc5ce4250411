#include "client/cli/output/output.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "client/cli/output/exit_code.h"
#include "client/cli/output/text.h"

namespace picket::cli {
namespace {

constexpr size_t kBufferBytes = 64 << 10;

[[noreturn]] void EndAfterFailedWrite(int error) {
  if (error == EPIPE) {
    signal(SIGPIPE, SIG_DFL);
    raise(SIGPIPE);
  }
  const std::string line = fmt::format("picket: standard output: {}\n", strerror(error));
  [[maybe_unused]] const ssize_t ignored = write(STDERR_FILENO, line.data(), line.size());
  _exit(kExitFailure);
}

void WriteAll(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t n = write(STDOUT_FILENO, bytes.data(), bytes.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) {  // another process has made the pipe non-blocking
      pollfd writable{STDOUT_FILENO, POLLOUT, 0};
      poll(&writable, 1, -1);
      continue;
    }
    if (n < 0) EndAfterFailedWrite(errno);
    bytes.remove_prefix(static_cast<size_t>(n));
  }
}

}  // namespace

Output::Output() : is_terminal_(isatty(STDOUT_FILENO) != 0) {}

void Output::Write(std::string_view text) {
  if (is_terminal_) return WriteBytes(EscapedLines(text));
  WriteBytes(text);
}

void Output::WriteBytes(std::string_view bytes) {
  if (buffer_.size() + bytes.size() <= kBufferBytes) {
    buffer_ += bytes;
    return;
  }
  Flush();
  if (bytes.size() >= kBufferBytes) {
    WriteAll(bytes);
  } else {
    buffer_ = bytes;
  }
}

void Output::Flush() {
  std::string bytes;
  bytes.swap(buffer_);
  WriteAll(bytes);
}

void Output::MakePrivate() {
  struct stat file = {};
  // It fails for another user's file, whose owner has chosen its mode.
  if (fstat(STDOUT_FILENO, &file) == 0 && S_ISREG(file.st_mode)) (void)fchmod(STDOUT_FILENO, file.st_mode & S_IRWXU);
}

void Output::PrintJson(const Json& document) { WriteJson(document, is_terminal_ ? 2 : -1); }

void Output::PrintJsonLine(const Json& document) { WriteJson(document, -1); }

void Output::WriteJson(const Json& document, int indent) {
  const std::string json = document.dump(indent, ' ', false, Json::error_handler_t::replace) + "\n";
  if (is_terminal_) return WriteBytes(EscapedJson(json));
  WriteBytes(json);
}

std::string Output::Name(std::string_view name) const { return is_terminal_ ? Escaped(name) : std::string(name); }

void ReserveStandardStreams() {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    // open returns the lowest free number, which is this one.
    if (fcntl(fd, F_GETFD) < 0) open("/dev/null", (fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) | O_CLOEXEC);
  }
}

void EndIfReaderHasGone() {
  pollfd output{STDOUT_FILENO, 0, 0};
  if (poll(&output, 1, 0) <= 0 || (output.revents & (POLLERR | POLLHUP)) == 0) return;
  signal(SIGPIPE, SIG_DFL);
  raise(SIGPIPE);
}

void CloseStandardOutput() {
  if (close(STDOUT_FILENO) != 0 && errno != EBADF && errno != EINTR) EndAfterFailedWrite(errno);
}

}  // namespace picket::cli
