#include "common/env/posix/net/socket_dir.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <deque>
#include <filesystem>
#include <optional>

#include "common/base/mutation.h"
#include "common/env/posix/fd.h"

namespace picket::posix {
namespace {

constexpr int kMaxSymlinks = 40;  // as in path_resolution(7)

// Nothing if `value` is empty.
std::optional<std::vector<std::string>> ChosenSocketDirs(const char* value) {
  if (value == nullptr || *value == '\0') return std::nullopt;
  std::error_code failed;
  const std::string dir = std::filesystem::absolute(value, failed);
  if (failed || std::string_view(value) == kNoSocketDir) return std::vector<std::string>();
  return std::vector{dir};
}

// With an access control list, the group's bits are the mask of its entries.
bool OthersCanWrite(const struct stat& entry) { return (entry.st_mode & (S_IWGRP | S_IWOTH)) != 0; }

std::unexpected<Error> Untrusted(const std::string& path, std::string_view why) {
  return Fail(Code::kPermissionDenied, path + " " + std::string(why));
}

}  // namespace

std::string UserSocketDir() { return "/tmp/picket-" + std::to_string(::geteuid()); }

std::vector<std::string> ClientSocketDirs() {
  return ChosenSocketDirs(::secure_getenv(kSocketDirVariable))
      .value_or(std::vector<std::string>{kSystemSocketDir, UserSocketDir()});
}

std::vector<std::string> ServerSocketDirs(const std::string& setting) {
  return ChosenSocketDirs(setting.empty() ? ::secure_getenv(kSocketDirVariable) : setting.c_str())
      .value_or(std::vector<std::string>{kSystemSocketDir});
}

// Resolves the path by hand, because every directory and symbolic link on the way counts.
Status CheckSocketDir(const std::string& dir, uid_t user) {
  struct stat target{};
  if (::stat(dir.c_str(), &target) != 0) return Fail(ErrnoError(errno, "use", dir));
  if (!S_ISDIR(target.st_mode)) return Fail(ErrnoError(ENOTDIR, "use", dir));
  if (PICKET_MUTANT(local_socket_dir_trusted)) return {};
  const std::filesystem::path whole(dir);
  std::deque<std::filesystem::path> names(whole.begin(), whole.end());
  std::filesystem::path at;  // has no symbolic link
  struct stat holder{};      // of `at`
  for (int links = 0; !names.empty();) {
    const std::filesystem::path name = std::move(names.front());
    names.pop_front();
    const std::filesystem::path next = (at / name).lexically_normal();
    struct stat entry{};
    if (::lstat(next.c_str(), &entry) != 0) return Fail(ErrnoError(errno, "use", next.native()));
    const bool ours = entry.st_uid == 0 || entry.st_uid == user;
    if (!ours && (OthersCanWrite(holder) || entry.st_uid != target.st_uid)) {
      return Untrusted(next, "belongs to another user");
    }
    if (S_ISLNK(entry.st_mode)) {
      std::error_code failed;
      const std::filesystem::path text = std::filesystem::read_symlink(next, failed);
      if (failed || ++links > kMaxSymlinks) return Fail(ErrnoError(failed ? failed.value() : ELOOP, "use", dir));
      names.insert(names.begin(), text.begin(), text.end());
      continue;
    }
    if (OthersCanWrite(entry) && (entry.st_mode & S_ISVTX) == 0) return Untrusted(next, "is writable by other users");
    at = next;
    holder = entry;
  }
  if (OthersCanWrite(holder)) return Untrusted(at, "is writable by other users");
  return {};
}

}  // namespace picket::posix
