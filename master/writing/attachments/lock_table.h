// The range locks of all mounts: one durable row for each file and attachment (I341). What is in memory is what is
// staged; when the store fails, it is read again. Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"
#include "master/writing/attachments/lock_ranges.h"
#include "master/writing/attachments/released_locks.h"
#include "proto/attachment_records.pb.h"

namespace picket {

class RangeLockTable {
 public:
  static constexpr size_t kMaxOfFileAndAttachment = 1024;
  static constexpr size_t kMaxOfAttachment = 16384;
  static constexpr size_t kMaxLocks = 1 << 20;
  static constexpr size_t kFilesReleasedAtOnce = 256;

  RangeLockTable(Env& env, MetaStore& store);
  RangeLockTable(const RangeLockTable&) = delete;

  // See load_rows.h.
  Result<bool> LoadPage(std::string* after);
  size_t size() const { return size_; }
  const ReleasedLocks& released() const { return released_; }
  size_t CountOf(uint64_t attachment) const;
  // The locks that keep `wanted` from being granted.
  std::vector<LockedRange> Conflicting(InodeId file, const LockedRange& wanted) const;
  // Files above `after` that have locks, in ascending order.
  std::vector<InodeId> Files(InodeId after, size_t limit) const;

  // Adds nothing to the batch if nothing changes. kNoSpace (kTooManyLocks). REQUIRES: no lock conflicts with it.
  Status Set(Batch* batch, InodeId file, const LockedRange& change);
  // On up to kFilesReleasedAtOnce files. Adds nothing to the batch if it has none left.
  void RemoveOfAttachment(Batch* batch, uint64_t attachment);
  void RemoveOfFile(Batch* batch, InodeId file);
  // The lock files of the guards under which ranges are locked.
  std::vector<InodeId> GuardLocks() const;
  // Removes the ranges under that lock, except those of one generation, from up to kFilesReleasedAtOnce rows. Returns
  // whether it has found any.
  bool RemoveUnder(Batch* batch, InodeId lock, uint64_t except_generation);

 private:
  using Key = std::pair<InodeId, uint64_t>;  // file and attachment
  struct Held {
    std::set<InodeId> files;
    size_t locks = 0;
  };
  void KeepRow(std::string_view key, const record::RangeLocks& row);
  void Keep(Key key, std::vector<LockedRange> locks);
  void Put(Batch* batch, Key key, std::vector<LockedRange> locks);

  MetaStore& store_;
  std::map<Key, std::vector<LockedRange>> rows_;
  std::map<uint64_t, Held> of_attachment_;
  std::map<InodeId, std::set<Key>> under_lock_;
  size_t size_ = 0;
  ReleasedLocks released_;
};

}  // namespace picket
