// A file system as a whole: what makes thousands of small files durable at once, in the place of a sync of each.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "common/base/error.h"
#include "common/env/fs.h"

namespace picket {

class Volume {
 public:
  virtual ~Volume() = default;
  // Every file and every name that was written before the call survives a power cut on return, whoever wrote it: this
  // may take long. kIoError also when the kernel could not write something back since this was opened. Final, as that
  // of File::Sync is.
  virtual Task<Status> Sync() = 0;
};

struct VolumeInfo {
  SpaceInfo space;
  uint64_t free_inodes = UINT64_MAX;  // the maximum where the file system has no fixed number
  bool read_only = false;
};

enum class Encryption : uint8_t { kUnknown, kNone, kFscrypt, kLuks };

struct StorageInfo {
  uint64_t file_system = 0;  // equal for paths that share their free space, also between containers; 0: not known
  Encryption encryption = Encryption::kUnknown;
  bool locked = false;  // fscrypt lacks its key
};

// What each Fs is, too. Apart from it because few need it.
class VolumeFs {
 public:
  virtual ~VolumeFs() = default;
  // The file system that `dir` is on.
  virtual Task<Result<std::unique_ptr<Volume>>> OpenVolume(std::string dir) = 0;
  virtual Task<Result<VolumeInfo>> InspectVolume(std::string dir) = 0;
  // Where a file or directory is stored, or would be if it were created. Fails only for a resource shortage.
  virtual Task<Result<StorageInfo>> InspectStorage(std::string path) = 0;
  // For how long the disk has been working on its oldest call for that directory. A wait in a queue does not count.
  virtual std::chrono::nanoseconds OldestCall(const std::string& dir) const = 0;
  // How many descriptors this process may have open, sockets included.
  virtual uint64_t OpenFileLimit() const { return UINT64_MAX; }
};

inline Task<Result<std::unique_ptr<Volume>>> OpenVolume(Fs* fs, std::string dir) {
  return dynamic_cast<VolumeFs&>(*fs).OpenVolume(std::move(dir));
}

inline Task<Result<VolumeInfo>> InspectVolume(Fs* fs, std::string dir) {
  return dynamic_cast<VolumeFs&>(*fs).InspectVolume(std::move(dir));
}

inline Task<Result<StorageInfo>> InspectStorage(Fs* fs, std::string path) {
  return dynamic_cast<VolumeFs&>(*fs).InspectStorage(std::move(path));
}

inline std::chrono::nanoseconds OldestCall(Fs* fs, const std::string& dir) {
  return dynamic_cast<VolumeFs&>(*fs).OldestCall(dir);
}

inline uint64_t OpenFileLimit(Fs* fs) { return dynamic_cast<VolumeFs&>(*fs).OpenFileLimit(); }

// The process or the machine is short of descriptors or memory. The operation may be repeated, and its failure is no
// evidence against the file or the disk. File::Sync never fails this way, and Fs::SyncDir only before it has begun.
inline bool IsResourceShortage(const Error& error) { return error.code == Code::kUnavailable; }

}  // namespace picket
