#include "common/env/posix/disk/passed_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/uio.h>

#include <atomic>
#include <utility>

namespace picket::posix {
namespace {

std::atomic<uint64_t> passed_file_count = 0;

bool IsOnTmpfs(int fd) {
  struct statfs volume{};
  return ::fstatfs(fd, &volume) == 0 && volume.f_type == TMPFS_MAGIC;
}

class PassedFile final : public File {
 public:
  explicit PassedFile(UniqueFd fd) : fd_(std::move(fd)) { ++passed_file_count; }
  ~PassedFile() override { --passed_file_count; }
  PassedFile(const PassedFile&) = delete;

  CacheRead ReadCached(uint64_t offset, std::span<std::byte> into) override {
    return ReadFromCache(fd_.get(), offset, into);
  }
  uint64_t ChangeStamp() override { return ChangeStampOf(fd_.get()); }

  Task<Result<size_t>> ReadAt(uint64_t, Buffer) override { co_return Unsupported(); }
  Task<Status> WriteAt(uint64_t, Buffer) override { co_return Unsupported(); }
  Task<Status> Sync() override { co_return Unsupported(); }
  Task<Status> Truncate(uint64_t) override { co_return Unsupported(); }
  Task<Status> Reserve(uint64_t) override { co_return Unsupported(); }
  Task<Result<uint64_t>> Size() override { co_return Unsupported(); }
  void StartWriteback(uint64_t, uint64_t) override {}

 private:
  static std::unexpected<Error> Unsupported() {
    return Fail(Code::kUnsupported, "a passed file is only read from the page cache");
  }

  const UniqueFd fd_;
};

}  // namespace

std::shared_ptr<File> AdoptPassedFile(UniqueFd fd) {
  rlimit open_files{};
  if (::getrlimit(RLIMIT_NOFILE, &open_files) != 0 || passed_file_count >= open_files.rlim_cur / 4) return nullptr;
  return std::make_shared<PassedFile>(std::move(fd));
}

CacheRead ReadFromCache(int fd, uint64_t offset, std::span<std::byte> into) {
  int flags = RWF_NOWAIT;
  while (!into.empty()) {
    const iovec piece{.iov_base = into.data(), .iov_len = into.size()};
    const ssize_t n = RetryOnEintr([&] { return ::preadv2(fd, &piece, 1, static_cast<off_t>(offset), flags); });
    if (n > 0) {
      offset += static_cast<uint64_t>(n);
      into = into.subspan(static_cast<size_t>(n));
    } else if (n < 0 && errno == EAGAIN) {
      return CacheRead::kMiss;
    } else if (n < 0 && errno == EOPNOTSUPP && flags != 0 && IsOnTmpfs(fd)) {
      flags = 0;  // there is no disk to wait for
    } else {
      return CacheRead::kFailed;
    }
  }
  return CacheRead::kDone;
}

uint64_t ChangeStampOf(int fd) {
  struct statx status{};
  if (::statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MTIME | STATX_CTIME, &status) != 0) return 0;
  const auto nanos = [](const statx_timestamp& time) {
    return (static_cast<uint64_t>(time.tv_sec) * 1'000'000'000) + time.tv_nsec;
  };
  constexpr uint64_t kOdd = 0x9e3779b97f4a7c15;
  return (nanos(status.stx_mtime) * kOdd) + nanos(status.stx_ctime);
}

}  // namespace picket::posix
