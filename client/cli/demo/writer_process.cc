#include "client/cli/demo/writer_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "client/cli/demo/stage.h"
#include "client/cli/launch/process.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli::demo {
namespace {

Error SystemError(std::string_view what, int error) { return NotAsTold(fmt::format("{}: {}", what, strerror(error))); }

struct Pipe {
  LocalFd read_end;
  LocalFd write_end;
};
Result<Pipe> MakePipe() {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return Fail(SystemError("a pipe", errno));
  return Pipe{LocalFd(ends[0]), LocalFd(ends[1])};
}

}  // namespace

Result<std::unique_ptr<WriterProcess>> WriterProcess::Start(const std::string& client_config, const std::string& path) {
  auto input = MakePipe();
  if (!input) return Fail(input.error());
  auto errors = MakePipe();
  if (!errors) return Fail(errors.error());
  const LocalFd output(open("/dev/null", O_WRONLY | O_CLOEXEC));
  if (!output) return Fail(SystemError("/dev/null", errno));
  // In a session of its own: a Ctrl-C is for the demonstration, which ends it.
  const auto pid = dev::Spawn("/proc/self/exe", {"--config", client_config, "appendToFile", "-", path},
                              {input->read_end.get(), output.get(), errors->write_end.get()}, dev::Life::kOurs);
  if (!pid) return Fail(Of(pid.error()));
  std::unique_ptr<WriterProcess> writer(new WriterProcess);
  writer->pid_ = *pid;
  writer->input_ = std::move(input->write_end);
  writer->errors_ = std::move(errors->read_end);
  return writer;
}

WriterProcess::~WriterProcess() {
  if (pid_ == 0) return;
  kill(pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
}

Status WriterProcess::Feed(std::string_view bytes) {
  // Less than a pipe holds: never waits for a writer that stands still.
  if (write(input_.get(), bytes.data(), bytes.size()) != static_cast<ssize_t>(bytes.size())) {
    return Fail(SystemError("the writer's pipe", errno));
  }
  return {};
}

Status WriterProcess::Pause() {
  if (!dev::Freeze(pid_)) return Fail(NotAsTold("the writer does not run"));
  return {};
}

void WriterProcess::Resume() { kill(pid_, SIGCONT); }

Result<WriterProcess::Ended> WriterProcess::Finish() {
  input_ = LocalFd();
  Ended ended;
  while (true) {
    if (WaitReadable(errors_.get(), kConditionTimeout) != Wait::kReadable) {
      return Fail(NotAsTold(Interrupted() ? "interrupted" : "the writer does not end"));
    }
    char bytes[4096];
    const ssize_t n = read(errors_.get(), bytes, sizeof bytes);
    if (n <= 0) break;
    ended.errors.append(bytes, static_cast<size_t>(n));
  }
  int status = 0;
  PICKET_TRY(Until("the writer ends", [&] { return waitpid(pid_, &status, WNOHANG) == pid_; }));
  pid_ = 0;
  ended.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  while (ended.errors.ends_with('\n')) ended.errors.pop_back();
  return ended;
}

}  // namespace picket::cli::demo
