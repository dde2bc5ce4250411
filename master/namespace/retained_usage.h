// The names and bytes that only snapshots retain, by the directory whose quotas they count towards (I225).
//
// 1. A name is retained once its inode has been removed, and a chunk once an image names it.
// 2. It is charged where the oldest snapshot shows it: to the nearest directory with a quota, or else to the snapshot's
//    directory. Moving a file before deleting it therefore charges nobody else (see also quota_displaced.h).
// 3. The table grows in the batch that retains something. It shrinks only through a recount from the images, which the
//    sweeper does in steps. Each activation recounts, because masters of earlier releases do not maintain the table.
// Nothing is counted while there are no quotas. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "master/namespace/quotas.h"
#include "master/namespace/snapshots.h"

namespace picket {

class RetainedUsage {
 public:
  using Table = std::map<InodeId, QuotaUse>;

  // Constructed after `snapshots`, so that it sees the images which they add to a batch.
  RetainedUsage(Env& env, MetaStore& store, Quotas& quotas, Snapshots& snapshots);
  // After those of `quotas` and `snapshots`.
  Status Load();

  const Table& all() const { return table_; }
  // `shown_in` is from Snapshots::ShownIn, and not empty.
  InodeId ChargedDirectory(const std::vector<InodeId>& shown_in) const;
  // What deleting the inode would free. For a large file in a snapshot this is a lower bound.
  Result<QuotaUse> FreedBy(InodeId id, const record::Inode& inode) const;
  // The bytes of the file's chunks after `index` (or of all) that no snapshot shows, with the same bound.
  Result<uint64_t> UnretainedBytes(InodeId file, std::optional<uint64_t> index) const;
  // What snapshots would retain if this chunk of the file changed.
  Result<uint64_t> RetainedByChange(InodeId file, uint64_t index) const;

  void RequestRecount();
  bool recount_due() const { return requested_ || recount_.has_value(); }
  // A snapshot has been removed and is still counted.
  bool MayShrink() const;

  void BeginRecount();
  // For each image that is still needed, in key order. `shown_in` is from Snapshots::ShownIn.
  Status Recount(std::string_view key, const record::Row& image, const std::vector<InodeId>& shown_in);
  // All images of the rows up to `key` have been passed to Recount, or were not needed.
  void RecountedThrough(std::string_view key);
  // REQUIRES: nothing was staged since the last image was read.
  void FinishRecount(Batch* batch);

 private:
  struct Progress {
    Table table;
    std::string through;     // later changes of the rows up to this one go into `table` too
    std::string last_inode;  // an inode counts once, however many images it has
  };

  void Account(Batch* batch);
  Status AccountRow(const std::string& key, Table* added);
  // `place` is the value of a row of keys::kFileChunks.
  Result<uint64_t> BytesOf(std::string_view place) const;
  void Store(Batch* batch, InodeId directory, QuotaUse use);

  Env& env_;
  MetaStore& store_;
  Quotas& quotas_;
  Snapshots& snapshots_;
  Table table_;
  bool requested_ = false;
  std::optional<Progress> recount_;
};

}  // namespace picket
