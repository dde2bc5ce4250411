// The values that a mount's operations take and return. They follow FUSE's low-level interface but use none of its
// types.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/env/task.h"

namespace picket::mount {

using NodeId = uint64_t;    // never reused during the life of a mount
using HandleId = uint64_t;  // of an open file or directory; never 0, never reused
inline constexpr NodeId kRootNode = 1;

// An error that the mount decides itself, such as EINTR, EAGAIN, EBUSY, EBADF, EROFS or ESTALE.
inline std::unexpected<Error> Refuse(std::errc reason, std::string message) {
  Error error(Code::kConflict, std::move(message));
  error.os_error = static_cast<int>(reason);
  return Fail(std::move(error));
}
// The errno of such an error. 0: the error is the cluster's, and its code and detail decide.
inline int RefusalOf(const Error& error) { return error.code == Code::kConflict ? error.os_error : 0; }

// ESTALE, which makes the kernel walk the path again.
inline std::unexpected<Error> Misdirected() {
  return Fail(Error(Code::kStaleGeneration, "the path may have led through a name that another client has changed")
                  .WithDetail(ErrorDetail::kNameMoved));
}

// Tells a call that its process has received a signal. Use it on the mount's executor only.
class Interrupt {
 public:
  void Raise() {
    raised_ = true;
    if (wake_) std::exchange(wake_, nullptr)();
  }
  bool raised() const { return raised_; }

  // For the mount.
  void OnRaise(Fn wake) { wake_ = std::move(wake); }
  void Abandon() { abandoned_ = true; }
  bool abandoned() const { return abandoned_; }  // the call has returned EINTR, so its work should stop

