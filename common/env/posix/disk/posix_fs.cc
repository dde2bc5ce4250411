#include "common/env/posix/disk/posix_fs.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <boost/filesystem/directory.hpp>
#include <boost/filesystem/operations.hpp>
#include <fstream>
#include <sstream>

#include "common/env/posix/disk/database_env.h"
#include "common/env/posix/disk/posix_file.h"
#include "common/env/posix/disk/private_file.h"
#include "common/env/posix/disk/storage.h"

namespace picket::posix {
namespace {

namespace bfs = boost::filesystem;
using boost::system::error_code;

constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirMode = 0700;

int OpenFlags(OpenMode mode) {
  switch (mode) {
    case OpenMode::kReadOnly: return O_RDONLY;
    case OpenMode::kReadWrite: return O_RDWR;
    case OpenMode::kCreate: return O_RDWR | O_CREAT;
    case OpenMode::kCreateNew: return O_RDWR | O_CREAT | O_EXCL;
  }
  return O_RDONLY;
}

// In a locked directory, creating a name fails with ENOKEY and using one with ENOENT.
Error PathError(int error, std::string_view doing, const std::string& path) {
  if (error == ENOENT || error == ENOKEY) {
    const Status unlocked = CheckUnlocked(EnclosingDirectory(path));
    if (!unlocked) return unlocked.error();
  }
  return ErrnoError(error, doing, path);
}

Result<UniqueFd> OpenFd(const std::string& path, int flags) {
  const int fd = RetryOnEintr([&] { return ::open(path.c_str(), flags | O_CLOEXEC, kFileMode); });
  if (fd < 0) return Fail(PathError(errno, "open", path));
  return UniqueFd(fd);
}

template <class Call>
Status Checked(Call call, std::string_view doing, std::string_view path) {
  if (RetryOnEintr(call) != 0) return Fail(ErrnoError(errno, doing, path));
  return {};
}

Status CheckedSync(int (*sync)(int), int fd, std::string_view doing, std::string_view path) {
  if (RetryOnEintr([&] { return sync(fd); }) != 0) return Fail(FinalErrnoError(errno, doing, path));
  return {};
}

Result<VolumeInfo> StatVolume(const std::string& dir) {
  struct statvfs st;
  PICKET_TRY(Checked([&] { return ::statvfs(dir.c_str(), &st); }, "read the free space of", dir));
  VolumeInfo info;
  info.space = {uint64_t{st.f_blocks} * st.f_frsize, uint64_t{st.f_bavail} * st.f_frsize};
  // A file system that allocates inodes on demand, such as Btrfs, reports 0 of 0.
  if (st.f_files != 0) info.free_inodes = st.f_favail;
  info.read_only = (st.f_flag & ST_RDONLY) != 0;
  return info;
}

Status MakeDirectory(const std::string& path) {
  if (RetryOnEintr([&] { return ::mkdir(path.c_str(), kDirMode); }) == 0) return {};
  const int error = errno;
  error_code ec;
  if (error == EEXIST && bfs::is_directory(path, ec)) return {};
  return Fail(PathError(error, "create directory", path));
}

Result<std::vector<std::string>> ListDirectory(const std::string& dir) {
  PICKET_TRY(CheckUnlocked(dir));
  std::vector<std::string> names;
  error_code ec;
  bfs::directory_iterator it(dir, ec);
  while (ec.value() == EINTR) it = bfs::directory_iterator(dir, ec);
  for (; !ec && it != bfs::directory_iterator(); it.increment(ec)) names.push_back(it->path().filename().native());
  if (ec) return Fail(ErrnoError(ec.value(), "list", dir));
  std::sort(names.begin(), names.end());
  return names;
}

class FlockLock final : public FileLock {
 public:
  explicit FlockLock(UniqueFd fd) : fd_(std::move(fd)) {}

 private:
  const UniqueFd fd_;
};

class PosixVolume final : public Volume {
 public:
  PosixVolume(WorkerPool& workers, UniqueFd fd, std::string dir)
      : workers_(workers), fd_(std::make_shared<const UniqueFd>(std::move(fd))), dir_(std::move(dir)) {}

  Task<Status> Sync() override {
    return workers_.Run<Status>(
        [fd = fd_, dir = dir_] { return CheckedSync(::syncfs, fd->get(), "sync the file system of", dir); });
  }

