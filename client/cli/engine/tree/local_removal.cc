#include "client/cli/engine/tree/local_removal.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <functional>
#include <memory>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "client/blocking/error_map.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

int OpenSubdirectory(int parent, const std::string& name) {
  return openat(parent, name.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

client::Result<> NotDeleted(const std::string& reason, std::string next_step) {
  return client::PublicFailure(Code::kConflict, "not deleted, because " + reason, std::move(next_step));
}

client::Result<> MountPointNotDeleted(const std::string& path) {
  return NotDeleted(path + " is a mount point", "unmount it, or leave out --delete");
}

// `path` is for messages.
client::Result<> RemoveAt(int parent, const std::string& name, const std::string& path) {
  const auto failed = [&path] { return std::unexpected(LocalError(errno, path)); };
  if (unlinkat(parent, name.c_str(), 0) == 0 || errno == ENOENT) return {};
  if (errno != EISDIR) return failed();
  // Trying this first finds a mount point, also of a bind mount, before anything in it is deleted.
  if (unlinkat(parent, name.c_str(), AT_REMOVEDIR) == 0) return {};
  if (errno == EBUSY) return MountPointNotDeleted(path);
  if (errno != ENOTEMPTY && errno != EEXIST) return failed();
  const int fd = OpenSubdirectory(parent, name);
  if (fd < 0) return failed();
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(fdopendir(fd), closedir);
  if (!directory) {
    const LocalFd closed(fd);
    return failed();
  }
  std::vector<std::string> names;
  while (const dirent* entry = readdir(directory.get())) {
    if (IsPlainName(entry->d_name)) names.emplace_back(entry->d_name);
  }
  struct stat st{};
  const bool made_writable =
      fstat(fd, &st) == 0 && (st.st_mode & S_IRWXU) != S_IRWXU && fchmod(fd, st.st_mode | S_IRWXU) == 0;
  client::Result<> removed;
  for (const std::string& below : names) {
    if (removed) removed = RemoveAt(fd, below, JoinPath(path, below));
  }
  if (removed && unlinkat(parent, name.c_str(), AT_REMOVEDIR) != 0) removed = failed();
  if (!removed && made_writable) fchmod(fd, st.st_mode);
  return removed;
}

client::Result<> RemoveLocalBelow(const std::string& root, const std::string& path) {
  const std::string relative = path.substr(JoinPath(root, "").size());
  LocalFd parent(open(root.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  for (std::string_view rest = relative; parent;) {
    const std::string name(rest.substr(0, rest.find('/')));
    if (!IsPlainName(name)) return std::unexpected(LocalError(EINVAL, path));
    if (name.size() == rest.size()) return RemoveAt(parent.get(), name, path);
    rest.remove_prefix(name.size() + 1);
    const int fd = OpenSubdirectory(parent.get(), name);
    if (fd < 0) break;
    parent = LocalFd(fd);
  }
  if (errno == ENOENT) return {};
  return std::unexpected(LocalError(errno, path));
}

}  // namespace

client::Result<> CheckNotMountPoint(const std::string& path) {
  struct statx status{};
  const bool known = statx(AT_FDCWD, path.c_str(), AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT, 0, &status) == 0;
  return known && (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0 ? MountPointNotDeleted(path)
                                                                       : client::Result<>();
}

uint64_t LocalTreeFingerprint(const std::string& path) {
  const auto status = StatLocal(path, /*follow_symlink=*/false);
  if (!status) return 0;
  const auto hash = [](const std::string& text) { return std::hash<std::string>()(text) | 1; };
  // The change time is left out, because deleting one hard link changes it for the others.
  uint64_t sum = hash(fmt::format("{} {} {}", status->identity.second, status->length, status->mtime_ns));
  if (status->type != LocalStatus::Type::kDirectory || Interrupted()) return sum;
  for (const std::string& name : ListLocal(path).value_or(std::vector<std::string>())) {
    sum = hash(fmt::format("{} {} {}", sum, LocalTreeFingerprint(JoinPath(path, name)), name));
  }
  return sum;
}

RemovalSteps LocalRemovalSteps(Context& context, const std::string& root) {
  const auto changed = std::make_shared<std::set<std::string>>();
  RemovalSteps steps;
  steps.remove = [root, changed](const std::string& path, uint64_t identity) -> client::Result<> {
    if (const uint64_t now = LocalTreeFingerprint(path); now != 0 && now != identity) {
      if (Interrupted()) return NotDeleted("of the signal", "run the command again");
      return NotDeleted("it changed during the copy", "move away what you want to keep, and run the command again");
    }
    changed->insert(ParentPath(path));
    return RemoveLocalBelow(root, path);
  };
  steps.discard = [root](const std::string& path) { return RemoveLocalBelow(root, path); };
  steps.rename = [](const std::string& from, const std::string& to) {
    return std::rename(from.c_str(), to.c_str()) == 0 ? client::Result<>() : std::unexpected(LocalError(errno, to));
  };
  steps.end = [&context, changed] {
    for (const client::Error& error : SyncLocalDirectories(*changed)) context.Fail("", error);
  };
  return steps;
}

}  // namespace picket::cli
