// The small replicas of one data directory, packed as records (put_record.h) into shared files: DIR/puts/<segment>.
//
// Replicas that arrive while the disk is busy share one write and one sync. A record holds its replica's slot, and its
// head is overwritten in place when the slot changes, so a deletion needs no space. A replica leaves for files of its
// own only when it is reopened. Compaction copies what is still needed of a segment to the newest one.
//
// 1. A record is durable before Add returns, if a sync is asked for. A failed write or sync ends its segment, and the
//    log goes on in a new one after a pause (I244).
// 2. No record changes while a second copy of it can be found (I208). Compaction works backwards from a segment's end:
//    it syncs the copies and then hides the originals with an end mark. A start discards one of two copies.
// 3. An entry of a segment's index is durably marked as outdated before its record changes (I209).
// 4. A chunk's last trace may go only if no record could take its place at the next start (MayForget).
// 5. No record is added to a segment that somebody has removed. If it is open, compaction rescues it (I1061).
// Every change of a file is made in a turn of `turns_`. Runs on the chunkserver's executor.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/disk/disk_queue.h"
#include "chunkserver/replica/put_segment.h"
#include "chunkserver/replica/quarantine_index.h"
#include "common/env/sync.h"

namespace picket::cs {

struct PutLogLimits {
  uint64_t segment_bytes = 64 << 20;
  uint64_t step_bytes = 256 << 10;  // that one step of a compaction copies
};

class PutLog : public std::enable_shared_from_this<PutLog> {
 public:
  // Compaction waits in `queue`, if there is one.
  PutLog(Env& env, std::string dir, std::string cluster, PutLogLimits limits, std::shared_ptr<DiskQueue> queue = nullptr)
      : env_(env),
        dir_(std::move(dir)),
        cluster_(std::move(cluster)),
        limits_(limits),
        queue_(std::move(queue)),
        turns_(env),
        changers_(env) {}
  PutLog(const PutLog&) = delete;

  // Reads what earlier processes left, and returns the records that are needed, all durable. A chunk may have several.
  // Fails if the directory cannot be listed, or for a resource shortage. Resume must follow once they are judged.
  Task<Result<std::vector<PackedPtr>>> Load();
  void Resume();
  // The directory is served no more. After Idle, nothing more is written to it.
  void Close();
  Task<> Idle();

  bool Takes(uint64_t size) const { return !paused() && !closed_ && size > 0 && size <= kMaxPutData; }
  // A new record with these bytes: `crcs` are those of their blocks. kNoSpace: nothing has changed.
  Task<Result<PackedPtr>> Add(Slot slot, Buffer data, std::vector<uint32_t> crcs, bool sync);

  Slot SlotOf(const Packed& packed) const;
  // The same, but what the index said if the record has turned out to differ.
  Slot IndexedSlotOf(const PackedPtr& packed) const;
  // Reads the record's own head, unless that is known. A damaged head makes a live replica corrupt.
  Task<Status> Confirm(PackedPtr packed);
  Task<Result<std::shared_ptr<DataPlace>>> Open(PackedPtr packed);
  // Not verified. kCorrupt if the segment ends before the data does.
  Task<Result<Buffer>> Read(PackedPtr packed);
  // The checksum of each block, likewise.
  Task<Result<std::vector<uint32_t>>> ReadCrcs(PackedPtr packed);
  // Repairs a record's table or data in place, durably. `offset` counts from the start of its table.
  Task<Status> Patch(PackedPtr packed, uint64_t offset, Buffer bytes);

  // Adds these flags to the record, and replaces its slot if there is one. Durable on return, with the record's data,
  // and needs no free space. After a failure a start may find the old head or the new one. Concurrent changes in one
  // segment share their syncs.
  Task<Status> Change(PackedPtr packed, uint16_t flags, std::optional<Slot> slot = std::nullopt);
  // The same for a record that has lost its marks to something newer. If the disk refuses, the change is made in
  // memory, and MayForget fails until compaction has caught up.
  Task<> Release(PackedPtr packed, uint16_t flags, std::optional<Slot> slot = std::nullopt);
  // Its replica is corrupt, and the disk cannot be told: compaction may copy it without its data.
  void GiveUp(Packed* packed);
  // Something in the directory cannot be judged before the next start. MayForget fails until then.
  void Keep() { kept_ = true; }
  Task<Status> MayForget();

