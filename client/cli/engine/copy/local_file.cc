#include "client/cli/engine/copy/local_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <map>
#include <memory>
#include <random>

#include "client/cli/engine/copy/file_time.h"
#include "client/cli/output/file_kind.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::cli {
namespace {

using client::Error;
using client::ErrorKind;
using client::Result;

constexpr std::string_view kHiddenPrefix = ".picket-get-";

std::unexpected<Error> Failed(int error_number, std::string_view subject) {
  return std::unexpected(LocalError(error_number, subject));
}

constexpr size_t kRandomDigits = 16;

std::string HiddenName(std::string_view random) {
  return fmt::format("{}{}{:08x}", kHiddenPrefix, random, Crc32c(random));
}

bool IsHiddenName(std::string_view name) {
  if (!name.starts_with(kHiddenPrefix)) return false;
  return name == HiddenName(name.substr(kHiddenPrefix.size(), kRandomDigits)) || PICKET_MUTANT(copy_own_temporary);
}

client::SpecialKind SpecialKindOf(mode_t mode) {
  using enum client::SpecialKind;
  switch (mode & S_IFMT) {
    case S_IFREG:
    case S_IFDIR:
      return kNone;
    case S_IFLNK:
      return kSymlink;
    case S_IFIFO:
      return kFifo;
    case S_IFSOCK:
      return kSocket;
    case S_IFCHR:
      return kCharacterDevice;
    case S_IFBLK:
      return kBlockDevice;
    default:
      return kUnknown;
  }
}

// Syncs each file system once, for all the files on it.
class SharedSync {
 public:
  // A few files are synced one by one, because syncfs also waits for what other programs have written.
  explicit SharedSync(size_t files) : worthwhile_(files >= 16) {}

  // Whether what was written to `fd` before the first call is durable. If not, it needs an fsync.
  bool Covers(int fd) {
    struct stat st{};
    if (!worthwhile_ || fstat(fd, &st) != 0) return false;
    const auto [synced, first] = synced_.try_emplace(st.st_dev);
    if (first) synced->second = HasReliableSyncfs(fd) && syncfs(fd) == 0;
    return synced->second;
  }

 private:
  // FUSE, for one, does not pass it on.
  static bool HasReliableSyncfs(int fd) {
    static constexpr uint32_t kTypes[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC, OVERLAYFS_SUPER_MAGIC};
    struct statfs fs{};
    return fstatfs(fd, &fs) == 0 && std::ranges::count(kTypes, static_cast<uint32_t>(fs.f_type)) > 0;
  }

  const bool worthwhile_;
  std::map<dev_t, bool> synced_;
};

}  // namespace

Error LocalError(int error_number, std::string_view subject) {
  Error error;
  error.kind = ErrorKind::kInternal;
  error.code = "LOCAL";
  error.message = fmt::format("{}: {}", subject, strerror(error_number));
  switch (error_number) {
    case ENOENT:
      error.kind = ErrorKind::kNotFound;
      break;
    case ENOTDIR:
      error.kind = ErrorKind::kNotDirectory;
      break;
    case EISDIR:
      error.kind = ErrorKind::kIsDirectory;
      break;
    case EEXIST:
      error.kind = ErrorKind::kAlreadyExists;
      error.next_step = "-f replaces it";
      break;
    case EACCES:
    case EPERM:
    case EROFS:
      error.kind = ErrorKind::kPermissionDenied;
      break;
    case ENAMETOOLONG:
      error.kind = ErrorKind::kInvalidArgument;
      break;
    case ENOSPC:
    case EDQUOT:
      error.kind = ErrorKind::kNoSpace;
      error.next_step = "free some space and run it again";
      break;
    default:
      break;
  }
  return error;
}

LocalFd::~LocalFd() {
  if (fd_ >= 0) close(fd_);
}

int LocalFd::Close() {
  // Linux releases the descriptor also when close fails.
  return close(std::exchange(fd_, -1)) == 0 || errno == EINTR ? 0 : errno;
}

