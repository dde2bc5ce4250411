// The names and bytes that only snapshots retain, by the places where they show them (I225).
//
// 1. A name is retained once its inode has been removed, and a chunk once an image names it.
// 2. It counts once towards the quotas of every place where a snapshot shows it, as it did before it was deleted
//    (displaced_usage.h). So neither deleting it nor removing a snapshot raises any usage.
// 3. The table grows in the batch that retains something. It shrinks only through a recount from the images, which the
//    sweeper does in steps. Each activation recounts, because masters of earlier releases do not maintain the table.
// Nothing is counted while there are no quotas. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "master/metadata/namespace/quota/quotas.h"
#include "master/metadata/namespace/snapshots/snapshots.h"

namespace picket {

class RetainedUsage {
 public:
  using Table = ChargeTable::Rows;

  RetainedUsage(Env& env, MetaStore& store, const Namespace& names, Quotas& quotas, Snapshots& snapshots);
  // After those of `quotas` and `snapshots`.
  Task<Status> Load();

  const Table& all() const { return table_.rows(); }
  const ChargeTable& table() const { return table_; }
  // The key of a row of the stored table.
  static std::string KeyOf(const Charge& charge);
  // Where snapshots show the present row of an inode or of a file's chunk: their directories, and the directories with
  // a quota between those and the row.
  Result<std::set<InodeId>> PlacesOf(std::string_view key) const;
  // The same for the snapshots of the revisions from `from` to below `until`.
  Result<std::set<InodeId>> PlacesOf(std::string_view key, uint64_t from, uint64_t until) const;
  // Whether a snapshot shows the present row at a place that the quota covers.
  Result<bool> IsShownIn(std::string_view key, InodeId quota) const;
  Result<bool> Covers(InodeId quota, Result<std::set<InodeId>> places) const;
  // The stored bytes of the file, of one replica, that count towards `quota` because snapshots show them there. For a
  // large file this is an upper bound.
  Result<uint64_t> ShownBytes(InodeId file, uint64_t stored_bytes, InodeId quota) const;
  // What deleting the inode would free in `quota`. For a large file in a snapshot this is a lower bound.
  Result<QuotaUse> FreedBy(InodeId id, const record::Inode& inode, InodeId quota) const;
  // The bytes of the file's chunks after `index` (or of all) that no snapshot shows there, with the same bound.
  Result<uint64_t> UnretainedBytes(InodeId file, std::optional<uint64_t> index, InodeId quota) const;
  // How much more snapshots would retain there if this chunk of the file changed.
  Result<uint64_t> RetainedByChange(InodeId file, uint64_t index, InodeId quota) const;

  void RequestRecount();
  bool recount_due() const { return requested_ || recount_.has_value(); }
  // A snapshot has been removed and is still counted.
  bool MayShrink() const;

  void BeginRecount();
  // For each image that is still needed, in key order. It is the row of the revisions from `from` to below `until`.
  Status Recount(std::string_view key, const record::Row& image, uint64_t from, uint64_t until);
  // All images of the rows before `key`, and perhaps some of its own, have been passed to Recount, or were not needed.
  void RecountedThrough(std::string_view key);
  // REQUIRES: nothing was staged since the last image was read.
  void FinishRecount(Batch* batch);

 private:
  struct Progress {
    Table table;
    std::string through;     // later changes of the rows before this one go into `table` too
    std::string last_inode;  // an inode counts once, however many images it has
  };

  // Puts a stored row into the table. An empty value removes it.
  Status KeepRow(std::string_view key, const std::string& value);
  void Account(Batch* batch);
  Status AccountRow(const std::string& key, Table* added);
  // The revision of the newest snapshot that shows the file at such a place; 0 if none does.
  Result<uint64_t> NewestShowing(InodeId file, InodeId quota) const;
  // Of the file's first rows in keys::kFileChunks after that key, those that no snapshot shows there.
  Result<std::vector<MetaRow>> UnshownPlaces(InodeId file, std::string_view after, InodeId quota) const;
  // `place` is the value of a row of keys::kFileChunks.
  Result<uint64_t> BytesOf(std::string_view place) const;
  void Store(Batch* batch, const Charge& charge, QuotaUse use);

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  Quotas& quotas_;
  Snapshots& snapshots_;
  ChargeTable table_;
  bool requested_ = false;
  std::optional<Progress> recount_;
};

}  // namespace picket