 private:
  WorkerPool& workers_;
  const std::shared_ptr<const UniqueFd> fd_;  // from before the writes: it remembers which errors were told
  const std::string dir_;
};

// The pid that holds the lock on this file, from proc_locks(5); empty if the kernel does not show it.
std::string ReadHolder(int fd) {
  struct stat st;
  if (::fstat(fd, &st) != 0) return "";
  const std::string wanted = fmt::format("{:02x}:{:02x}:{}", major(st.st_dev), minor(st.st_dev), st.st_ino);
  std::ifstream locks("/proc/locks");
  for (std::string line; std::getline(locks, line);) {
    std::string number, type, kind, mode, pid, file;
    std::istringstream(line) >> number >> type >> kind >> mode >> pid >> file;
    if (type == "FLOCK" && file == wanted) return pid;
  }
  return "";
}

}  // namespace

Task<Result<std::unique_ptr<File>>> PosixFs::Open(std::string path, OpenMode mode) {
  auto work = [path, mode] { return OpenFd(path, OpenFlags(mode)); };
  auto fd = co_await disks_.For(path).Run<Result<UniqueFd>>(std::move(work));
  if (!fd) co_return Fail(std::move(fd).error());
  std::unique_ptr<File> file = std::make_unique<PosixFile>(disks_, syncs_, std::move(*fd), std::move(path));
  co_return file;
}

Task<Status> PosixFs::Rename(std::string from, std::string to) {
  return disks_.For(from).Run<Status>([from = std::move(from), to = std::move(to)] {
    return Checked([&] { return ::rename(from.c_str(), to.c_str()); }, "rename", from + " to " + to);
  });
}

Task<Status> PosixFs::Unlink(std::string path) {
  return disks_.For(path).Run<Status>(
      [path = std::move(path)] { return Checked([&] { return ::unlink(path.c_str()); }, "remove", path); });
}

Task<Status> PosixFs::MakeDir(std::string path) {
  return disks_.For(path).Run<Status>([path = std::move(path)] { return MakeDirectory(path); });
}

Task<Status> PosixFs::RemoveDir(std::string path) {
  return disks_.For(path).Run<Status>(
      [path = std::move(path)] { return Checked([&] { return ::rmdir(path.c_str()); }, "remove", path); });
}

Task<Status> PosixFs::SyncDir(std::string dir) {
  return disks_.For(dir).Run<Status>([dir = std::move(dir)]() -> Status {
    auto fd = OpenFd(dir, O_RDONLY | O_DIRECTORY);
    if (!fd) return Fail(std::move(fd).error());
    return CheckedSync(::fsync, fd->get(), "sync directory", dir);
  });
}

Task<Result<std::vector<std::string>>> PosixFs::List(std::string dir) {
  return disks_.For(dir).Run<Result<std::vector<std::string>>>([dir = std::move(dir)] { return ListDirectory(dir); });
}

bool PosixFs::IsOpenToOthers(const std::string& path) { return IsExposedFile(path); }

Task<bool> PosixFs::Exists(std::string path) {
  return disks_.For(path).Run<bool>([path = std::move(path)] {
    // Any other error proves no absence: the caller must not go on to replace the file.
    struct stat st;
    if (::stat(path.c_str(), &st) == 0) return true;
    return errno == ENOENT ? !CheckUnlocked(EnclosingDirectory(path)) : errno != ENOTDIR && errno != ENAMETOOLONG;
  });
}

Task<Result<SpaceInfo>> PosixFs::Space(std::string dir) {
  return disks_.For(dir).Run<Result<SpaceInfo>>([dir = std::move(dir)]() -> Result<SpaceInfo> {
    auto info = StatVolume(dir);
    if (!info) return Fail(std::move(info).error());
    return info->space;
  });
}

Task<Result<VolumeInfo>> PosixFs::InspectVolume(std::string dir) {
  return disks_.For(dir).Run<Result<VolumeInfo>>([dir = std::move(dir)] { return StatVolume(dir); });
}

Task<Result<StorageInfo>> PosixFs::InspectStorage(std::string path) {
  return disks_.For(path).Run<Result<StorageInfo>>([path = std::move(path)] { return InspectStorageOf(path); });
}

uint64_t PosixFs::OpenFileLimit() const {
  struct rlimit limit;
  return ::getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
}

Result<std::unique_ptr<FileLock>> PosixFs::Lock(std::string path) {
  auto fd = OpenFd(path, O_RDWR | O_CREAT);
  if (!fd) {
    // From Lock, kUnavailable means that another process holds it. So a resource shortage is marked another way.
    if (IsResourceShortage(fd.error())) {
      fd.error().code = Code::kIoError;
      fd.error().retry_after_ms = 1000;
    }
    return Fail(std::move(fd).error());
  }
  if (RetryOnEintr([&] { return ::flock(fd->get(), LOCK_EX | LOCK_NB); }) != 0) {
    if (errno != EWOULDBLOCK) return Fail(FinalErrnoError(errno, "lock", path));
    const std::string holder = ReadHolder(fd->get());
    return Fail(Code::kUnavailable,
                path + " is locked by another process" + (holder.empty() ? "" : " (pid " + holder + ")"));
  }
  disks_.Add(path.substr(0, path.find_last_of('/')));
  std::unique_ptr<FileLock> lock = std::make_unique<FlockLock>(std::move(*fd));
  return lock;
}

Task<Result<std::unique_ptr<Volume>>> PosixFs::OpenVolume(std::string dir) {
  auto work = [dir] { return OpenFd(dir, O_RDONLY | O_DIRECTORY); };
  auto fd = co_await disks_.For(dir).Run<Result<UniqueFd>>(std::move(work));
  if (!fd) co_return Fail(std::move(fd).error());
  std::unique_ptr<Volume> volume = std::make_unique<PosixVolume>(disks_.ForVolumes(), std::move(*fd), std::move(dir));
  co_return volume;
}

leveldb::Env* PosixFs::leveldb_env() { return DatabaseEnv(); }

}  // namespace picket::posix