Result<LocalStatus> StatLocal(const std::string& path, bool follow_symlink) {
  struct stat st{};
  const int result = follow_symlink ? stat(path.c_str(), &st) : lstat(path.c_str(), &st);
  if (result != 0) return Failed(errno, path);
  LocalStatus status;
  using enum LocalStatus::Type;
  status.special.kind = SpecialKindOf(st.st_mode);
  status.type = S_ISREG(st.st_mode)   ? kFile
                : S_ISDIR(st.st_mode) ? kDirectory
                : S_ISLNK(st.st_mode) ? kSymlink
                                      : kSpecial;
  if (status.type == kSpecial) status.type_name = NamesOf(status.special.kind).phrase;
  if (IsDevice(status.special)) {
    status.special.device_major = major(st.st_rdev);
    status.special.device_minor = minor(st.st_rdev);
  }
  if (status.type == kSymlink) {
    std::array<char, PATH_MAX> target{};
    const ssize_t size = readlink(path.c_str(), target.data(), target.size());
    // Those in /proc may be seen but not read. An empty target is refused when the link is copied.
    if (size > 0) status.special.target.assign(target.data(), static_cast<size_t>(size));
  }
  status.link_count = st.st_nlink;
  status.allocated_bytes = static_cast<uint64_t>(st.st_blocks) * 512;
  status.length = static_cast<uint64_t>(st.st_size);
  status.mode = st.st_mode & 07777;
  status.mtime_ns = ClampedNanos(st.st_mtim);
  status.owner = st.st_uid;
  status.group = st.st_gid;
  status.identity = {st.st_dev, st.st_ino};
  return status;
}

Result<std::vector<std::string>> ListLocal(const std::string& path) {
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(opendir(path.c_str()), closedir);
  if (!directory) return Failed(errno, path);
  std::vector<std::string> names;
  errno = 0;
  while (const dirent* entry = readdir(directory.get())) {
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
    errno = 0;
  }
  if (errno != 0) return Failed(errno, path);
  std::sort(names.begin(), names.end());
  return names;
}

Result<LocalFd> OpenForReading(const std::string& path, bool follow_symlink) {
  LocalFd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY | (follow_symlink ? 0 : O_NOFOLLOW)));
  if (!fd && errno == ELOOP && !follow_symlink) {
    return std::unexpected(Error{.kind = client::ErrorKind::kConflict,
                                 .code = "SOURCE_CHANGED",
                                 .message = path + " was replaced by a symbolic link during the copy",
                                 .next_step = "run the command again"});
  }
  if (!fd) return Failed(errno, path);
  posix_fadvise(fd.get(), 0, 0, POSIX_FADV_SEQUENTIAL);
  return fd;
}

Result<size_t> ReadLocal(int fd, void* into, size_t size) {
  while (true) {
    const ssize_t n = read(fd, into, size);
    if (n >= 0) return static_cast<size_t>(n);
    if (errno != EINTR) return Failed(errno, "reading the local file");
  }
}

Result<> WriteLocalAt(int fd, uint64_t offset, std::span<const char> bytes, bool write_back) {
  while (!bytes.empty()) {
    const ssize_t n = pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return Failed(errno, "writing the local file");
    // Errors show in the sync at the end.
    if (write_back) sync_file_range(fd, static_cast<off_t>(offset), n, SYNC_FILE_RANGE_WRITE);
    offset += static_cast<uint64_t>(n);
    bytes = bytes.subspan(static_cast<size_t>(n));
  }
  return {};
}

Result<> WriteLocalSparseAt(int fd, uint64_t offset, std::span<const char> bytes, bool write_back) {
  static constexpr std::array<char, 4096> kZeroBlock{};
  size_t unwritten = 0;
  for (size_t at = 0; at < bytes.size();) {
    const size_t size = std::min<size_t>(kZeroBlock.size() - (offset + at) % kZeroBlock.size(), bytes.size() - at);
    if (std::memcmp(&bytes[at], kZeroBlock.data(), size) == 0) {
      auto written = WriteLocalAt(fd, offset + unwritten, bytes.subspan(unwritten, at - unwritten), write_back);
      if (!written) return written;
      unwritten = at + size;
    }
    at += size;
  }
  return WriteLocalAt(fd, offset + unwritten, bytes.subspan(unwritten), write_back);
}

Result<> SetLocalLength(int fd, uint64_t length) {
  if (ftruncate(fd, static_cast<off_t>(length)) != 0) return Failed(errno, "setting the length of the local file");
  return {};
}

