// Files and directories that have been moved away from where a snapshot shows them. They go on counting towards the
// quotas of that old place (I225).
//
// 1. Suppose that /a/f is in a snapshot of /a, moves to /b, and is deleted. Then only the snapshot keeps it, and it
//    counts towards /a. If it had stopped counting there when it moved, a deletion in /b would raise the usage of /a.
// 2. A tree that has moved is examined in steps (I247). A query takes at most one; the sweeper takes the rest.
// 3. Until then the quotas that the tree has left count all of it, so their usage is never too low.
// 4. The replicas that snapshots keep beyond a file's own factor count in the same way (snapshot_replication.h).
// A cache in memory, which the recount of RetainedUsage fills after a start. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/quota/charge_table.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

class Namespace;

// Removes the places at which the file still has a hard link. It is not charged there, but has not left them either.
Status ErasePlacesOfOtherNames(const Namespace& names, InodeId id, std::set<InodeId>* places);

class DisplacedUsage {
 public:
  DisplacedUsage(MetaStore& store, const Namespace& names, const Quotas& quotas)
      : store_(store), names_(names), table_(quotas) {}

  // This and the next three must not be called while a batch is being staged.
  Result<QuotaUse> Of(InodeId quota);
  // Examines what has moved since the last call, or leaves it to Step if it is too much.
  Status Refresh();
  Status Step();
  // The recount has met an inode that a snapshot shows in another directory, or with a higher factor.
  Status NoteFound(InodeId id);

  // Reads most of what the next Step will (MetaStore::Preload).
  void TouchRows() const;
  // There is work for Step. Meanwhile the usage may be too high.
  bool busy() const { return !fresh_.trees.empty() || !backlog_.trees.empty() || reread_from_.has_value(); }
  const ChargeTable& table() const { return table_; }
  // Adds the inode's share of each row of the table.
  void AddShares(InodeId id, ChargeTable::Rows* shares) const;
  // The bytes of `quota` that snapshots keep as the file's replicas above the factor `from`, up to the factor `to`.
  Result<uint64_t> ExtraReplicaBytes(InodeId file, uint32_t from, uint32_t to, InodeId quota) const;
  // Whether the table may lack something that has left a place in this tree.
  Result<bool> IsIncomplete(InodeId top) const;

  // The inode has moved, or has another replication factor.
  void NoteChanged(InodeId id);
  // Charges `use` to the quota for the time being, until the moves so far have been examined (rule 3).
  void Hold(InodeId quota, QuotaUse use) { fresh_.held[quota] += use; }
  // The same for each quota that the file counts towards here.
  void HoldForFile(InodeId id, QuotaUse use);
  // The row of an inode or of a file's chunk passes to RetainedUsage.
  void Drop(std::string_view key);
  // Everything that is known is examined again.
  void Reread();

  static constexpr size_t kPage = 64;          // rows of one scan
  static constexpr size_t kWorkPerStep = 128;  // rows; fewer if there are many snapshots

 private:
  using Item = std::pair<InodeId, uint64_t>;  // with kName, or the index of a chunk plus 1
  static constexpr uint64_t kName = 0;
  struct Part {
    ChargeTable::Rows::const_iterator row;
    QuotaUse use;
    uint32_t extra_replica = 0;  // which replica, if it is one beyond the file's factor
  };
  struct Work {
    std::map<InodeId, std::string> trees;  // with the key of the last entry or chunk that was examined
    std::map<InodeId, QuotaUse> held;      // by quota
  };

  size_t Budget() const;
  bool MayGoOn(size_t done, const RowBudget& rows) const;
  Status Advance(Work* work);
  Status ExaminePage(InodeId id, Work* work, size_t* done);
  Status Examine(Item item);
  Status ExamineExtraReplicas(Item item, uint32_t file_factor, uint64_t length);
  // Whether the inode is displaced, has restored copies, or is a file that has extra replicas or had them.
  Result<bool> MayCount(InodeId id) const;
  void Add(Item item, const Charge& charge, QuotaUse use, uint32_t extra_replica);
  void Forget(Item item);
  void Wake() const;

  MetaStore& store_;
  const Namespace& names_;
  ChargeTable table_;
  std::multimap<Item, Part> parts_;
  Work fresh_;
  Work backlog_;
  std::optional<Item> reread_from_;
  bool reread_again_ = false;
};

}  // namespace picket
