#include "client/cli/locks/job_mount.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <array>
#include <cstring>

#include "client/cli/launch/process.h"
#include "common/base/volume_paths.h"
#include "common/env/posix/passed_descriptor.h"
#include "common/env/posix/process/spawn.h"

namespace picket::cli {
namespace {

constexpr int kQuietStopMs = 5000;  // a longer wait for the mount's last writes is reported

// Unlike an argument, the environment is hidden from other users.
std::vector<std::string> MountEnvironment(const std::string& fence, pid_t supervisor) {
  const std::string prefix = "PICKET_FENCE=";
  std::vector<std::string> variables{prefix + fence, fmt::format("PICKET_JOB_SUPERVISOR={}", supervisor)};
  for (char* const* entry = environ; *entry != nullptr; ++entry) {
    if (!std::string_view(*entry).starts_with(prefix)) variables.emplace_back(*entry);
  }
  return variables;
}

}  // namespace

JobMount::JobMount(Context& context, std::string directory) : context_(context), directory_(std::move(directory)) {
  if (!directory_.empty()) OpenSocket();  // Spawn tries again, and reports a failure
}

int JobMount::OpenSocket() {
  std::array ends{-1, -1};
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return errno;
  socket_ = posix::UniqueFd(ends[0]);
  other_end_ = posix::UniqueFd(ends[1]);
  return 0;
}

pid_t JobMount::Spawn(std::vector<std::string> args) {
  const auto program = dev::FindServerProgram("mount");
  if (!program) {
    context_.Fail(directory_, kExitFailure,
                  "the program picket-mount is not installed beside picket; install the package picket-mount");
    return 0;
  }
  if (holder_.empty()) {
    args.insert(args.begin(), {"picket lock", "--job"});
  } else {
    args.insert(args.begin(), {"picket volume", "--holder", holder_});
  }
  args.push_back(directory_.starts_with('-') ? "./" + directory_ : directory_);
  const int error = other_end_ ? 0 : OpenSocket();
  const posix::UniqueFd input = std::exchange(other_end_, {});
  const posix::SpawnOptions options{.input = input.get(),
                                    .flags = POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK,
                                    .environment = MountEnvironment(fence_, supervisor_)};
  const auto child = error == 0 ? posix::SpawnProgram(*program, args, options) : std::unexpected(error);
  if (child) return *child;
  context_.Fail(*program, kExitFailure, fmt::format("could not be started: {}", std::strerror(child.error())));
  return 0;
}

bool JobMount::AwaitReady() {
  auto directory = posix::PassedDescriptor::Peek(socket_.get());
  if (directory) shield_ = DirectoryShield(std::move(*directory));
  return directory.has_value();
}

void JobMount::ShieldDirectory() {
  if (!wanted() || !AwaitReady()) return;
  if (const std::string failure = shield_.Raise(); !failure.empty()) {
    context_.Warn(directory_, "if the mount is removed, the job can write to this local directory: " + failure);
  }
}

bool JobMount::HasEnded() const {
  pollfd peer{.fd = socket_.get(), .events = POLLRDHUP};
  return poll(&peer, 1, 0) == 1;
}

std::optional<char> JobMount::AwaitByte() const {
  char byte = 0;
  return posix::RetryOnEintr([&] { return read(socket_.get(), &byte, 1); }) == 1 ? std::optional(byte) : std::nullopt;
}

int JobMount::Launch(std::vector<std::string> args, HeldSignals* signals) {
  const client::Options client = context_.ClientOptions();
  args.front().insert(0, client.master + ":");
  args.insert(args.end(), {"-o", "log_level=warning"});
  if (!client.config_file.empty()) args.insert(args.end(), {"--config", client.config_file});
  process_ = Spawn(std::move(args));
  if (process_ == 0) return kExitFailure;
  while (signals != nullptr) {
    std::array events{pollfd{.fd = socket_.get(), .events = POLLIN}, pollfd{.fd = signals->fd(), .events = POLLIN}};
    poll(events.data(), events.size(), -1);
    bool from_terminal = false;
    if (const int signal = signals->Take(&from_terminal); signal != 0) {
      shutdown(socket_.get(), SHUT_WR);
      posix::AwaitExitStatus(process_);
      return 128 + signal;
    }
    if (events[0].revents != 0) break;
  }
  if (AwaitReady()) return 0;
  const int status = posix::AwaitExitStatus(process_);
  return WIFEXITED(status) && WEXITSTATUS(status) != 0 ? WEXITSTATUS(status) : Stop();
}

int JobMount::Start(std::string fence) {
  if (directory_.empty()) return 0;
  fence_ = std::move(fence);
  return Launch({"/"}, nullptr);
}

int JobMount::StartVolume(const std::string& name, std::string holder, const std::string& options,
                          HeldSignals& signals) {
  holder_ = std::move(holder);
  return Launch({VolumeDataPath(name), "-o", options}, &signals);
}

int JobMount::Stop(bool ended_early) {
  if (!socket_) return 0;
  shield_.Lower();  // the supervisor may have been killed
  const bool was_ready = AwaitByte().has_value();
  shutdown(socket_.get(), SHUT_WR);
  if (pollfd answer{.fd = socket_.get(), .events = POLLIN}; was_ready && poll(&answer, 1, kQuietStopMs) == 0) {
    context_.Warn(directory_,
                  "the command has ended, and the mount still waits for the cluster to store its writes; "
                  "see: picket cluster status");
  }
  const std::optional<char> outcome = was_ready ? AwaitByte() : std::nullopt;
  if (outcome == 'F') {
    posix::AwaitExitStatus(process_);
    context_.Fail(
        directory_, kExitFenced,
        "the volume was lost, and with it what the command had neither closed nor synced; run the command again");
    return kExitFenced;
  }
  if (outcome && !ended_early) return 0;
  // A process that was killed has left its mount behind.
  died_ = true;
  if (const pid_t child = Spawn({"--unmount"})) posix::AwaitExitStatus(child);
  context_.Fail(directory_, kExitFailure,
                ended_early ? "the mount has ended before the job, which was therefore stopped; run the job again"
                            : "the mount has failed, or could not store all that the job wrote; run the job again");
  return kExitFailure;
}

}  // namespace picket::cli
