#include "client/cli/cluster/host.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <memory>

#include "client/blocking/settings.h"
#include "client/cli/launch/process.h"
#include "common/base/text_input.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/process/os_user.h"

namespace picket::cli::setup {
namespace {

std::optional<Account> FindAccount(const std::string& name) {
  const passwd* const entry = getpwnam(name.c_str());
  if (entry == nullptr) return std::nullopt;
  return Account{name, entry->pw_uid, entry->pw_gid, entry->pw_dir};
}

std::string PathOfCapture(const LocalFd& file) { return fmt::format("/proc/self/fd/{}", file.get()); }
std::string CapturedText(const LocalFd& file) { return FileText(PathOfCapture(file)); }

DevResult<> SetOwner(int fd, const std::string& path, const Account& owner, mode_t mode) {
  if (fchown(fd, owner.uid, owner.gid) != 0 || fchmod(fd, mode) != 0) return FailWith(LocalError(errno, path));
  return {};
}

DevResult<> SyncParent(const std::filesystem::path& path) {
  if (const auto synced = SyncLocalDirectory(path.parent_path()); !synced) return FailWith(synced.error());
  return {};
}

DevResult<> MakeDirectories(const std::filesystem::path& path) {
  if (PathExists(path)) return {};
  PICKET_TRY(MakeDirectories(path.parent_path()));
  if (mkdir(path.c_str(), 0755) != 0) return FailWith(LocalError(errno, path.string()));
  return SyncParent(path);
}

DevResult<> PublishFile(const std::string& path, const std::string& text, const Account& owner, mode_t mode,
                        bool replace) {
  const std::filesystem::path parent = std::filesystem::path(path).parent_path();
  PICKET_TRY(MakeDirectories(parent));
  PendingFile::RemoveAbandoned(parent);
  auto file = PendingFile::Create(path);
  if (!file) return FailWith(file.error());
  PICKET_TRY(SetOwner(file->fd(), path, owner, mode));
  auto written = WriteLocalAt(file->fd(), 0, text);
  if (written) written = file->Commit(replace);
  if (!written) return FailWith(written.error());
  return SyncParent(path);
}

}  // namespace

DevResult<Host> Host::Find(const std::string& root) {
  Host host;
  std::error_code error;
  host.cli = std::filesystem::read_symlink("/proc/self/exe", error);
  host.self = host.server = host.user = {OsUser(), geteuid(), getegid(), client::Variable("HOME")};
  if (!root.empty()) {
    host.root = std::filesystem::canonical(root, error);
    if (!std::filesystem::is_directory(host.root, error)) {
      return DevFail(kExitNotFound, root, "no such directory; create it, or correct --root");
    }
    return host;
  }
  if (!PathExists("/run/systemd/system")) {
    return DevFail(kExitFailure, "", "systemd is not running; add --root DIR to start the servers without it");
  }
  if (host.self.uid != 0) return DevFail(kExitPermission, "", "only root can set up services; run this with sudo");
  const auto server = FindAccount("picket");
  if (!server) return DevFail(kExitNotFound, "", "there is no user picket; install the package picket-server");
  host.server = *server;
  host.user = FindAccount(client::Variable("SUDO_USER")).value_or(FindAccount(host.self.name).value_or(host.self));
  return host;
}

DevResult<LocalFd> Host::Lock() const {
  const std::string path = has_systemd() ? "/run/picket-cluster.lock" : root;
  LocalFd lock(open(path.c_str(), O_RDONLY | O_CLOEXEC | (has_systemd() ? O_CREAT : 0), 0600));
  if (lock && flock(lock.get(), LOCK_EX | LOCK_NB) == 0) return lock;
  if (errno != EWOULDBLOCK) return FailWith(LocalError(errno, path));
  return DevFail(kExitConflict, "", "another picket cluster command is setting up this machine; wait until it ends");
}

DevResult<std::string> RunAs(const Account& account, const std::vector<std::string>& command, const std::string& input,
                             const std::function<void(LastMessage)>& watch) {
  std::vector<std::string> args = {"--chdir=/", "--unset=PICKET_CREDENTIALS", "--unset=PICKET_MASTER",
                                   "--unset=PICKET_CONFIG", "HOME=" + account.home};
  if (account.uid != geteuid()) {
    args.insert(args.end(), {"setpriv", fmt::format("--reuid={}", account.uid), fmt::format("--regid={}", account.gid),
                             "--init-groups", "--pdeathsig=keep", "--"});
  }
  args.insert(args.end(), command.begin(), command.end());
  const LocalFd in(memfd_create("input", MFD_CLOEXEC));
  const LocalFd out(memfd_create("output", MFD_CLOEXEC));
  const auto errors = std::make_shared<const LocalFd>(memfd_create("errors", MFD_CLOEXEC));
  if (!in || !out || !*errors) return FailWith(LocalError(errno, command.front()));
  PICKET_TRY(SetOwner(in.get(), command.front(), account, 0600));
  if (const auto written = WriteLocalAt(in.get(), 0, input, false); !written) return FailWith(written.error());
  PICKET_ASSIGN(pid, dev::Spawn("/usr/bin/env", args, {in.get(), out.get(), errors->get()}, dev::Life::kOurs));
  if (watch) watch([errors] { return dev::LastLine(PathOfCapture(*errors)); });
  int status = 0;
  while (waitpid(pid, &status, 0) < 0) {
    if (errno != EINTR) return FailWith(LocalError(errno, command.front()));
  }
  if (status == 0) return CapturedText(out);
  if (WIFSIGNALED(status)) {
    return DevFail(kExitFailure, command.front(), fmt::format("was killed by signal {}", WTERMSIG(status)));
  }
  std::string cause(TrimSpace(CapturedText(*errors)));
  std::ranges::replace(cause, '\n', ' ');
  if (cause.empty()) cause = fmt::format("{} exited with code {}", command.front(), WEXITSTATUS(status));
  return DevFail(kExitFailure, "", cause);
}

bool PathExists(const std::string& path) { return StatLocal(path, /*follow_symlink=*/false).has_value(); }

std::string FileText(const std::string& path) { return ReadConfigFile(path).value_or(""); }

bool IsEmptyDirectory(const std::string& path) {
  const auto names = ListLocal(path);
  return names && std::ranges::count(*names, "lost+found") == std::ssize(*names);
}

DevResult<> EnsureDirectory(const std::string& path, const Account& owner, mode_t mode) {
  PICKET_TRY(MakeDirectories(path));
  // The servers' user may have made a link, so its target is never given away.
  const LocalFd directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!directory || !IsEmptyDirectory(path)) return {};
  return SetOwner(directory.get(), path, owner, mode);
}

DevResult<> EnsureFile(const std::string& path, const std::string& text, const Account& owner, mode_t mode) {
  return PathExists(path) ? DevResult<>() : PublishFile(path, text, owner, mode, /*replace=*/false);
}

DevResult<> ReplaceFile(const std::string& path, const std::string& text) {
  struct stat status{};
  if (stat(path.c_str(), &status) != 0) return FailWith(LocalError(errno, path));
  return PublishFile(path, text, {"", status.st_uid, status.st_gid, ""}, status.st_mode & 0666, /*replace=*/true);
}

}  // namespace picket::cli::setup
