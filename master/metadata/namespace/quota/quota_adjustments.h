// The files of each quota that are still being written or purged. A quota's row stores only a plain sum over its
// inodes, and the checks correct that sum by these figures.
//
// It is a cache, derived from the inodes and the write sessions. A batch only marks the inodes that it changes, and
// they are read again before the next use. Some changes also affect inodes that their batch does not name. Then a pass
// reads all open and deleted inodes again in steps, and only the quotas concerned wait for it. Runs on the master's
// executor.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "master/metadata/namespace/quota/quota_use.h"
#include "master/metadata/store/meta_store.h"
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
  // Calls Step until IsKnown holds. Neither may be called while a batch is being staged.
  Result<Sum> Of(InodeId quota);
  bool IsKnown(InodeId quota) const { return !pass_.IsFor(quota) && !next_.IsFor(quota); }
  // There is work for Step.
  bool busy() const { return pass_.due() || next_.due(); }
  Status Step();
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
  // Whether any inode may have a part in the quota's sum.
  bool MayHaveParts(InodeId quota) const { return !IsKnown(quota) || sums_.contains(quota); }
  // Any inode may have begun or ceased to count towards this quota.
  void Reread(InodeId quota) { next_.quotas.insert(quota); }
  void NoteRemoved(InodeId quota) { next_.quotas.erase(quota); }
  // Forgets everything: batches were undone, or were not passed to NoteBatch.
  void Invalidate();

  static constexpr size_t kInodesPerStep = 256;
  // Only this many inodes of the purge queue are tracked.
  static constexpr size_t kMaxDeleted = 16'384;

 private:
  struct Part {
    std::vector<InodeId> quotas;
    std::vector<InodeId> trash_of;  // these count only its open bytes
    Sum sum;
  };
  struct Pass {
    bool all = false;  // it is for every quota
    std::set<InodeId> quotas = {};
    std::string after = {};  // the last key of the purge queue, and then of the sessions
    size_t rows = 0;

    bool due() const { return all || !quotas.empty(); }
    bool IsFor(InodeId quota) const { return all || quotas.contains(quota); }
  };
  Status Refresh();
  Result<Sum> Read(InodeId id, const record::Inode& inode) const;
  void AddToSums(const Part& part, const Sum& more);

  MetaStore& store_;
  const Namespace& names_;
  Pass pass_;               // under way
  Pass next_{.all = true};  // not begun
  std::set<InodeId> stale_;
  std::map<InodeId, Part> parts_;  // by inode
  std::map<InodeId, Sum> sums_;    // by quota; none is zero
  Sum total_;                      // of all parts
};

}  // namespace picket