 private:
  bool raised_ = false;
  bool abandoned_ = false;
  Fn wake_;
};

struct User {
  std::string name;
  std::string group;                // of what the user creates
  std::vector<std::string> groups;  // supplementary
  bool executes = false;            // see proto::Caller
  bool operator==(const User&) const = default;
};

// Stands for every thread or process that the mount cannot see, such as one outside its PID namespace.
inline constexpr uint32_t kHiddenProcess = UINT32_MAX;

// A lock of the cluster whose sequencer is sent with a caller's changes, so that they fail once the lock has ended.
struct CarriedLock {
  std::string sequencer;
  uint64_t inode = 0;                      // of its file, if it was taken with flock(2)
  bool released = false;                   // its holder has unlocked it; open handles go on without it
  mutable std::optional<Error> loss = {};  // a write under it was lost, so later changes fail with this (I716)
};
using CarriedLocks = std::vector<std::shared_ptr<const CarriedLock>>;

struct Caller {
  std::shared_ptr<const User> user = {};      // null: the user of the mount's FileSystem
  uint32_t pid = 0;                           // of the thread, or kHiddenProcess; 0: the mount itself
  std::shared_ptr<Interrupt> interrupt = {};  // null: the call cannot be interrupted
  CarriedLocks locks = {};                    // set by the mount
  std::optional<Mono> by_path = {};           // set by the mount: when the call began, if it may have come by a path
};

enum class Kind : uint8_t { kFile, kDirectory, kSymlink, kFifo, kSocket, kCharacterDevice, kBlockDevice };

struct Attributes {
  uint64_t inode = 0;  // st_ino
  Kind kind = Kind::kFile;
  uint32_t mode = 0;  // 07777
  uint32_t links = 1;
  std::string owner;
  std::string group;
  uint64_t size = 0;
  uint64_t blocks = 0;  // of 512 bytes
  int64_t atime_ns = 0;
  int64_t mtime_ns = 0;
  int64_t ctime_ns = 0;
  uint32_t device_major = 0;
  uint32_t device_minor = 0;
  Nanos valid_for = {};  // how long the kernel may cache them
  bool in_volume = false;
};

// Each Entry that is returned counts as one lookup of its node, which Forget takes back.
struct Entry {
  NodeId node = 0;
  Attributes attributes;
  Nanos valid_for = {};  // how long the kernel may cache the name; Mount::Deliver may raise it
  uint64_t naming = 0;   // Node::naming, by which Mount::Deliver notices that the name has changed since
};

struct AttributeChange {
  std::optional<uint32_t> mode = {};  // also to clear the setuid and setgid bits
  std::optional<std::string> owner = {};
  std::optional<std::string> group = {};
  std::optional<uint64_t> size = {};
  std::optional<int64_t> atime_ns = {};
  std::optional<int64_t> mtime_ns = {};
  bool atime_now = false;
  bool mtime_now = false;
  HandleId handle = 0;  // of ftruncate
};

struct NewNode {
  Kind kind = Kind::kFile;  // Mknod only
  uint32_t mode = 0;        // 07777, before the umask is applied
  uint32_t umask = 0;
  uint32_t device_major = 0;
  uint32_t device_minor = 0;
};

struct OpenFlags {
  bool read = false;
  bool write = false;
  bool append = false;
  bool truncate = false;   // needs FUSE_CAP_ATOMIC_O_TRUNC; without it the kernel calls SetAttributes
  bool exclusive = false;  // Create only
  bool execute = false;    // FMODE_EXEC: the right x is checked too
  bool vanished = false;   // set by the mount: the file was deleted during the open, so the handle has no content
};

struct Opened {
  HandleId handle = 0;
  bool keep_cache = false;
  bool direct_io = false;
};

struct Created {
  Entry entry;
  Opened opened;
};

struct WriteFlags {
  bool append = false;        // the descriptor has O_APPEND now; the offset is then ignored
  bool from_cache = false;    // FUSE_WRITE_CACHE: the write-back of a mapping
  bool unprivileged = false;  // FUSE_WRITE_KILL_SUIDGID: a direct write of a process without CAP_FSETID
};

struct DirectoryEntry {
  std::string name;
  uint64_t next_offset = 0;
  Entry entry;  // `node` is 0, and no lookup is counted, for "." and "..", without `plus`, and for an old page
};

struct FileLock {
  enum class Type : uint8_t { kUnlock, kShared, kExclusive };
  static constexpr uint64_t kToEnd = INT64_MAX;
  Type type = Type::kUnlock;
  uint64_t owner = 0;  // FUSE's lock_owner
  uint64_t first = 0;
  uint64_t last = kToEnd;  // inclusive
  uint32_t pid = 0;        // from GetLock: 0 if the holder is on another mount
};

enum class XattrMode : uint8_t { kCreateOrReplace, kCreate, kReplace };

struct Space {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t total_names = 0;
  uint64_t free_names = 0;
  uint32_t max_name_bytes = 255;
};

// The kernel's caches. The functions are called on the mount's executor and must not block.
class KernelCache {
 public:
  virtual ~KernelCache() = default;
  // Drops the node's attributes and the pages of the range. Length 0: to the end. A negative offset: no pages.
  // `done`, unless it is null, must be run on the executor afterwards, also after a failure. The kernel may need
  // reads and writes of the node to be answered first.
  virtual void InvalidateNode(NodeId node, int64_t offset, int64_t length, Fn done) = 0;
  // Drops the name even if it is in use: getcwd(3) then fails below it, and what is mounted there is detached.
  // It may wait for a call in `parent`. Names are dropped in order. `done` is as above, and without it the name may
  // stay.
  virtual void InvalidateEntry(NodeId parent, std::string name, Fn done) = 0;
  // Drops the node's names unless they are in use. False: this kernel cannot do that.
  virtual bool Prune(NodeId node) = 0;
  // For such a kernel: soon drops all names that are not in use. False: this mount cannot do that either.
  virtual bool PruneAll() { return false; }

  enum class Visited : uint8_t {
    kReached,
    kBusy,     // another try may succeed
    kRefused,  // the mount cannot reach its own files, or that path
  };
  // Has a thread walk a path from the mount's root, which should lead to that st_ino. The kernel moves a directory that
  // it knows to where a lookup finds it. It may wait for calls in the directories. `done` runs on the executor.
  // REQUIRES: the visit before it is done.
  // NOLINTNEXTLINE(performance-unnecessary-value-param): overrides keep them
  virtual void Visit(std::string /*path*/, uint64_t /*inode*/, std::function<void(Visited)> done) {
    done(Visited::kRefused);
  }
  // Whether Caller::pid is that thread.
  virtual bool IsVisitor(uint32_t /*pid*/) const { return false; }
};

struct Counters {
  // Since the start.
  uint64_t bytes_read = 0;
  uint64_t bytes_written = 0;
  uint64_t attachments_lost = 0;
  uint64_t nodes_fenced = 0;
  uint64_t bytes_discarded = 0;  // written but not committed when their node was fenced or failed
  uint64_t retries = 0;          // calls repeated because the cluster did not answer
  // Now.
  bool attached = false;
  uint64_t nodes = 0;
  uint64_t handles = 0;
  uint64_t write_sessions = 0;
  uint64_t refused_files = 0;  // whose accepted writes the cluster does not take for now
  uint64_t locked_files = 0;
  uint64_t buffered_bytes = 0;
  uint64_t read_ahead_bytes = 0;
};

}  // namespace picket::mount
