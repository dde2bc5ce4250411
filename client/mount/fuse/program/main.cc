// picket-mount, which `picket mount`, `picket umount` and mount(8) run.
#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <pwd.h>
#include <syslog.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "client/blocking/error_map.h"
#include "client/blocking/security/connect.h"
#include "client/blocking/settings.h"
#include "client/core/credentials/credential_keeper.h"
#include "client/mount/fuse/program/background.h"
#include "client/mount/fuse/program/fstab.h"
#include "client/mount/fuse/program/job_tag.h"
#include "client/mount/fuse/program/mount_point.h"
#include "client/mount/fuse/program/mount_process.h"
#include "common/base/number.h"
#include "common/base/printable.h"
#include "common/env/posix/net/inbound_conns.h"
#include "common/env/posix/passed_descriptor.h"
#include "common/env/posix/process/resource_limits.h"
#include "common/identity/sequencer_text.h"

namespace picket::fuse {
namespace {

// A part of picket(1)'s codes.
int ExitCodeOfError(const Error& error) {
  switch (client::Public(error).kind) {
    case client::ErrorKind::kInvalidArgument:
      return 2;
    case client::ErrorKind::kNotFound:
      return 3;
    case client::ErrorKind::kPermissionDenied:
      return 4;
    case client::ErrorKind::kFenced:
      return 5;
    case client::ErrorKind::kUnavailable:
    case client::ErrorKind::kTimeout:
      return error.code == Code::kIoError ? 1 : 6;
    case client::ErrorKind::kAlreadyExists:
    case client::ErrorKind::kNotEmpty:
    case client::ErrorKind::kConflict:
    case client::ErrorKind::kLeaseHeld:
      return 9;
    default:
      return 1;
  }
}

// `picket mount` passes its own name as argv[0].
void Say(const std::string& object, const std::string& text) {
  const std::string line = fmt::format("{}: {}{}{}", program_invocation_short_name, Abbreviated(object),
                                       object.empty() ? "" : ": ", AbbreviatedMessage(text, 4096));
  std::fputs((Printable(line) + "\n").c_str(), stderr);
}

int Report(const std::string& object, const Status& outcome) {
  if (outcome) return EXIT_SUCCESS;
  const Error& error = outcome.error();
  Say(object, error.next_step.empty() ? error.message : error.message + "; " + error.next_step);
  return ExitCodeOfError(error);
}

// The mount point of `picket volume run` may be one that its user has never seen.
std::string ObjectOf(const Settings& settings, const std::string& directory) {
  return settings.mount.volume && settings.job ? settings.mount.volume->name : directory;
}

// The process must not keep its working directory busy, but reads credentials for as long as it lives.
void LeaveWorkingDirectory(Settings* settings) {
  const auto absolute = [](const std::string& path) {
    std::error_code error;
    return path.empty() ? path : std::filesystem::absolute(path, error).string();
  };
  for (std::string* path : {&settings->config, &settings->credentials}) *path = absolute(*path);
  for (const char* name : {"PICKET_CONFIG", "PICKET_CREDENTIALS"}) {
    if (const char* value = std::getenv(name)) ::setenv(name, absolute(value).c_str(), 1);
  }
  // It is not set during the boot.
  if (const passwd* user = ::getpwuid(::getuid())) ::setenv("HOME", user->pw_dir, /*replace=*/0);
  PICKET_CHECK(::chdir("/") == 0);
}

Result<Identity> IdentityFor(const Settings& settings, const CredentialKeeper* keeper) {
  if (settings.mount.volume) return Identity::kNumbers;
  if (!settings.mount.several_users) return Identity::kMountUser;
  if (keeper == nullptr) return Identity::kUserAndGroups;
  if (keeper->credentials().facts.identity.role == Role::kHost) return Identity::kUser;
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("allow_other needs a host's certificate, but {} holds a user's", keeper->directory()))
                  .WithNextStep("name a host's with -o credentials=DIRECTORY; see: man picket-mount"));
}

