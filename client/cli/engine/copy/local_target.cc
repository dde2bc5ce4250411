#include "client/cli/engine/copy/local_target.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <tuple>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/cli/engine/copy/accounts.h"
#include "client/cli/engine/copy/file_time.h"
#include "client/cli/engine/copy/local_acl.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

constexpr time_t kCoarsestTimeSeconds = 2;  // FAT's
constexpr auto kUnchangedId = static_cast<uid_t>(-1);

client::Result<> ResultOfCall(int returned, std::string_view action) {
  if (returned == 0) return {};
  return std::unexpected(LocalError(errno, action));
}

// Acts on `fd`, or if that is negative on `path`, without following it.
class LocalTarget final : public AttributeTarget {
 public:
  LocalTarget(int fd, LocalFd owned, std::string path) : fd_(fd), owned_(std::move(owned)), path_(std::move(path)) {}

  static client::Result<std::unique_ptr<AttributeTarget>> Of(int fd, LocalFd owned, const std::string& path = {}) {
    struct stat st{};
    if ((fd < 0 ? lstat(path.c_str(), &st) : fstat(fd, &st)) != 0) {
      return std::unexpected(LocalError(errno, "reading the attributes"));
    }
    auto target = std::make_unique<LocalTarget>(fd, std::move(owned), path);
    target->initial = {st.st_mode & 07777, ClampedNanos(st.st_mtim), LocalUserName(st.st_uid),
                       LocalGroupName(st.st_gid), S_ISDIR(st.st_mode)};
    target->symlink_ = S_ISLNK(st.st_mode);
    return target;
  }

  client::Result<> SetMode(uint32_t mode) override {
    if (symlink_) return {};
    return ResultOfCall(fd_ < 0 ? fchmodat(AT_FDCWD, path_.c_str(), mode, AT_SYMLINK_NOFOLLOW) : fchmod(fd_, mode),
                        "setting the mode");
  }
  client::Result<> SetTime(int64_t mtime_ns) override {
    const timespec time = TimespecOf(mtime_ns);
    const timespec times[2] = {time, time};
    const int set = fd_ < 0 ? utimensat(AT_FDCWD, path_.c_str(), times, AT_SYMLINK_NOFOLLOW) : futimens(fd_, times);
    if (set != 0) return ResultOfCall(set, "setting the times");
    // Linux clamps a time to the file system's range without an error.
    struct stat st{};
    if ((fd_ < 0 ? lstat(path_.c_str(), &st) : fstat(fd_, &st)) == 0 &&
        std::abs(st.st_mtim.tv_sec - time.tv_sec) > kCoarsestTimeSeconds) {
      substituted_time_ns = ClampedNanos(st.st_mtim);
    }
    return {};
  }
  client::Result<> SetOwner(const std::string& owner) override {
    const auto id = LocalUserId(owner);
    return id ? ResultOfCall(Chown(*id, kUnchangedId), "setting the owner") : Unknown("user", owner);
  }
  client::Result<> SetGroup(const std::string& group) override {
    const auto id = LocalGroupId(group);
    return id ? ResultOfCall(Chown(kUnchangedId, *id), "setting the group") : Unknown("group", group);
  }

 private:
  int Chown(uid_t owner, gid_t group) const {
    return fd_ < 0 ? lchown(path_.c_str(), owner, group) : fchown(fd_, owner, group);
  }

  static client::Result<> Unknown(std::string_view what, const std::string& name) {
    // An ordinary user could not set it if it existed.
    return std::unexpected(
        client::Error{.kind = geteuid() == 0 ? client::ErrorKind::kInternal : client::ErrorKind::kPermissionDenied,
                      .code = "LOCAL",
                      .message = fmt::format("this machine has no {} '{}'", what, name)});
  }

  const int fd_;
  const LocalFd owned_;
  const std::string path_;
  bool symlink_ = false;
};

bool CopyLocalXattr(const std::string& from, int to, const char* name) {
  std::string value(XATTR_SIZE_MAX, '\0');
  const ssize_t size = lgetxattr(from.c_str(), name, value.data(), value.size());
  return size >= 0 && fsetxattr(to, name, value.data(), static_cast<size_t>(size), 0) == 0;
}

client::Result<> CopyUserXattrs(const std::string& from, int to) {
  if (llistxattr(from.c_str(), nullptr, 0) <= 0) return {};
  std::string names(XATTR_LIST_MAX, '\0');
  const ssize_t size = llistxattr(from.c_str(), names.data(), names.size());
  for (size_t at = 0; std::cmp_less(at, size); at = names.find('\0', at) + 1) {
    const char* const name = &names[at];
    // A user may replace a file without being allowed to read it.
    if (std::string_view(name).starts_with("user.") && !CopyLocalXattr(from, to, name) && errno != EACCES) {
      return std::unexpected(LocalError(errno, "keeping the extended attributes"));
    }
  }
  return {};
}

}  // namespace

client::Result<std::unique_ptr<AttributeTarget>> LocalTargetOf(int fd) { return LocalTarget::Of(fd, LocalFd()); }

client::Result<std::unique_ptr<AttributeTarget>> OpenLocalTarget(const std::string& path, bool directory) {
  const int fd =
      open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NOCTTY | O_CLOEXEC | (directory ? O_DIRECTORY : O_NONBLOCK));
  if (fd < 0) return std::unexpected(LocalError(errno, path));
  return LocalTarget::Of(fd, LocalFd(fd));
}

client::Result<std::unique_ptr<AttributeTarget>> LocalSpecialTarget(const std::string& path) {
  return LocalTarget::Of(-1, LocalFd(), path);
}

client::Result<> CheckNotSpecial(const std::string& path) {
  const auto old = StatLocal(path, /*follow_symlink=*/false);
  if (!old || old->type != LocalStatus::Type::kSpecial) return {};
  return client::PublicFailure(Code::kConflict, fmt::format("{} is {}", path, old->type_name), "move it away");
}

client::Result<PendingFile> BeginLocalCopy(const std::string& path, uint32_t new_mode, bool replace_special) {
  const auto old = StatLocal(path, /*follow_symlink=*/false);
  if (old && old->type == LocalStatus::Type::kSpecial && !replace_special) {
    PICKET_TRY(CheckNotSpecial(path));
  }
  return PendingFile::Create(path, old && old->type == LocalStatus::Type::kFile ? 0600 : new_mode);
}

client::Result<> InheritLocalAttributes(int fd, const std::string& path, bool permissions) {
  struct stat old{};
  if (lstat(path.c_str(), &old) != 0 || !S_ISREG(old.st_mode)) return {};
  if (auto copied = CopyUserXattrs(path, fd); !copied || !permissions) return copied;
  // Whoever could write the source must not get a set-ID program from that.
  uint32_t mode = old.st_mode & (kStickyBit | 0777);
  const bool has_group = fchown(fd, kUnchangedId, old.st_gid) == 0;
  if (!has_group) mode = ModeForAnyGroup(mode);
  std::ignore = fchown(fd, old.st_uid, kUnchangedId);  // only root may give a file away
  // With an ACL, the mode's group bits are its mask (acl(5)), so they are right only together with the same ACL.
  if (lgetxattr(path.c_str(), kAclAttribute, nullptr, 0) <= 0) {
    fremovexattr(fd, kAclAttribute);
  } else if (!has_group || !CopyLocalXattr(path, fd, kAclAttribute)) {
    mode &= 0700;
  }
  return ResultOfCall(fchmod(fd, mode), "setting the mode");
}

}  // namespace picket::cli
