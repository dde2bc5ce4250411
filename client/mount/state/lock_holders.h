// Decides which sequencers go with the changes of a process (I711).
//
// It is not enough that this mount holds the lock, because an old job and its successor may run on the same machine. So
// a lock of flock(2) counts only for the processes that had its descriptor when it was granted, and for their
// descendants. A descendant that began under an earlier lock of the same file belongs to that earlier job (I1006).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/mount/options.h"
#include "client/mount/types.h"

namespace picket::mount {

class LockHolders {
 public:
  explicit LockHolders(const Options& options);

  // Sets the caller's locks. A process that the mount cannot see gets only those that were given to all.
  Caller WithLocks(Caller caller) const;
  // The thread `taker` has got the lock through a handle that the thread `opener` opened.
  void Add(HandleId handle, std::shared_ptr<const CarriedLock> lock, uint32_t taker, uint32_t opener);
  void Remove(HandleId handle);

 private:
  static constexpr size_t kMaxAncestors = 128;
  static constexpr size_t kMaxPastLocks = 1024;  // of one holder; beyond them the oldest two count as one

  struct Process {
    uint32_t id = 0;
    std::function<bool()> exists;  // may be null

    bool IsAmong(const std::vector<uint32_t>& lineage) const;
  };
  struct Flock {
    std::shared_ptr<const CarriedLock> lock;
    std::vector<Process> holders;
    std::optional<Birth> granted;
  };
  struct Past {
    std::optional<Birth> holder;                 // tells it from a later process with its ID
    std::vector<std::pair<Birth, Birth>> locks;  // from the grant to the end of each, in order
  };

  void NoteEnd(Flock* flock);
  std::optional<Birth> BirthOf(uint32_t process) const;
  // Whether a process between the holder and the caller began under an earlier lock of the file.
  bool IsOfEarlierJob(const std::vector<uint32_t>& lineage, uint32_t holder, uint64_t inode) const;

  Process Watch(uint32_t process) const;
  uint32_t ProcessOf(uint32_t thread) const;
  // The thread's process, and then its ancestors.
  std::vector<uint32_t> LineageOf(uint32_t thread) const;

  const Options& options_;
  CarriedLocks given_;
  Process job_;
  Process supervisor_;
  std::map<HandleId, Flock> flocks_;  // a lost one stays until its file is closed, so that the master refuses it
  std::map<std::pair<uint64_t, uint32_t>, Past> past_;  // by the lock file and the holder
  size_t pruned_above_ = 64;
};

}  // namespace picket::mount
