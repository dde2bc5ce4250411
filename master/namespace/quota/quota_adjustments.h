// What distinguishes the usage that a quota enforces from the stored sum over its inodes.
//
// A cache, derived from the inodes and the write sessions. A batch only marks the inodes that it
// changes, and they are read again before the next use. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "master/namespace/quota/quota_use.h"
#include "master/store/meta_store.h"
#include "proto/records.pb.h"

namespace picket {

class Namespace;

class QuotaAdjustments {
 public:
  QuotaAdjustments(MetaStore& store, const Namespace& names) : store_(store), names_(names) {}

  struct Sum {
    QuotaUse unfinished;      // new files that are still open, other than overwrites
    QuotaUse overwrites;      // pending ones, which are checked when they close
    uint64_t open_bytes = 0;  // the capacity of the chunks that are open, admitted or being cut
    uint64_t purging = 0;     // inodes in the purge queue that still count

    Sum& operator+=(const Sum& more);
    Sum& operator-=(const Sum& less);
    bool operator==(const Sum&) const = default;
  };
  // Not while a batch is being staged.
  Result<Sum> Of(InodeId quota);
  Result<uint64_t> OpenBytesOfFile(InodeId id, const record::Inode& inode) const;
  // The pending overwrites that the last call of Of counted.
  std::vector<InodeId> OverwritesIn(InodeId quota) const;

  // Call first when a batch is staged.
  void NoteBatch(const Batch& batch);
  void NoteChanged(InodeId id) { stale_.insert(id); }
  // It counts towards other quotas than before.
  void NoteMoved(InodeId id) {
    if (parts_.contains(id)) stale_.insert(id);
  }
  // Any inode may count towards other quotas than before.
  void Invalidate() { valid_ = false; }

  // No more of the purge queue is tracked.
  static constexpr size_t kMaxDeleted = 16'384;

 private:
  struct Part {
    std::vector<InodeId> quotas;
    std::vector<InodeId> trash_of;  // these count only its open bytes
    Sum sum;
  };
  Status Refresh();
  Status MarkAll();
  Result<Sum> Read(InodeId id) const;

  MetaStore& store_;
  const Namespace& names_;
  bool valid_ = false;
  std::set<InodeId> stale_;
  std::map<InodeId, Part> parts_;  // by inode
  std::map<InodeId, Sum> sums_;    // by quota
  Sum total_;                      // of all parts
};

}  // namespace picket
