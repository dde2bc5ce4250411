// The file system as product code sees it: positional, buffers counted, durability explicit.
// Production: common/env/posix. Simulator: tests/sim.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/env/buffer.h"
#include "common/env/task.h"

namespace leveldb {
class Env;
}

namespace picket {

enum class CacheRead : uint8_t {
  kDone,
  kMiss,    // it needs the disk
  kFailed,  // the file ends too early, cannot be read, or cannot be read without the risk of blocking
};

// An open file. Operations on one file may overlap; the caller orders them where order matters.
// Errors: kIoError, kNoSpace. A failed Sync is final: what was written since the last good one may
// be lost although reads still show it, so it is never retried; the replica or disk is given up.
class File {
 public:
  virtual ~File() = default;
  // Fills `into` from `offset`; returns the bytes read, fewer than into.size() only at the end of file.
  virtual Task<Result<size_t>> ReadAt(uint64_t offset, Buffer into) = 0;
  // Writes all of `data` or fails. Nothing is durable before Sync.
  virtual Task<Status> WriteAt(uint64_t offset, Buffer data) = 0;
  // fdatasync: on return the bytes and the size written before the call survive a power cut.
  virtual Task<Status> Sync() = 0;
  // Sets the size; growing makes a hole that reads as zeros. Space reserved beyond is given back,
  // also when the size stays.
  virtual Task<Status> Truncate(uint64_t size) = 0;
  // Reserves space without changing the size (FALLOC_FL_KEEP_SIZE). Does nothing where that is unsupported, or where
  // Truncate could not give the space back.
  virtual Task<Status> Reserve(uint64_t size) = 0;
  virtual Task<Result<uint64_t>> Size() = 0;
  // Like WriteAt of so many zeros, but frees their space where the file system has holes.
  // REQUIRES: no other operation changes the size meanwhile.
  virtual Task<Status> PunchHole(uint64_t offset, uint64_t size);
  // Allocates the holes in a range of the file, so that a later write finds space. A hint where unsupported.
  virtual Task<Status> AllocateRange(uint64_t offset, uint64_t size);
  // A hint: begin writing these bytes back. Never blocks, never fails.
  virtual void StartWriteback(uint64_t offset, uint64_t size) = 0;
  // Whether these bytes, at least one, can be read without the disk. False if that cannot be told. Does not block.
  virtual bool IsCached(uint64_t /*offset*/, size_t /*size*/) { return false; }
  // Brings these bytes, at least one, into the cache. An error is left for their reader to meet.
  virtual Task<> Prefetch(uint64_t offset, size_t size);
  // Whether the file has lost its last name, so that it ends when it is closed. Does not block.
  virtual bool IsRemoved() { return false; }
  // Fills all of `into` from the page cache. Does not block. Thread-safe.
  virtual CacheRead ReadCached(uint64_t /*offset*/, std::span<std::byte> /*into*/) { return CacheRead::kFailed; }
  // A number that all descriptors of the file show alike. Touch changes it, and other changes of the file may. Does not
  // block. Thread-safe.
  virtual uint64_t ChangeStamp() { return 0; }
  // Sets the modification time. Not durable; a failure is ignored.
  virtual Task<> Touch();
};

enum class OpenMode {
  kReadOnly,
  kReadWrite,   // must exist
  kCreate,      // create or open
  kCreateNew,   // must not exist: kAlreadyExists
};

class FileLock {
 public:
  virtual ~FileLock() = default;  // releases
};

struct SpaceInfo {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;  // for an unprivileged writer
};

class Fs {
 public:
  virtual ~Fs() = default;
  // kNotFound when it does not exist (other than for kCreate*).
  virtual Task<Result<std::unique_ptr<File>>> Open(std::string path, OpenMode mode) = 0;
  virtual Task<Status> Rename(std::string from, std::string to) = 0;  // replaces `to`
  virtual Task<Status> Unlink(std::string path) = 0;
  virtual Task<Status> MakeDir(std::string path) = 0;  // existing directory: success
  virtual Task<Status> RemoveDir(std::string path) = 0;  // an empty one
  // Creates, renames and unlinks in `dir` are durable only after this.
  virtual Task<Status> SyncDir(std::string dir) = 0;
  // Names of the entries (not paths), sorted, without "." and "..".
  virtual Task<Result<std::vector<std::string>>> List(std::string dir) = 0;
  virtual Task<bool> Exists(std::string path) = 0;
  // Whether users other than its owner may read or write the file. False if that cannot be told. Does not suspend.
  virtual bool IsOpenToOthers(const std::string& /*path*/) { return false; }
  virtual Task<Result<SpaceInfo>> Space(std::string dir) = 0;
  // An exclusive lock held by this process until the handle dies; kUnavailable when another holds it.
  virtual Result<std::unique_ptr<FileLock>> Lock(std::string path) = 0;
  // For the master's metadata store. LevelDB calls are made only inside Env::Offload or, for reads
  // of an open database, directly. Lives as long as this Fs.
  virtual leveldb::Env* leveldb_env() = 0;
};

// The directory that holds `path`.
std::string EnclosingDirectory(const std::string& path);

// Whole-file helpers (common/env/fs.cc).
Task<Result<std::string>> ReadFile(Fs* fs, std::string path);
// Writes path.tmp, syncs, renames over `path`, syncs the directory: old or new content after a crash.
Task<Status> WriteFileAtomic(Fs* fs, std::string path, std::string content);

}  // namespace picket
