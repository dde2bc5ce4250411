// An open file. What the page cache can serve is read inline. Where there is one data directory, writes go into it
// inline unless they are worth a thread (Env::WorthAThread). All that may wait for the disk runs on the workers. An
// operation owns its descriptor and its buffer, so the file and the waiting task may be destroyed while it runs.
#pragma once

#include <memory>
#include <string>

#include "common/env/durations.h"
#include "common/env/fs.h"
#include "common/env/posix/disk/disk_threads.h"
#include "common/env/posix/disk/prefetcher.h"
#include "common/env/posix/fd.h"

namespace picket::posix {

class PosixFile final : public File {
 public:
  // `syncs` is told how long each took, and outlives every task.
  PosixFile(DiskThreads& disks, Durations& syncs, UniqueFd fd, std::string path);

  Task<Result<size_t>> ReadAt(uint64_t offset, Buffer into) override;
  Task<Status> WriteAt(uint64_t offset, Buffer data) override;
  Task<Status> Sync() override;
  Task<Status> Truncate(uint64_t size) override;
  Task<Status> Reserve(uint64_t size) override;
  Task<Result<uint64_t>> Size() override;
  Task<Status> PunchHole(uint64_t offset, uint64_t size) override;
  Task<Status> AllocateRange(uint64_t offset, uint64_t size) override;
  void StartWriteback(uint64_t offset, uint64_t size) override;
  bool IsCached(uint64_t offset, size_t size) override { return prefetcher_.IsReady(offset, size); }
  Task<> Prefetch(uint64_t offset, size_t size) override;
  bool IsRemoved() override;
  CacheRead ReadCached(uint64_t offset, std::span<std::byte> into) override;
  uint64_t ChangeStamp() override;
  Task<> Touch() override;

  int fd() const { return handle_->fd.get(); }
  Prefetcher& prefetcher() { return prefetcher_; }

 private:
  struct Handle {
    UniqueFd fd;
    std::string path;
    Error Failed(int error, std::string_view doing) const { return ErrnoError(error, doing, path); }
  };
  using HandlePtr = std::shared_ptr<const Handle>;

  static Result<size_t> ReadFully(const Handle& handle, uint64_t offset, const Buffer& into, size_t done);
  static Status WriteFully(const Handle& handle, uint64_t offset, const Buffer& data);
  static Status Allocate(const Handle& handle, uint64_t offset, uint64_t size);
  static Task<Status> Timed(Durations* syncs, Task<Status> sync);
  Task<Status> OnWorker(std::move_only_function<Status()> work) {
    return workers_.Run<Status>(std::move(work));
  }

  const DiskThreads& disks_;
  WorkerPool& workers_;
  Durations& syncs_;
  const HandlePtr handle_;
  Prefetcher prefetcher_;
};

}  // namespace picket::posix
