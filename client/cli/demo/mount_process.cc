#include "client/cli/demo/mount_process.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "client/cli/launch/process.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli::demo {
namespace {

constexpr char kFusermount[] = "/bin/fusermount3";

bool AppendAndSync(int file, std::string_view bytes) {
  return write(file, bytes.data(), bytes.size()) == static_cast<ssize_t>(bytes.size()) && fsync(file) == 0;
}

// Runs after a fork, and so makes only system calls.
[[noreturn]] void RunMountUser(int channel, const char* path, std::string_view first, std::string_view second) {
  const auto report = [channel](bool done) {
    const int error = done ? 0 : errno;
    if (write(channel, &error, sizeof error) < 0) _exit(1);
  };
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  setsid();  // a Ctrl-C is for the demonstration
  const int file = open(path, O_WRONLY | O_CREAT | O_APPEND, 0644);
  report(file >= 0 && flock(file, LOCK_EX) == 0 && AppendAndSync(file, first));
  if (char go = 0; read(channel, &go, 1) == 1) report(AppendAndSync(file, second) && close(file) == 0);
  _exit(0);
}

}  // namespace

std::string WhyNoMounts() {
  if (!dev::FindServerProgram("mount")) return "picket-mount is not installed";
  if (!LocalFd(open("/dev/fuse", O_RDWR | O_CLOEXEC))) return fmt::format("/dev/fuse: {}", strerror(errno));
  return geteuid() == 0 || access(kFusermount, X_OK) == 0 ? "" : "fusermount3 is not installed";
}

Result<std::unique_ptr<MountProcess>> MountProcess::Start(Stage& stage, const std::string& name) {
  const std::string directory = stage.directory() + "/" + name;
  if (mkdir(directory.c_str(), 0700) != 0) return Fail(NotAsTold(fmt::format("{}: {}", directory, strerror(errno))));
  std::unique_ptr<MountProcess> mount(new MountProcess);
  mount->directory_ = directory;
  mount->log_ = stage.log(name);
  const auto started =
      dev::StartProcess("/proc/self/exe", {"--config", stage.client_config(), "mount", directory, "--foreground"},
                        mount->log_, dev::Life::kOurs);
  if (!started) return Fail(Of(started.error()));
  mount->mount_ = started->pid;
  struct stat above{};
  stat(stage.directory().c_str(), &above);
  bool mounted = false;
  PICKET_TRY(Until(name + " is mounted", [&] {
    struct statx root{};  // without a call to the mount
    mounted = statx(AT_FDCWD, directory.c_str(), AT_STATX_DONT_SYNC, 0, &root) == 0 &&
              makedev(root.stx_dev_major, root.stx_dev_minor) != above.st_dev;
    return mounted || !dev::IsRunning(*started);
  }));
  if (!mounted) return Fail(NotAsTold(fmt::format("{} failed: {}", name, dev::LastLine(mount->log_))));
  return mount;
}

MountProcess::~MountProcess() {
  for (const pid_t pid : {mount_, program_}) {  // the mount first, because the program may wait for it
    if (pid == 0) continue;
    kill(pid, SIGKILL);
    waitpid(pid, nullptr, 0);
  }
  if (umount2(directory_.c_str(), MNT_DETACH) != 0 && errno == EPERM) {
    std::ignore = dev::RunProcess(kFusermount, {"-u", "-z", directory_}, log_);
  }
  rmdir(directory_.c_str());
}

Status MountProcess::Pause() const {
  if (!dev::Freeze(mount_)) return Fail(NotAsTold("the mount does not run"));
  return {};
}

void MountProcess::Resume() const { kill(mount_, SIGCONT); }

Result<int> MountProcess::LockAndWrite(std::string_view path, std::string_view first, std::string_view second) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    return Fail(NotAsTold(fmt::format("socketpair: {}", strerror(errno))));
  }
  channel_ = LocalFd(ends[0]);
  const LocalFd theirs(ends[1]);
  const std::string file = directory_ + std::string(path);
  const pid_t pid = fork();
  if (pid < 0) return Fail(NotAsTold(fmt::format("fork: {}", strerror(errno))));
  if (pid == 0) RunMountUser(theirs.get(), file.c_str(), first, second);
  program_ = pid;
  return AwaitProgram();
}

Result<int> MountProcess::WriteAndClose() {
  if (send(channel_.get(), "", 1, MSG_NOSIGNAL) != 1) return Fail(NotAsTold("the program on the mount has ended"));
  return AwaitProgram();
}

Result<int> MountProcess::AwaitProgram() {
  int error = 0;
  if (WaitReadable(channel_.get(), kConditionTimeout) != Wait::kReadable ||
      read(channel_.get(), &error, sizeof error) != sizeof error) {
    return Fail(NotAsTold(Interrupted() ? "interrupted" : "the program on the mount does not respond"));
  }
  return error;
}

}  // namespace picket::cli::demo