[[noreturn]] void ServeUntilExit(client::LoopThread* client, Identity identity, const Settings& settings,
                                 const posix::UniqueFd& log_file, posix::UniqueFd bare_directory,
                                 Background* background) {
  std::optional<MountProcess> process;
  const auto outcome = client->Run<Status>([&](FileSystem& files) {
    posix::LogSink& log = static_cast<PosixEnv&>(files.env()).log();
    log.Reset(settings.mount.mount_point, settings.log_level);
    return process.emplace(files, identity, settings).Run([&log, &log_file, &bare_directory, background] {
      if (log_file) {
        ::dup2(log_file.get(), STDERR_FILENO);
      } else if (background != nullptr) {
        ::openlog("picket-mount", LOG_PID, LOG_DAEMON);
        log.UseSyslog();
        Silence(STDERR_FILENO);
      }
      if (background != nullptr) background->Ready();
      if (const posix::UniqueFd bare = std::exchange(bare_directory, {})) {
        posix::PassedDescriptor::Send(STDIN_FILENO, bare.get());
      }
    });
  });
  // Without destructors: calls that waited for the cluster are still suspended, and the loop runs on.
  std::_Exit(Report(ObjectOf(settings, settings.mount.mount_point), outcome));
}

// Repeats `attempt` for up to settings->wait, and takes the time off it. An event on the descriptor `caller` means that
// nobody wants the mount any more.
template <class Attempt>
auto Await(Settings* settings, int caller, const std::string& notice, int pause_ms, bool (*may_pass)(const Error&),
           Attempt attempt) {
  const auto begun = std::chrono::steady_clock::now();
  for (bool told = false;; told = true) {
    auto result = attempt();
    const Nanos waited = std::chrono::steady_clock::now() - begun;
    if (result) settings->wait = std::max(settings->wait - waited, Nanos(0));
    if (result || waited >= settings->wait || !may_pass(result.error())) return result;
    if (!told) Say(notice, result.error().message);
    if (pollfd gone{.fd = caller, .events = POLLIN}; ::poll(&gone, 1, pause_ms) == 1) return result;
  }
}

// A standby on the machine of the holder may have been given the same directory.
Result<posix::UniqueFd> AwaitMountPoint(Settings* settings) {
  constexpr int kPollMs = 200;
  const auto prepare = [settings] {
    return PrepareMountPoint(settings->mount.mount_point, settings->nonempty, settings->job_tag);
  };
  if (!settings->job) return prepare();
  const auto is_busy = [](const Error& error) { return error.detail == ErrorDetail::kMountPointBusy; };
  return Await(settings, STDIN_FILENO, "waiting: " + settings->mount.mount_point, kPollMs, is_busy, prepare);
}

auto AwaitMaster(Settings* settings, const std::optional<Background>& background) {
  constexpr int kPauseMs = 1000;
  int caller = background ? background->parent() : -1;
  if (settings->job) caller = STDIN_FILENO;
  const auto is_away = [](const Error& error) { return IsRetryable(error.code); };
  return Await(settings, caller, "waiting for the master", kPauseMs, is_away, [settings] {
    return client::StartClient({.master = settings->masters,
                                .config_file = settings->config,
                                .credentials = settings->credentials,
                                .encrypt = settings->encrypt,
                                .inherit_locks = false},
                               client::Contact::kMaster);
  });
}

// The command of a job is no child of this process, and keeps its own limit.
Status SecureDescriptors() {
  constexpr size_t kMinDescriptors = 64;  // with fewer, a mount could accept writes that it can never send
  posix::RaiseDescriptorLimit();
  const size_t limit = posix::DescriptorLimit();
  if (limit >= kMinDescriptors) return {};
  return Fail(Error(Code::kUnsupported,
                    fmt::format("the limit on open files is {}, and a mount needs {}", limit, kMinDescriptors))
                  .WithNextStep("raise the hard limit (ulimit -Hn, LimitNOFILE)"));
}