Result<PendingFile> PendingFile::Create(const std::string& path, uint32_t mode) {
  thread_local std::mt19937_64 random(std::random_device{}());
  const size_t slash = path.rfind('/');
  const std::string directory = slash == std::string::npos ? "" : path.substr(0, slash + 1);
  std::string hidden;
  LocalFd fd;
  while (true) {
    hidden = directory + HiddenName(fmt::format("{:0{}x}", random(), kRandomDigits));
    fd = LocalFd(open(hidden.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode));
    if (!fd && errno == EEXIST) continue;
    if (!fd) return Failed(errno, path);
    // Somebody who is tidying up may have found it before it was locked: then it has gone, or is about to.
    if (flock(fd.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) continue;
    struct stat st{};
    if (fstat(fd.get(), &st) != 0 || st.st_nlink > 0) break;
  }
  return PendingFile(path, std::move(hidden), std::move(fd));
}

void PendingFile::RemoveAbandoned(const std::string& directory) {
  const auto names = ListLocal(directory.empty() ? "." : directory);
  if (!names) return;
  for (const std::string& name : *names) {
    if (!IsHiddenName(name)) continue;
    const std::string path = directory.empty() ? name : directory + "/" + name;
    const LocalFd fd(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
    struct stat st{};
    if (!fd || fstat(fd.get(), &st) != 0 || !S_ISREG(st.st_mode)) continue;
    if (flock(fd.get(), LOCK_EX | LOCK_NB) == 0) unlink(path.c_str());
  }
}

PendingFile::~PendingFile() {
  if (fd_ && !hidden_.empty()) unlink(hidden_.c_str());
}

Result<> PendingFile::Commit(bool replace) {
  // EINVAL: the file system cannot sync.
  if (fsync(fd_.get()) != 0 && errno != EINVAL) return Failed(errno, "syncing " + path_);
  return Publish(replace);
}

std::vector<Result<>> PendingFile::CommitAll(std::span<PendingFile> files, bool replace) {
  SharedSync sync(files.size());
  std::vector<Result<>> results;
  for (PendingFile& file : files) {
    if (!sync.Covers(file.fd())) {
      results.push_back(file.Commit(replace));
    } else if (sync_file_range(file.fd(), 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 && errno != ENOSYS) {
      // Before Linux 5.8, syncfs does not report a failed write.
      results.emplace_back(Failed(errno, "syncing " + file.path_));
    } else {
      results.push_back(file.Publish(replace));
    }
  }
  return results;
}

Result<> PendingFile::Publish(bool replace) {
  // The duplicate keeps the lock until the rename is done.
  LocalFd written(fcntl(fd_.get(), F_DUPFD_CLOEXEC, 0));
  if (!written) return Failed(errno, path_);
  std::swap(written, fd_);
  if (const int error = written.Close(); error != 0) return Failed(error, "closing " + path_);
  if (renameat2(AT_FDCWD, hidden_.c_str(), AT_FDCWD, path_.c_str(), replace ? 0 : RENAME_NOREPLACE) != 0) {
    const bool no_such_flag = errno == EINVAL && !replace;
    // A link is as exclusive, where the file system knows no flag.
    if (!no_such_flag || link(hidden_.c_str(), path_.c_str()) != 0) return Failed(errno, path_);
    unlink(hidden_.c_str());
  }
  hidden_.clear();
  return {};
}

Result<> RemoveLocalUnchanged(const std::string& path, uint64_t length, int64_t mtime_ns) {
  const auto now = StatLocal(path, /*follow_symlink=*/false);
  if (!now) return std::unexpected(now.error());
  const bool directory = now->type == LocalStatus::Type::kDirectory;
  if (!directory && (now->length != length || now->mtime_ns != mtime_ns)) {
    return std::unexpected(Error{.kind = ErrorKind::kConflict,
                                 .code = "SOURCE_CHANGED",
                                 .message = fmt::format("{} was modified meanwhile", path),
                                 .next_step = "move it again with -f when nothing writes to it"});
  }
  if (unlinkat(AT_FDCWD, path.c_str(), directory ? AT_REMOVEDIR : 0) != 0) return Failed(errno, path);
  return {};
}

Result<bool> MakeLocalDirectory(const std::string& path, uint32_t mode) {
  if (mkdir(path.c_str(), mode) == 0) return true;
  const int error = errno;
  struct stat st{};
  if (error == EEXIST && lstat(path.c_str(), &st) == 0 && S_ISDIR(st.st_mode)) return false;
  auto failed = Failed(error, path);
  // -f replaces files by files only.
  if (error == EEXIST) failed.error().next_step = "the source is a directory; move the file away";
  if (S_ISLNK(st.st_mode)) failed.error().next_step = "it is a symbolic link; remove it, or name it as the destination";
  return failed;
}

Result<> SyncLocalDirectory(const std::string& directory) {
  const std::string path = directory.empty() ? "." : directory;
  const LocalFd fd(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  // Without read permission it cannot be synced; one that is missing has been reported.
  if (fd && fsync(fd.get()) != 0 && errno != EINVAL) return Failed(errno, "syncing the directory " + path);
  return {};
}

std::vector<Error> SyncLocalDirectories(const std::set<std::string>& directories) {
  SharedSync sync(directories.size());
  std::vector<Error> errors;
  for (const std::string& directory : directories) {
    const LocalFd fd(open(directory.empty() ? "." : directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (fd && sync.Covers(fd.get())) continue;
    if (auto synced = SyncLocalDirectory(directory); !synced) errors.push_back(synced.error());
  }
  return errors;
}

}  // namespace picket::cli