  // The records whose data is in quarantine. The quarantine adds them. The log keeps the order right when a record
  // changes, and erases one whose data has left.
  QuarantineIndex<PackedPtr>& quarantined() { return quarantined_; }

  // Starts the rescue of the record's segment, or of the newest one, if it is open and its name is gone.
  Task<> CheckName(PackedPtr packed = nullptr);
  // Segments whose records would be lost with this process.
  size_t removed_segments() const { return removed_.size(); }

  // While the disk lacks room, less garbage is worth a compaction.
  void SetTight(bool tight);
  struct Totals {
    uint64_t segments = 0;
    uint64_t bytes = 0;
    uint64_t garbage = 0;
    uint64_t due = 0;        // of the garbage, what compaction is about to free
    uint64_t compacted = 0;  // bytes copied since the start
  };
  Totals totals() const;
  // Why a segment could not be compacted or indexed at its last attempt; null if there is none.
  const Error* tidy_failure() const { return segments_.contains(failed_segment_) && failure_ ? &*failure_ : nullptr; }

  static constexpr size_t kMaxGroup = 8 << 20;     // shares one sync
  static constexpr size_t kRecordsPerTurn = 4096;  // before other tasks run
  static constexpr size_t kMaxChanges = 256;       // that share their syncs
  static constexpr size_t kMaxTransfer = 1 << 20;  // in one read or write
  static constexpr uint64_t kFillAhead = 1 << 20;  // zeros: a sync of bytes within the file has no new length to write
  static constexpr size_t kLargeWrite = 512 << 10;  // so many bytes are neither copied nor preceded by zeros
  static constexpr uint64_t kUsualRecordBytes = 1 << 20;  // the spare file grows only when a record is larger
  static constexpr Nanos kTidyEvery = 1s;
  static constexpr Nanos kQuietFor = 10s;  // before a compaction, because deletions come in runs
  static constexpr Nanos kRetryAfter = 30s;
  static constexpr Nanos kPauseWhenFull = 1s;
  static constexpr size_t kMaxSmall = 8;  // segments of less than 1/64 of the limit; every start leaves one

 private:
  using Segment = PutSegment;
  using SegmentPtr = std::shared_ptr<Segment>;
  struct Entry {
    PutRecord record;
    std::string table;
    Buffer data;
    PackedPtr packed;  // gets the record's new place
    bool sync = false;
    std::optional<Status> result;
  };
  using EntryPtr = std::shared_ptr<Entry>;
  struct HeadChange {
    PackedPtr packed;
    uint16_t flags = 0;
    std::optional<Slot> slot;
    std::optional<Status> result;
  };
  using ChangeGroup = std::vector<std::shared_ptr<HeadChange>>;

  bool paused() const { return env_.Now() < paused_until_; }
  void Pause(const Error& cause);

  // put_log.cc. Those that write REQUIRE a turn.
  Task<> WriteGroup();
  Task<Status> Write(const std::vector<EntryPtr>& group);
  Task<Status> WriteLarge(SegmentPtr segment, EntryPtr entry, uint64_t at);
  Task<Status> MakeRoom(uint64_t size);
  Task<Status> Fill(uint64_t size);
  Task<Status> Begin(bool from_spare);
  void Roll();
  void Rescue(const SegmentPtr& segment);
  // Unless the disk has been unmounted or wiped.
  Task<Status> MakeDirectoryAgain();
  // What follows the segment's `end` is in doubt, or has been copied: no record changes until it is hidden.
  void Cut(const SegmentPtr& segment);
  Task<Status> FinishCuts();
  // Writes the end mark, or removes a segment that is empty.
  Task<Status> End(SegmentPtr segment);
  // Takes the record out of quarantined_; false if it was not there.
  bool Unlist(Packed* packed);
  // The only way to change the ID, the time of deletion or the size of a record that may be in quarantined_.
  void Set(Packed* packed, PutRecord record);
  // `head`: what was read at the record's offset.
  void Believe(Packed* packed, std::string_view head);
  Task<Result<std::shared_ptr<File>>> OpenFile(SegmentPtr segment);
  Status Serving() const;
  // Lets go of a closed log's records in steps; its destructor would do so in one.
  static Task<> DropRecords(std::shared_ptr<PutLog> self);

