// Snapshots of directories and files: what they show is kept when it changes, in the batch that changes it.
//
// 1. A snapshot is one row, whatever it shows: its directory as everything below it was at the revision of that row's
//    batch. So it is taken in one batch, and readers see all of it or none.
// 2. The store shows each batch to Keep before it is staged. A row of the tree (an entry, an inode, its attributes, a
//    place in a file) that a snapshot shows and that has no image since leaves one (past.h). So whatever changes a
//    row, now or later, changes no snapshot.
// 3. A chunk that leaves its file while a snapshot shows it does not become garbage: it gets a place in kKeptInode, a
//    file without a name, and is repaired, scrubbed and moved like any other. Exactly one image names it.
// 4. The bytes of a chunk are not in these tables. Whoever would change those of a sealed one asks CheckOwn first, in
//    one go with what makes it changeable; chunk_copier.h gives the snapshots a copy.
// 5. While a snapshot is being taken no writer gets a grant in its tree (Hold), so it waits for no new writers.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/metadata/namespace/snapshots/past.h"
#include "master/metadata/namespace/snapshots/schedule_table.h"
#include "master/metadata/namespace/snapshots/snapshot_ancestry.h"
#include "master/metadata/namespace/snapshots/unseen_inodes.h"
#include "master/metadata/store/meta_store.h"
#include "proto/records.pb.h"

namespace picket {

inline constexpr InodeId kKeptInode{2};  // ids of files begin far above it

class Snapshots {
 public:
  Snapshots(Env& env, MetaStore& store);
  // After MetaStore::Open.
  Task<Status> Load();

  // By the revision that each shows.
  const std::map<uint64_t, record::Snapshot>& all() const { return snapshots_; }
  // The revision; kNow: there is none of that name.
  uint64_t Find(InodeId directory, std::string_view name) const;
  // Whether there is one of the directory, or of a file in it.
  bool HasAny(InodeId directory) const { return index_.directories().contains(directory); }
  // Such a directory at or below `top`; 0 if there is none.
  Result<InodeId> FindWithin(InodeId top) const { return ancestry_.FindWithin(top); }
  const SnapshotIndex& index() const { return index_; }
  const ScheduleTable& schedules() const { return schedules_; }
  ScheduleTable& schedules() { return schedules_; }
  // How many rows a step may take that would take `rows` without snapshots. Each costs a look at every directory
  // above it, as each snapshot shows that. It is an estimate for sizing a batch: a RowBudget cannot end that work,
  // which is done only when the batch is staged.
  size_t StepSize(size_t rows) const;

  // Of everything as it is. REQUIRES: nothing in the batch changes the tree, and each open chunk in it is hidden.
  void Add(Batch* batch, record::Snapshot snapshot);
  // The snapshot that this batch adds shows no chunk at that place.
  void HideChunk(Batch* batch, InodeId file, uint64_t index) const;
  // What only it shows is given back later (snapshot_sweeper.h).
  void Remove(Batch* batch, std::span<const uint64_t> revisions);
  // It leaves its schedule, also if the name stays.
  void Rename(Batch* batch, uint64_t as_of, std::string name);
  // Hadoop's tools ask which directories are snapshottable: those with snapshots, and those that are marked.
  const std::set<InodeId>& snapshottable() const { return snapshottable_; }
  const std::set<InodeId>& marked() const { return marked_; }
  void SetMarked(Batch* batch, std::set<InodeId> directories);
  // Signalled when the sweeper has work, possibly before the batch is staged.
  Signal& sweep_due() const { return sweep_due_; }

  // Whether a snapshot of a revision from `from` to below `until` shows the row.
  Result<bool> Shows(std::string_view key, uint64_t from, uint64_t until) const;
  // Where those show it: each one's directory, and the inodes from the row's own up to there that are `wanted`.
  Result<std::set<InodeId>> ShownIn(std::string_view key, uint64_t from, uint64_t until,
                                    const std::function<bool(InodeId)>& wanted) const;
  // The newest snapshot below `until` of those that `any` asks for; 0 if there is none. `any` is given ranges as Shows
  // is.
  Result<uint64_t> Newest(uint64_t until, const std::function<Result<bool>(uint64_t, uint64_t)>& any) const;
  // The revision of the row's newest image; 0 if it has none.
  Result<uint64_t> NewestImage(std::string_view key) const;
  // Whether one shows the row as it is now.
  Result<bool> ShowsNow(std::string_view key) const;
  // Before a large batch that changes the inode: finds out whether any shows it, and its depth for StepSize. Errors are
  // left to that batch.
  void PrepareChange(InodeId id) const;
  // For LinkPaths: remembers where the snapshots show a directory, so that a file's further name in it costs no walk.
  // `wanted` must include whatever ShownIn is asked for until ForgetWays.
  Status SaveWaysOf(InodeId directory, const std::function<bool(InodeId)>& wanted) const;
  bool HasWaysOf(InodeId directory) const { return snapshots_.empty() || saved_ways_.contains(directory); }
  void ForgetWays() const { saved_ways_.clear(); }

