// The file system of the machine. Files are created for their owner only (0600, directories 0700) and
// are not inherited by child processes.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/env/durations.h"
#include "common/env/fs.h"
#include "common/env/posix/disk/disk_threads.h"
#include "common/env/volume.h"

namespace picket::posix {

class PosixFs final : public Fs, public VolumeFs {
 public:
  explicit PosixFs(DiskThreads& disks) : disks_(disks) {}

  Task<Result<std::unique_ptr<File>>> Open(std::string path, OpenMode mode) override;
  Task<Status> Rename(std::string from, std::string to) override;
  Task<Status> Unlink(std::string path) override;
  Task<Status> MakeDir(std::string path) override;
  Task<Status> RemoveDir(std::string path) override;
  Task<Status> SyncDir(std::string dir) override;
  Task<Result<std::vector<std::string>>> List(std::string dir) override;
  Task<bool> Exists(std::string path) override;
  bool IsOpenToOthers(const std::string& path) override;
  Task<Result<SpaceInfo>> Space(std::string dir) override;
  // Writes nothing to the lock file, so a start that is refused changes nothing. Its directory has threads of its own
  // from then on.
  Result<std::unique_ptr<FileLock>> Lock(std::string path) override;
  leveldb::Env* leveldb_env() override;
  Task<Result<std::unique_ptr<Volume>>> OpenVolume(std::string dir) override;
  Task<Result<VolumeInfo>> InspectVolume(std::string dir) override;
  Task<Result<StorageInfo>> InspectStorage(std::string path) override;
  Nanos OldestCall(const std::string& dir) const override { return disks_.For(dir).OldestCall(); }
  uint64_t OpenFileLimit() const override;

  // Of every file so far.
  const Durations& syncs() const { return syncs_; }

 private:
  DiskThreads& disks_;
  Durations syncs_;
};

}  // namespace picket::posix
