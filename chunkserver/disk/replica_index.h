// DIR/replica_index: copies of the slots of sealed replicas that have their own files. A start reads this one file
// instead of their meta files.
//
// 1. An entry is added only for a durable slot, and is durably removed before that slot changes (I209).
// 2. The index may lack any replica. Damage to it, or its loss, costs only time.
// 3. After any error the file is removed, and the directory has no index until the next start.
// Runs on the chunkserver's executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/disk/replica_format.h"
#include "common/env/sync.h"

namespace picket::cs {

class ReplicaIndex : public std::enable_shared_from_this<ReplicaIndex> {
 public:
  ReplicaIndex(Env& env, const std::string& dir, const std::string& cluster);

  // Offers each entry to `use`, and durably removes those that it declines. Call it before any slot changes. Fails for
  // a resource shortage, or if an unusable file cannot be removed.
  using User = std::function<bool(Slot slot, uint32_t position)>;
  Task<Status> Load(User use);

  // Returns the entry's position. The entry is written within kWriteAfter, and never synced.
  uint32_t Add(const Slot& slot);
  // Durable on return, and needs no free space. Concurrent removals share a sync.
  Task<Status> Remove(uint32_t position);

  // The directory is no longer served. The file is closed soon, so that its disk can be unmounted.
  void Close();

  static constexpr Nanos kWriteAfter = 2s;

 private:
  Task<Status> ReadEntries(User use);
  static Task<> WriteLater(std::shared_ptr<ReplicaIndex> self);
  static Task<> Release(std::shared_ptr<ReplicaIndex> self);
  // REQUIRES: the lock, as does Drop.
  Task<Status> WriteAdded();
  Task<Status> Drop(Error cause);

  Env& env_;
  const std::string dir_;
  const std::string path_;
  const uint32_t seed_;
  FifoLock lock_;
  std::shared_ptr<File> file_;
  std::map<uint32_t, std::string> added_;  // not written yet
  std::vector<uint32_t> removals_;         // wait for the lock
  uint64_t removals_asked_ = 0;
  uint64_t removals_done_ = 0;
  std::vector<uint32_t> free_;  // durably empty
  uint32_t size_ = 0;           // in entries
  bool writing_ = false;        // WriteLater runs
  bool failed_ = false;
  bool dropped_ = false;  // the file is durably gone
  bool closed_ = false;
};

}  // namespace picket::cs