Status MountAndServe(Settings settings) {
  PICKET_TRY(SecureDescriptors());
  PICKET_TRY(CheckFuse());
  const auto privileged = [](const std::string& option) { return option == "dev" || option == "suid"; };
  if (::geteuid() != 0 && std::ranges::any_of(settings.kernel_options, privileged)) {
    return Fail(Code::kPermissionDenied, "only root may use the options dev and suid");
  }
  if (settings.is_helper && ::geteuid() == 0 && !RestoreDroppedOptions(&settings)) {
    Say("warning: " + settings.mount.mount_point,
        "mount(8) does not pass on dev and suid, which are off by default; "
        "write with_dev or nodev, and with_suid or nosuid");
  }
  PICKET_ASSIGN(bare, AwaitMountPoint(&settings));
  if (settings.job && !bare) return Fail(Code::kPermissionDenied, "cannot open the directory through /proc");
  std::optional<Background> background;
  if (!settings.foreground) {
    PICKET_ASSIGN(entered, Background::Enter());
    background = std::move(entered);
  }
  posix::UniqueFd log_file;
  if (!settings.log_file.empty()) {
    log_file = posix::UniqueFd(::open(settings.log_file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
    if (!log_file) return Fail(posix::ErrnoError(errno, "open the log", settings.log_file));
  }
  LeaveWorkingDirectory(&settings);
  PICKET_ASSIGN(client, AwaitMaster(&settings, background));
  if (settings.mount.volume) settings.mount.volume->wait = settings.wait;
  if (settings.masters.empty()) settings.source = client->options().master.ToString() + settings.source;
  PICKET_ASSIGN(identity, IdentityFor(settings, client->keeper()));
  ServeUntilExit(client.get(), identity, settings, log_file, std::move(bare), background ? &*background : nullptr);
}

Status AdoptLocks(Settings* settings) {
  std::vector<std::string>& sequencers = settings->mount.sequencers;
  if (settings->inherit_locks) {
    const std::vector<std::string> inherited = client::InheritedSequencers();
    if (inherited.empty())
      return Fail(Code::kInvalidArgument, "inherit_locks: PICKET_FENCE is empty; mount inside picket lock");
    sequencers.insert(sequencers.end(), inherited.begin(), inherited.end());
  }
  if (std::ssize(sequencers) > kMaxSequencers)
    return Fail(Code::kInvalidArgument, fmt::format("a mount takes at most {} sequencers", kMaxSequencers));
  if (!settings->job) return {};
  // A service manager signals all processes of a job at once, and the job may then save its state (I229).
  for (const int stop : {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGXFSZ}) std::signal(stop, SIG_IGN);
  ::closefrom(STDERR_FILENO + 1);
  Silence(STDOUT_FILENO);
  // On a volume, the kernel judges who may write.
  if (settings->volume.id.empty()) settings->mount.job_process = static_cast<uint32_t>(::getppid());
  if (const char* const supervisor = std::getenv("PICKET_JOB_SUPERVISOR"))
    settings->mount.job_supervisor = ParseNumber<uint32_t>(supervisor).value_or(0);
  return TagJob(settings);
}

int Main(const std::vector<std::string>& args) {
  auto settings = ParseCommandLine(args, std::string_view(program_invocation_short_name).starts_with("mount."));
  if (!settings) return Report("", Fail(settings.error()));
  using enum Settings::Action;
  if (settings->action == kHelp) std::fputs(kUsage, stdout);
  if (settings->action == kVersion) std::puts("picket-mount " PICKET_VERSION);
  if (settings->action != kMount && settings->action != kUnmount) return EXIT_SUCCESS;
  const std::string given = settings->mount.mount_point;
  const auto path = CanonicalMountPoint(given);
  if (!path) return Report(given, Fail(path.error()));
  settings->mount.mount_point = *path;
  if (const Status adopted = AdoptLocks(&*settings); !adopted) return Report(given, adopted);
  const std::string object = ObjectOf(*settings, given);
  if (settings->action == kMount) return Report(object, MountAndServe(std::move(*settings)));
  if (settings->job) return Report(given, DetachJobMount(*path, settings->job_tag));
  const auto warning = Unmount(*path);
  if (!warning) return Report(given, Fail(warning.error()));
  if (!warning->empty()) Say("warning: " + given, *warning);
  return EXIT_SUCCESS;
}

}  // namespace
}  // namespace picket::fuse

int main(int argc, char** argv) {
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(fd, F_GETFD) < 0) picket::fuse::Silence(fd);
  }
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGCHLD, SIG_DFL);
  return picket::fuse::Main(std::vector<std::string>(argv + 1, argv + argc));
}