  // put_log_change.cc
  // The oldest waiting change, and others of different records in the same segment.
  ChangeGroup TakeChanges();
  // Returns the result of those changes that it has not given a result of their own. REQUIRES: a turn.
  Task<Status> Rewrite(ChangeGroup group);
  // A change in place has failed.
  void Drain(const SegmentPtr& segment);

  // put_log_start.cc
  Task<Status> TakeOver(uint64_t number, bool has_index);
  Task<Status> Scan(SegmentPtr segment, File* file, uint64_t size);
  Task<Result<Buffer>> ReadAll(SegmentPtr segment, File* file, uint64_t size);

  // put_log_index.cc
  // kCorrupt if the index does not fit the segment. Adds records only if it succeeds.
  Task<Status> LoadIndex(SegmentPtr segment, File* file, uint64_t size);
  Task<Status> WriteIndex(SegmentPtr segment);
  // Entries that are `outdated` are durable on return, or else the index is gone.
  Task<Status> WriteEntries(SegmentPtr segment, ChangeGroup group, bool outdated);
  Task<Status> RemoveIndex(SegmentPtr segment);

  // put_log_compaction.cc
  void Wake();
  static Task<> Tidy(std::shared_ptr<PutLog> self);
  // False when nothing is left to do.
  Task<bool> TidyOnce();
  Task<Status> Finish(SegmentPtr segment);
  Task<> MakeSpare();
  // Has the spare file grow, if compaction could not move a record of this size within it.
  void NoteRecordSize(uint64_t size);
  bool Due(const Segment& segment) const;
  Task<Status> Compact(SegmentPtr segment);
  Task<Status> CompactStep(SegmentPtr segment);
  Task<Result<EntryPtr>> CopyOf(PackedPtr packed, File* file, bool* readable);
  std::string SparePath() const { return dir_ + "/spare"; }

  Env& env_;
  const std::string dir_;
  const std::string cluster_;
  const PutLogLimits limits_;
  const std::shared_ptr<DiskQueue> queue_;
  FifoLock turns_;
  FifoLock changers_;  // only one waits for a turn, so new records wait for at most one group of changes
  std::deque<EntryPtr> waiting_;
  ChangeGroup changes_;              // waiting, the oldest first
  Mono paused_until_ = Mono::min();  // no records are added before
  Error pause_cause_;
  std::map<uint64_t, SegmentPtr> segments_;
  SegmentPtr current_;
  std::deque<SegmentPtr> cuts_;
  std::map<uint64_t, std::shared_ptr<File>> removed_;  // by segment; kept open until it is compacted
  QuarantineIndex<PackedPtr> quarantined_;
  std::map<PackedPtr, Slot> refuted_;  // only damage adds to it, and compaction removes from it
  size_t stale_segments_ = 0;
  uint64_t compacted_ = 0;
  uint64_t largest_record_ = kUsualRecordBytes;  // a bound
  uint64_t failed_segment_ = 0;
  std::optional<Error> failure_;
  bool resumed_ = false;
  bool tidying_ = false;
  bool woken_ = false;
  bool tight_ = false;
  bool has_spare_ = false;
  bool kept_ = false;
  bool closed_ = false;
};

}  // namespace picket::cs
