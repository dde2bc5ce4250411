#include "common/env/posix/disk/posix_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <ctime>

#include "common/env/posix/disk/passed_file.h"

namespace picket::posix {
namespace {

// What one inline call may move: about a tenth of a millisecond of memory copying.
constexpr size_t kInlineMax = 1 << 20;
// The kernel takes pages of the size of a write. Where the host of a virtual machine takes free memory back, larger
// ones cost up to ten times as much as these (measured: 1.7 instead of 0.2 CPU seconds per GiB), elsewhere the same.
// Pieces end at its multiples: a large page begins nowhere else.
constexpr size_t kWritePiece = 128 << 10;

constexpr uint64_t kDrainedWritebackBytes = 8 << 20;

struct ReadProgress {
  size_t done = 0;
  int error = 0;  // 0: all read, or the end of the file
};

ReadProgress Read(int fd, uint64_t offset, std::span<std::byte> into, size_t done, int flags) {
  while (done < into.size()) {
    const iovec piece{into.data() + done, into.size() - done};
    ssize_t n = ::preadv2(fd, &piece, 1, static_cast<off_t>(offset + done), flags);
    if (n < 0 && errno == ESPIPE && offset == 0) n = ::preadv2(fd, &piece, 1, -1, flags);  // a pipe, as in --ca <(...)
    if (n == 0) break;
    if (n > 0) {
      done += static_cast<size_t>(n);
    } else if (errno != EINTR) {
      return {done, errno};
    }
  }
  return {done, 0};
}

bool EndsBy(int fd, uint64_t offset) {
  struct stat st;
  return ::fstat(fd, &st) == 0 && static_cast<uint64_t>(st.st_size) <= offset;
}

}  // namespace

PosixFile::PosixFile(DiskThreads& disks, Durations& syncs, UniqueFd fd, std::string path)
    : disks_(disks),
      workers_(disks.For(path)),
      syncs_(syncs),
      handle_(std::make_shared<const Handle>(std::move(fd), std::move(path))),
      prefetcher_(disks.env(), workers_, std::shared_ptr<const UniqueFd>(handle_, &handle_->fd)) {}

bool PosixFile::IsRemoved() {
  struct statx st;
  return ::statx(fd(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &st) == 0 &&
         (st.stx_mask & STATX_NLINK) != 0 && st.stx_nlink == 0;
}

CacheRead PosixFile::ReadCached(uint64_t offset, std::span<std::byte> into) { return ReadFromCache(fd(), offset, into); }

uint64_t PosixFile::ChangeStamp() { return ChangeStampOf(fd()); }

Task<> PosixFile::Touch() {
  std::ignore = co_await OnWorker([handle = handle_] {
    // The kernel's own time stamps advance only with its tick. Only the file's owner may set others.
    std::array<timespec, 2> times{{{.tv_sec = 0, .tv_nsec = UTIME_OMIT}}};
    ::clock_gettime(CLOCK_REALTIME, &times[1]);
    if (::futimens(handle->fd.get(), times.data()) != 0) ::futimens(handle->fd.get(), nullptr);
    return Status();
  });
}

Task<Result<size_t>> PosixFile::ReadAt(uint64_t offset, Buffer into) {
  size_t done = 0;
  if (into.size() <= kInlineMax) {
    const ReadProgress cached = Read(fd(), offset, into.span(), 0, RWF_NOWAIT);
    // Linux 5.9 and 5.10 may return 0 before the end of the file (readv(2), BUGS), so the size has to confirm it.
    if (cached.error == 0 && (cached.done == into.size() || EndsBy(fd(), offset + cached.done))) co_return cached.done;
    // EAGAIN: the rest is on disk. EOPNOTSUPP: this file system cannot tell. All else the worker meets again.
    done = cached.done;
  }
  prefetcher_.NoteMiss();
  auto work = [handle = handle_, offset, into, done] { return ReadFully(*handle, offset, into, done); };
  co_return co_await workers_.Run<Result<size_t>>(std::move(work));
}

Task<Status> PosixFile::WriteAt(uint64_t offset, Buffer data) {
  // The page cache takes it at once, unless the disk hangs or lags so far that the kernel throttles writers.
  constexpr Nanos kLagging = 500ms;
  constexpr Nanos kBlocked = 100ms;
  constexpr Nanos kOffloadedAfterBlocking = 1min;
  thread_local Mono inline_from = Mono::min();
  if (data.size() <= kInlineMax && !disks_.several() && !disks_.env().WorthAThread(data.size()) &&
      workers_.OldestCall() < kLagging) {
    if (const Mono begun = Loop::Now(); begun >= inline_from) {
      Status written = WriteFully(*handle_, offset, data);
      if (const Mono now = Loop::Now(); now - begun >= kBlocked) inline_from = now + kOffloadedAfterBlocking;
      co_return written;
    }
  }
  auto work = [handle = handle_, offset, data] { return WriteFully(*handle, offset, data); };
  co_return co_await OnWorker(std::move(work));
}

Task<Status> PosixFile::Sync() {
  auto sync = [handle = handle_]() -> Status {
    if (RetryOnEintr([&] { return ::fdatasync(handle->fd.get()); }) == 0) return {};
    return Fail(FinalErrnoError(errno, "sync", handle->path));
  };
  return Timed(&syncs_, OnWorker(std::move(sync)));
}

Task<Status> PosixFile::Timed(Durations* syncs, Task<Status> sync) {
  const Mono begun = Loop::Now();
  Status done = co_await std::move(sync);
  syncs->Add(Loop::Now() - begun);
  co_return done;
}

Task<Status> PosixFile::Truncate(uint64_t size) {
  return OnWorker([handle = handle_, size]() -> Status {
    if (RetryOnEintr([&] { return ::ftruncate(handle->fd.get(), static_cast<off_t>(size)); }) != 0) {
      return Fail(handle->Failed(errno, "set the size of"));
    }
    return {};
  });
}

Task<> PosixFile::Prefetch(uint64_t offset, size_t size) { co_await prefetcher_.Load(offset, size); }

Task<Status> PosixFile::Reserve(uint64_t size) {
  return OnWorker([handle = handle_, size] {
    // Btrfs frees no part of an extent while any of it is in use, so a truncation would give nothing back.
    struct statfs volume {};
    const bool btrfs = ::fstatfs(handle->fd.get(), &volume) == 0 && volume.f_type == BTRFS_SUPER_MAGIC;
    return btrfs ? Status() : Allocate(*handle, 0, size);
  });
}

Task<Status> PosixFile::AllocateRange(uint64_t offset, uint64_t size) {
  return OnWorker([handle = handle_, offset, size] { return Allocate(*handle, offset, size); });
}

Status PosixFile::Allocate(const Handle& handle, uint64_t offset, uint64_t size) {
  const auto from = static_cast<off_t>(offset);
  if (size == 0 || ::fallocate(handle.fd.get(), FALLOC_FL_KEEP_SIZE, from, static_cast<off_t>(size)) == 0) return {};
  if (errno == EOPNOTSUPP || errno == ENOSYS || errno == EINTR) return {};
  return Fail(handle.Failed(errno, "reserve space for"));
}

Task<Status> PosixFile::PunchHole(uint64_t offset, uint64_t size) {
  if (size == 0) co_return Status();
  auto punch = [handle = handle_, from = static_cast<off_t>(offset), bytes = static_cast<off_t>(size)] {
    const int fd = handle->fd.get();
    struct stat st;
    if (::fstat(fd, &st) != 0) return false;
    // The size comes first, because ext4 does not free space that is reserved beyond it.
    if (st.st_size < from + bytes && ::ftruncate(fd, from + bytes) != 0) return false;
    return ::fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, from, bytes) == 0;
  };
  if (co_await workers_.Run<bool>(std::move(punch))) co_return Status();
  // The file system has no holes, or no room to split an extent. A write meets any other error again.
  co_return co_await File::PunchHole(offset, size);
}

Task<Result<uint64_t>> PosixFile::Size() {
  struct stat st;
  if (::fstat(fd(), &st) != 0) co_return Fail(handle_->Failed(errno, "stat"));
  co_return static_cast<uint64_t>(st.st_size);
}

void PosixFile::StartWriteback(uint64_t offset, uint64_t size) {
  if (size == 0) return;  // to the kernel, 0 means "to the end"
  // Write-back ends in the device's cache. An idle disk empties that too, while the next bytes arrive.
  const bool drains = size >= kDrainedWritebackBytes && workers_.OldestCall() == Nanos(0);
  workers_.Submit([handle = handle_, offset, size, drains] {
    ::sync_file_range(handle->fd.get(), static_cast<off_t>(offset), static_cast<off_t>(size), SYNC_FILE_RANGE_WRITE);
    if (!drains) return;
    // Not through the file's own descriptor: each hears of a failed write only once, and Sync must be the one to hear.
    const UniqueFd other(::open(handle->path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    if (other) ::fdatasync(other.get());
  });
}

Result<size_t> PosixFile::ReadFully(const Handle& handle, uint64_t offset, const Buffer& into, size_t done) {
  const ReadProgress read = Read(handle.fd.get(), offset, into.span(), done, 0);
  if (read.error != 0) return Fail(handle.Failed(read.error, "read"));
  return read.done;
}

Status PosixFile::WriteFully(const Handle& handle, uint64_t offset, const Buffer& data) {
  size_t done = 0;
  while (done < data.size()) {
    const size_t piece = std::min(data.size() - done, kWritePiece - (offset + done) % kWritePiece);
    const ssize_t n = ::pwrite(handle.fd.get(), data.data() + done, piece, static_cast<off_t>(offset + done));
    if (n > 0) {
      done += static_cast<size_t>(n);
    } else if (n == 0) {
      return Fail(Code::kIoError, "cannot write " + handle.path + ": the file system accepted no bytes");
    } else if (errno != EINTR) {
      return Fail(handle.Failed(errno, "write"));
    }
  }
  return {};
}

}  // namespace picket::posix