  // kSuperseded: a snapshot shows the content of this sealed chunk, which must be copied before it is changed.
  Status CheckOwn(ChunkId chunk, const record::Chunk& record) const;
  // Snapshots show `copy` in place of what the chunk holds now.
  void ShowCopy(Batch* batch, const record::Chunk& record, ChunkId copy) const;

  // Nothing is opened below the directory (or of the one file in it) as long as the result lives.
  std::shared_ptr<void> Hold(const record::Snapshot& wanted);
  // kWaitingFor: the file is held.
  Status CheckMayOpen(InodeId file) const;

 private:
  // From a row up to the root, as it was at a revision: directories, and what is in each of them on the way.
  using Steps = std::vector<std::pair<InodeId, std::string>>;
  static bool Meets(const Steps& steps, const record::Snapshot& snapshot);
  struct Way {
    // One for each name of a file (I324), and at least one. A branch ends where it joins an earlier one.
    std::vector<Steps> branches;
    uint64_t until = kNoEnd;
    bool partial = false;  // only at kNow: the branches are too long for one step, so it may meet any snapshot
    bool Meets(const record::Snapshot& snapshot) const;
    // See ShownIn. `top` is a directory on it.
    void AddPlaces(InodeId top, const std::function<bool(const Steps::value_type&)>& is_shown,
                   const std::function<bool(InodeId)>& wanted, std::set<InodeId>* places) const;
  };
  // An inode's directories and names at the revisions from `from` to below `until`.
  struct Link {
    Steps names;
    uint64_t from = 0;
    uint64_t until = kNoEnd;
    bool joined = false;  // from several images, so it is costly to find again
  };
  Result<Link> LinkAt(InodeId id, uint64_t at) const;
  void Remember(InodeId id, Link link) const;
  // It may leave out directories that have no snapshot and are not `wanted`.
  Result<Way> WayUp(std::string_view key, uint64_t at, const std::function<bool(InodeId)>& wanted = {}) const;
  // To the last of a run of such directories.
  struct Jump {
    InodeId to;
    uint64_t until = kNoEnd;
    size_t levels = 0;
  };
  Result<Jump> JumpFrom(InodeId id, uint64_t at, const std::function<bool(InodeId)>& wanted) const;

  Status LoadMarksAndSchedules();
  // These change only memory. An empty `value` is no snapshot.
  Status ReadRow(std::string_view key, const std::optional<std::string>& value);
  void Insert(uint64_t as_of, record::Snapshot snapshot);
  void Erase(uint64_t as_of);
  void ReplaceMarked(std::set<InodeId> directories);
  void Keep(Batch* batch) const;
  // Whether snapshots show the file, and it has neither a place nor the image of one from `first` on.
  bool ShowsEndBefore(const std::string& first) const;
  Status KeepRow(Batch* batch, const std::string& key, const std::optional<std::string>& after) const;
  Status DropAbsenceImage(Batch* batch, const std::string& key) const;
  Status KeepChunk(Batch* batch, ChunkId chunk) const;

  Env& env_;
  MetaStore& store_;
  std::map<uint64_t, record::Snapshot> snapshots_;
  std::vector<std::pair<record::Snapshot, std::weak_ptr<void>>> held_;
  std::set<InodeId> marked_;
  std::set<InodeId> snapshottable_;
  SnapshotIndex index_;
  mutable SnapshotAncestry ancestry_{store_, index_};
  ScheduleTable schedules_;
  mutable Signal sweep_due_;
  // Rows of one directory share their way up. By inode and Link::until. They end in the past, which does not change.
  mutable std::map<std::pair<InodeId, uint64_t>, Link> links_;
  // By the arguments of JumpFrom, while the hooks see the large batch of that revision.
  mutable std::map<std::tuple<InodeId, uint64_t, bool>, Jump> jumps_;
  mutable uint64_t jumps_revision_ = 0;
  // By directory and Way::until, for all snapshots: the steps above it that have a snapshot or are wanted.
  mutable std::map<InodeId, std::map<uint64_t, Steps>> saved_ways_;
  mutable UnseenInodes unseen_;
  mutable size_t deepest_ = 0;  // the most levels that WayUp has passed
};

}  // namespace picket
