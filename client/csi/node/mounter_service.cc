#include "client/csi/node/mounter_service.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include <array>
#include <csignal>
#include <thread>

#include "client/csi/base/log.h"
#include "client/csi/base/mount_table.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/process/spawn.h"
#include "common/env/task.h"

namespace picket::csi {
namespace {

constexpr int kMountPollMs = 10;
constexpr Nanos kCancellationPoll = 200ms;
constexpr size_t kMaxLogLineBytes = 8192;
constexpr int kExitCannotRun = 127;

// By the exit codes of picket-mount(8).
grpc::StatusCode CodeOfExit(int status) {
  switch (WIFEXITED(status) ? WEXITSTATUS(status) : 0) {
    case 2:
      return grpc::INVALID_ARGUMENT;
    case 4:
    case 5:
    case 9:
      return grpc::FAILED_PRECONDITION;
    case 6:
      return grpc::UNAVAILABLE;
    default:
      return grpc::INTERNAL;
  }
}

std::string DescribeExit(int status, const std::string& last_line) {
  if (WIFSIGNALED(status)) return fmt::format("picket-mount was ended by signal {}", WTERMSIG(status));
  return last_line.empty() ? fmt::format("picket-mount has exited with {}", WEXITSTATUS(status)) : last_line;
}

// The child is killed when the calling thread ends, so a later mounter never meets a mount whose end it cannot await.
pid_t Spawn(const std::vector<std::string>& words, int log) {
  const std::vector<char*> argv = posix::NullTerminated(words);
  sigset_t none;
  sigemptyset(&none);
  const pid_t parent = ::getpid();
  const pid_t child = ::_Fork();  // without gRPC's handlers
  if (child != 0) return child;
  if (::prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && ::getppid() == parent && ::dup2(log, STDERR_FILENO) >= 0) {
    ::closefrom(STDERR_FILENO + 1);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::execv(argv[0], argv.data());
  }
  ::_exit(kExitCannotRun);
}

// Until the end of the input, and returns the last line. Meanwhile it polls `notice` until that has returned true.
std::string CopyLog(int input, const std::function<bool()>& notice) {
  std::string last;
  std::string line;
  std::array<char, 4096> buffer{};
  for (bool noticed = false;;) {
    noticed = noticed || notice();
    if (pollfd log{.fd = input, .events = POLLIN}; ::poll(&log, 1, noticed ? -1 : kMountPollMs) <= 0) continue;
    const ssize_t size = ::read(input, buffer.data(), buffer.size());
    if (size <= 0) return last;
    for (const char c : std::string_view(buffer.data(), size)) {
      if (c == '\n') {
        last = std::exchange(line, "");
        Log("{}", last);
      } else if (line.size() < kMaxLogLineBytes) {
        line += c;
      }
    }
  }
}

}  // namespace

grpc::Status MounterService::Mount(grpc::ServerContext* context, const mounter::MountRequest* request, mounter::Done*) {
  return Calls::Query(__func__, request->directory(), [&] { return AwaitMount(*context, *request); });
}

grpc::Status MounterService::Unmount(grpc::ServerContext* context, const mounter::UnmountRequest* request,
                                     mounter::Done*) {
  return Calls::Query(__func__, request->directory(), [&] {
    Lock lock(mutex_);
    return End(*context, request->directory(), lock);
  });
}

grpc::Status MounterService::GetCapability(grpc::ServerContext*, const mounter::CapabilityRequest* request,
                                           mounter::CapabilityResponse* response) {
  const Lock lock(mutex_);
  const auto found = running_.find(request->directory());
  if (found != running_.end()) response->set_capability(found->second->capability);
  return grpc::Status::OK;
}

void MounterService::Stop() {
  Lock lock(mutex_);
  stopping_ = true;
  changed_.wait(lock, [this] {
    for (const auto& [directory, process] : running_) AskToStop(process.get());
    return running_.empty();
  });
}

Outcome<> MounterService::AwaitMount(grpc::ServerContext& context, const mounter::MountRequest& request) {
  Lock lock(mutex_);
  PICKET_ASSIGN(process, Start(request, lock));
  for (Process& own = *process; !context.IsCancelled(); changed_.wait_for(lock, kCancellationPoll)) {
    if (own.status) return Refuse(CodeOfExit(*own.status), DescribeExit(*own.status, own.last_line));
    if (own.stopping || !own.has_mounted) continue;
    PICKET_ASSIGN(mount, MountAt(request.directory()));
    if (mount) return {};
    AskToStop(&own);
    return Refuse(grpc::UNAVAILABLE, request.directory() + " was unmounted by somebody else, and its mount is ending");
  }
  return Refuse(grpc::UNAVAILABLE, "picket-mount still waits for the volume");
}

Outcome<std::shared_ptr<MounterService::Process>> MounterService::Start(const mounter::MountRequest& request,
                                                                        Lock& lock) {
  const std::string& directory = request.directory();
  if (const auto earlier = running_.find(directory); earlier != running_.end()) {
    if (!earlier->second->stopping) return earlier->second;
    return Refuse(grpc::UNAVAILABLE, "the last mount of " + directory + " is still storing its writes");
  }
  if (stopping_) return Refuse(grpc::UNAVAILABLE, "the mounter is stopping");
  if (running_.size() >= kMaxMounts) {
    return Refuse(grpc::RESOURCE_EXHAUSTED, fmt::format("this node has {} mounts, which is the limit", kMaxMounts));
  }
  PICKET_TRY(DetachMounts(directory));  // a dead one would be taken for the new one
  auto process = std::make_shared<Process>();
  process->capability = request.capability();
  std::vector<std::string> words{
      program_,         "--foreground", "-o", fmt::format("{}", fmt::join(request.options(), ",")),
      request.source(), directory};
  std::thread(&MounterService::Supervise, this, directory, std::move(words), process).detach();
  running_[directory] = process;  // only now, because starting a thread can fail
  changed_.wait(lock, [&process] { return process->pid != 0 || process->status; });
  return process;
}

void MounterService::Supervise(const std::string& directory, const std::vector<std::string>& words,
                               const std::shared_ptr<Process>& process) {
  std::array<int, 2> ends{-1, -1};
  const bool piped = ::pipe2(ends.data(), O_CLOEXEC) == 0;
  const pid_t pid = piped ? Spawn(words, ends[1]) : -1;
  std::string last_line = pid < 0 ? posix::ErrnoError(errno, "start", program_).message : "";
  const posix::UniqueFd log(ends[0]);
  if (piped) ::close(ends[1]);
  if (pid > 0) {
    Lock started(mutex_);
    process->pid = pid;
    started.unlock();
    changed_.notify_all();
    last_line = CopyLog(log.get(), [&] {
      if (!MountAt(directory).value_or(std::nullopt)) return false;
      const Lock lock(mutex_);
      process->has_mounted = true;
      changed_.notify_all();
      return true;
    });
    // It is reaped under the lock, so that nobody signals a PID that has been given to another process.
    siginfo_t ended = {};
    posix::RetryOnEintr([&] { return ::waitid(P_PID, pid, &ended, WEXITED | WNOWAIT); });
  }
  const Lock lock(mutex_);
  int status = W_EXITCODE(kExitCannotRun, 0);
  if (pid > 0) ::waitpid(pid, &status, 0);
  if (WIFSIGNALED(status)) Log("{}: {}", directory, DescribeExit(status, last_line));
  process->status = status;
  process->last_line = std::move(last_line);
  running_.erase(directory);
  changed_.notify_all();
}

Outcome<> MounterService::End(grpc::ServerContext& context, const std::string& directory, Lock& lock) {
  const auto found = running_.find(directory);
  const std::shared_ptr<Process> process = found != running_.end() ? found->second : nullptr;
  if (process) {
    AskToStop(process.get());
    while (!process->status && !context.IsCancelled()) changed_.wait_for(lock, kCancellationPoll);
    if (!process->status) return Refuse(grpc::UNAVAILABLE, "picket-mount is still storing its writes");
  }
  if (running_.contains(directory)) return Refuse(grpc::ABORTED, directory + " has been mounted again");
  PICKET_TRY(DetachMounts(directory));
  if (!process || !process->has_mounted || *process->status == 0) return {};
  return Refuse(grpc::DATA_LOSS,
                "writes that were not synced may be lost: " + DescribeExit(*process->status, process->last_line));
}

// picket-mount then stores its writes, and unmounts.
void MounterService::AskToStop(Process* process) {
  if (process->pid == 0 || process->status || std::exchange(process->stopping, true)) return;
  ::kill(process->pid, SIGTERM);
  ::kill(process->pid, SIGCONT);
}

}  // namespace picket::csi
