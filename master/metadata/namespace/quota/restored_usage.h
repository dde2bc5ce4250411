// Keeps a file that was restored from a snapshot from counting twice towards a quota (I1040).
//
// The restored file shares its chunks with the one in the snapshot. Quotas counts the first and RetainedUsage the
// second, although the bytes are stored once. This class works out the excess, which is subtracted.
//
// 1. The members of a family (restored_copies.h) have a name and some chunks in common. Each member's name, and each
//    row or image that names such a chunk, is a *reference*. Quotas, RetainedUsage and DisplacedUsage count all
//    references.
// 2. A quota should count each live reference below it. If there is none, it should count a single one for all that
//    snapshots show there. The *credit* is what is counted beyond that.
// 3. When a batch changes or moves a member, its credit is dropped until it has been examined again. So the usage may
//    be too high for a moment, and is then reported as `shrinking`.
// 4. The recount of RetainedUsage examines everything. Its corrections take effect together when it ends.
// A cache in memory, which the first recount fills. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "master/metadata/namespace/quota/charge_table.h"
#include "master/metadata/namespace/quota/restored_copies.h"

namespace picket {

class RestoredUsage {
 public:
  RestoredUsage(MetaStore& store, const Namespace& names, const Quotas& quotas)
      : store_(store), names_(names), copies_(store, names), credit_(quotas), lapsed_(quotas), in_trash_(quotas) {}

  RestoredCopies& copies() { return copies_; }

  // No function that takes or returns a quota's sum may be called while a batch is being staged.
  Result<QuotaUse> CreditOf(InodeId quota);
  // Restored copies in the trash that the quota's usage includes already.
  Result<QuotaUse> TrashOf(InodeId quota) const { return in_trash_.Of(quota); }
  // The credit once the tree has moved into the quota. `inodes` are those in it that are not below a quota of their
  // own.
  Result<QuotaUse> CreditAfterMove(InodeId top, std::span<const InodeId> inodes, bool has_places, InodeId quota) const;
  // The credit may be too low, until Step or the first recount has ended.
  bool IsIncomplete() const;
  bool Mentions(InodeId directory) const;
  // See ChargeTable.
  bool SumsAreKnown() const { return credit_.IsKnown() && lapsed_.IsKnown() && in_trash_.IsKnown(); }
  Status StepSums() const;

  bool busy() const { return !changed_.empty(); }
  // Examines some of what batches have changed.
  Status Step();
  Status NoteBatch(const Batch& batch);
  // `position` is 0 for the name, or the index of a chunk plus 1.
  Status Examine(InodeId id, uint64_t position);
  // Batches were undone, or were not passed to NoteBatch.
  void Forget();

  void BeginRecount();
  // Also prunes the families. False at the end. REQUIRES: the batch is staged in this turn.
  Result<bool> Recount(Batch* batch);
  // Reads most of the rows that the next Recount will need (MetaStore::Preload).
  void TouchRows() const;
  void FinishRecount();

  static constexpr size_t kItemsPerStep = 128;  // fewer if there are many snapshots

 private:
  using Item = std::pair<InodeId, uint64_t>;  // an original and a position
  struct Reference {
    std::set<InodeId> shown;  // see RetainedUsage::PlacesOf
    InodeId quota = {};       // the nearest one that it counts to as a live reference
    bool trashed = false;
    auto operator<=>(const Reference&) const = default;
  };
  using Shape = std::vector<Reference>;
  // The references to one name or chunk.
  struct Shared {
    Shape shape;
    std::vector<InodeId> live;  // for each reference: its member, or 0 if it is an image
    QuotaUse use;
  };
  struct Part {
    std::map<Shape, size_t>::iterator shape;
    std::vector<InodeId> live;
    QuotaUse use;
  };
  // A row or an image that names a chunk.
  struct Place {
    InodeId member;
    uint64_t from = 0;
    uint64_t until = 0;  // 0: it is the present row
  };

  static void AddCredit(const Shape& shape, QuotaUse use, ChargeTable::Rows* rows);
  static void AddTrash(const Shape& shape, QuotaUse use, ChargeTable::Rows* rows);
  Result<std::vector<Shared>> Read(Item item) const;
  Result<Shared> ReadName(std::span<const InodeId> members) const;
  Status AddPlaces(InodeId member, uint64_t index, std::map<ChunkId, std::vector<Place>>* places) const;
  Result<Shared> ReadChunk(ChunkId id, uint64_t index, std::span<const Place> places) const;
  // REQUIRES: the member exists.
  Result<Reference> LiveReference(InodeId member, Result<std::set<InodeId>> shown) const;
  // `later`: the difference takes effect with FinishRecount.
  void Replace(Item item, std::vector<Shared> found, bool later);
  // The next position of a family at which a member or a part has something; otherwise the next row of the table.
  Result<Item> After(Item item) const;
  void NoteChanged(Item item);
  Status Prune(InodeId original, Batch* batch);

  MetaStore& store_;
  const Namespace& names_;
  RestoredCopies copies_;
  ChargeTable credit_;  // rows may be negative, modulo 2^64
  ChargeTable lapsed_;  // undoes what the recount has changed so far
  ChargeTable in_trash_;
  std::map<Shape, size_t> shapes_;  // with the number of their parts
  std::multimap<Item, Part> parts_;
  std::set<Item> changed_;
  std::optional<Item> recounted_;  // the last one
  bool counted_ = false;
};

}  // namespace picket
