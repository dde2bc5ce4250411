// One replica on disk: <chunk>.data, pure bytes, and <chunk>.meta (replica_format.h); blocks that were
// overwritten, or synced few by few, and are not yet in place: <chunk>.redo (redo_log.h). Every durable change of a
// replica is a method here.
//
// 1. The mark in the slot never goes back. A change of marks or state becomes visible in memory only
//    after the slot is durable.
// 2. What a slot promises is durable before the slot: data, then the CRC page, then the slot. Or all at once, and the
//    slot is tentative: a start believes it as far as the bytes are there (replica_sync.cc).
// 3. Bytes below the slot's durable length are not changed in place: they are given up by a slot first, or
//    their blocks' new content is durable in the redo file. A block is old or new, never torn.
// 4. A failed sync is never retried: what was written since the last good one may be gone although reads
//    still show it. The replica is given up (kCorrupt in memory) and said to be.
// 5. A write that failed for space changes nothing that is promised.
// 6. A crash of the process loses nothing that Append or Overwrite has returned for; a power cut nothing
//    that a sync, a seal or a mark covers.
//
//   Create ─▶ open ──Append──▶ open ──Seal──▶ sealed ──Raise(reopen)──▶ open
//               ├─ Raise(recovering) ─▶ recovering ──Finish──▶ sealed
//               │  Overwrite, Raise, Cut, SyncUpTo keep the state
//               └─ Entomb ─▶ tombstone;   MarkCorrupt, a failed sync ─▶ corrupt ──ClearCorrupt──▶ sealed
//                                                                    └──Revive──▶ recovering
//
// REQUIRES, unless said otherwise: the caller holds the chunk's lock, and Load succeeded.
// Runs on the chunkserver's executor.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "chunkserver/disk/dir_sync.h"
#include "chunkserver/disk/replica_format.h"
#include "chunkserver/disk/replica_index.h"
#include "chunkserver/fence/fence.h"
#include "chunkserver/replica/put_segment.h"
#include "chunkserver/replica/redo_log.h"
#include "common/base/probe_chunk.h"
#include "common/env/sync.h"
#include "common/env/volume.h"

namespace picket::cs {

// What an order writes into the slot together.
struct Marking {
  Version version;
  Generation generation;
  ReplicaState state = ReplicaState::kOpen;
  Incarnation raised_in;
  Epoch epoch;
  uint64_t revision = 0;
};

// What a tombstone remembers of the deletion: until nothing of that time can come late any more (F21).
struct Retirement {
  int64_t wall_ns = 0;
  Incarnation boot;
  Epoch epoch;       // of the master that ordered it
  uint64_t key = 0;  // the newest that signs client tokens, as far as is known here
  Retired why = Retired::kUnknown;
};

// Bytes as they were appended.
struct Appended {
  uint64_t offset = 0;
  Buffer bytes;
};

class PutLog;

class ReplicaFile {
 public:
  // A replica that exists; the directory of `names` holds both files. Nothing is opened.
  ReplicaFile(Env& env, std::shared_ptr<DirSync> names, Slot slot);
  ReplicaFile(const ReplicaFile&) = delete;

  // Makes both files and the first slot durable, or nothing. With `over`, the
  // slot of a tombstone, its meta file is taken over and the marks in it stay until the new slot is
  // durable. `slot` needs no sequence, lengths or lineage. A copy, whose length is known, has space for the whole
  // chunk from here on; what a client writes only when it has become more than kSmall. kNoSpace, kIoError;
  // kAlreadyExists: a file of that name is there, which stays.
  static Task<Result<std::unique_ptr<ReplicaFile>>> Create(Env* env, std::shared_ptr<DirSync> names,
                                                           Slot slot, const Slot* over);

  const Slot& slot() const { return slot_; }
  Marks marks() const;
  uint64_t length() const { return length_; }  // applied; not necessarily durable
  // There are blocks whose content is in the redo file.
  bool pending() const { return redo_ && !redo_->entries().empty(); }
  // Bytes beyond the slot's durable length are in the redo file (replica_tail.cc).
  bool tail_logged() const { return redo_ && !redo_->tail().empty(); }
  // Where that tail ends, or else the durable length. So many bytes survive a power cut when no sync is under way.
  uint64_t logged_length() const;
  bool dirty() const { return length_ != slot_.durable_length || pending(); }
  // Bytes were replaced since it was last sealed, or created. Survives a crash as the bytes do.
  bool overwritten() const { return slot_.overwritten || pending(); }

  // Opens both files and reads the CRC table; nothing when that is done. kCorrupt when they do not fit
  // the slot (the replica is marked so).
  Task<Status> Load();
  bool loaded() const { return open_ != nullptr; }
  // True if memory holds nothing that the files do not.
  bool CanUnload() const;
  void Unload() {
    open_.reset();
    redo_.reset();
  }

  // After a start, before anything else: finds the longest verified prefix. A replica whose bytes below
  // the durable length are not what the slot says becomes kCorrupt, durably. Replicas sealed without a
  // sync are verified and made durable. Needs no lock; Load is not required.
  Task<Status> Recover();
  // Recover found fewer appended or overwritten bytes than were acknowledged without a sync. That is normal after a
  // power loss, and damage otherwise.
  bool lost_unsynced() const { return lost_unsynced_; }

  // For a replica fresh from the constructor: it is this record of the put log, and has no files.
  void SetLogged(std::shared_ptr<PutLog> log, PackedPtr packed, bool durable);
  // Null if it has files of its own.
  const PackedPtr& packed() const { return packed_; }
  // Gives it files of its own, durable on return. Needs no lock.
  Task<Status> Own();
  // Seals a finished copy as a record of the log, durably, and removes its files. REQUIRES: the log takes its length.
  Task<Status> Pack(std::shared_ptr<PutLog> log, Generation generation);

  // It is sealed and durable, has files of its own and is not in the index.
  bool Indexable() const;
  // Adds it if it is. A slot that this process has not written must have been `settled` by a sync of the file system.
  void AddTo(const std::shared_ptr<ReplicaIndex>& index, bool settled = false);
  // Durable on return. Every change of the slot begins with it.
  Task<Status> Unindex();
  // The slot comes from an index, and has not been compared with the replica's own.
  bool unconfirmed() const { return unconfirmed_ && !given_up_; }
  void Confirmed() { unconfirmed_ = false; }

  // What it holds besides its slot and its record while nothing is open (replica_resting.cc).
  struct Resting {
    uint16_t flags = 0;
    uint32_t index_position = 0;
    uint64_t length = 0;
  };
  static constexpr unsigned kRestingFlags = 10;  // bits
  // Those of a replica that has just come from an index, or else from reading its record.
  static uint16_t FlagsAtStart(bool own_files, bool confirmed);
  static bool IsUnconfirmed(uint16_t flags);
  // Nothing if it is in use, or neither sealed nor a tombstone.
  std::optional<Resting> Rest() const;
  // For a replica fresh from the constructor, and from SetLogged if it is a record: it is as it was at Rest.
  void Resume(const Resting& resting, const std::shared_ptr<ReplicaIndex>& index);

  // Appends at length(). REQUIRES: `crcs` are the verified CRCs of the parts of `bytes` in each block.
  // On return the bytes survive a crash of the process. `writeback`: begin to write back early.
  Task<Status> Append(Buffer bytes, std::vector<uint32_t> crcs, bool writeback);
  // The same for whole blocks of zeros, which become a hole. REQUIRES: they fit, and length() is a block boundary.
  Task<Status> AppendZeroBlocks(uint64_t count);

  // Replaces bytes that are all below length(). REQUIRES: as Append. On return they survive a crash of the
  // process, and each block they touch is old or new whatever happens. kCorrupt when a block's old bytes do
  // not match their checksum: the replica is marked so. kIntegrity instead, and no mark, if it was revived.
  Task<Status> Overwrite(uint64_t offset, Buffer bytes, std::vector<uint32_t> crcs);

  // Where bytes are to be durable. The redo file takes one sync; their place two, and three if they replace others.
  enum class Where { kInPlace, kAnywhere };
  // Makes what is applied durable, up to `length` at least. Callers that wait for each other
  // share one sync. The chunk's lock is not needed. `lineage`: of the slot when `length` was applied;
  // another one by now is kSuperseded: the caller's bytes belong to the past. `last`: the caller's, if it has them at
  // hand; where they are all that is to do, they are not read again.
  Task<Status> SyncUpTo(uint64_t length, uint64_t lineage, Where where = Where::kInPlace, Appended last = {});

  // A promise (F5): everything applied is durable, then the new marks. Raises only.
  Task<Status> Raise(Marking marking);
  // The same, and the content ends at `length` from then on, in one step (F2); `tail_crc` is that of the
  // partial last block.
  Task<Status> RaiseAndCut(Marking marking, uint64_t length, uint32_t tail_crc);
  // Gives up the bytes from `length`, a block boundary, on, durably, under the present marks: so that a
  // reconciliation can fill it anew. Until an order says that it is whole again no boot vouches for the
  // replica (raised_in is 0): it is unclean, whatever becomes of the filling.
  Task<Status> Cut(uint64_t length);

  // A recovery's end: marks, the end at `length` (<= length()) and the seal in one slot, durable on return.
  // Bytes beyond go only after that. `tail_crc` is that of the partial last block.
  Task<Status> Finish(Marking marking, uint64_t length, uint32_t tail_crc);

  // Seals at length(). With `sync` durable on return; until then a power cut leaves it open, or sealed and whole.
  Task<Status> Seal(Generation generation, bool sync);

  // The slot as it is in memory is durable on return. A process that was killed between writing a slot and
  // syncing it leaves one that is read, and is not yet promised: whoever answers from it settles it.
  // Load is not required.
  Task<Status> Settle();

  // Removes a redo file that an earlier process left and that counts for nothing: the slot says so, and is
  // made durable first. Load is not required.
  Task<Status> DropRedo();

  // Durable tombstone with the marks; the files are closed and the data is left to be moved away. Needs no space.
  Task<Status> Entomb(Retirement retirement);
  // Its disk is gone: a tombstone in memory, which refuses late orders until this process ends (F21). Nothing is
  // written.
  Task<> Lose(Retirement retirement);
  // kBlocks: only some bytes differ from their checksums, and the length and the CRC table are as they were written.
  enum class Damage { kUnknown, kBlocks };
  // Says durably (if the disk lets it) that the replica is not to be used. After kUnknown an unsealed one may lack
  // acknowledged writes, so no boot vouches for it (raised_in is 0).
  Task<> MarkCorrupt(std::string why, Damage damage = Damage::kUnknown);
  // A reader or a scrub has met a bad block: MarkCorrupt, unless the replica is being written in spite of such blocks.
  Task<> NoteBadBlock(std::string why);
  // The same until this process ends: nothing is written. Returns the failure, for the caller's answer.
  Status GiveUp(const char* what, const Error& cause);

  // ---- a replica that may be damaged (replica_salvage.cc). Load is not required.
  // `size` bytes at `offset`, a block boundary, as they are on the disk, with zeros for what cannot be read. A read
  // error sets `*failed`; only a resource shortage is returned.
  Task<Result<Buffer>> ReadUnverified(uint64_t offset, size_t size, bool* failed);
  // The CRC table, likewise.
  Task<Result<std::vector<uint32_t>>> StoredCrcs(bool* failed);
  // It is marked corrupt, and was sealed until then.
  bool MayBecomeWhole() const;
  // Rewrites the blocks that differ from `bytes`, without a sync. REQUIRES: those are its sealed content at `offset`.
  Task<Status> Patch(uint64_t offset, Buffer bytes);
  // Reads all of it. If the bytes have the digest of its seal, it is sealed again with its old marks, durably.
  Task<Status> ClearCorrupt();
  // It is marked corrupt, but its slot and its CRC table may still say what was written to it.
  bool MayBeRevived() const;
  // Of such a replica: its length and its CRC table describe every write that it has acknowledged, as far as those of
  // an undamaged one would. So a block either has the right bytes or fails its checksum.
  Task<Result<bool>> HasOnlyBadBlocks();
  // Begins a lease recovery on it, durably: it has `marking`, and its sealed or else its durable length. Its bytes are
  // not read.
  Task<Status> Revive(Marking marking);
  // It was revived in this boot and not verified since, so it probably has bad blocks.
  bool revived() const { return revived_; }
  // If it was revived: reads all of it, and marks it corrupt again (kCorrupt) if a bad block is left.
  Task<Status> CheckRevived();

  // The CRC of each block up to length().
  std::vector<uint32_t> BlockCrcs() const;
  uint32_t BlockCrc(uint64_t block) const { return open_->table[block]; }
  bool MayHaveHolesIn(uint64_t begin, uint64_t end) const;
  // The CRC that the block before `length` would have if the replica ended there. The bytes of a block that
  // is not whole then are read and verified: kCorrupt. 0 at a block boundary.
  Task<Result<uint32_t>> TailCrcAt(uint64_t length);
  // How many leading bytes are equal to content with these block CRCs: `length`, or a block boundary.
  // Bytes before `from`, which is one of these, are not looked at.
  Task<Result<uint64_t>> EqualPrefix(uint64_t length, std::vector<uint32_t> crcs, uint64_t from = 0);
  // Re-reads these blocks and compares; false when one differs or is missing.
  Task<Result<bool>> VerifyBlocks(uint64_t first, uint64_t count);
  // Gives the replica up if one of its files has been deleted. An open file stays readable, which hides the loss.
  // A record of the put log is rescued instead.
  Task<Status> CheckNames();
  // Unloads a sealed replica whose open files have been replaced by others, so that the next Load reads those.
  bool UnloadIfReplaced();
  // `size` bytes at `offset`, all of them below length(). kCorrupt when the file is shorter.
  Task<Result<Buffer>> Read(uint64_t offset, size_t size);
  // The same bytes for a response: a Slice, or a copy if there are holes, whose zeros need not be sent. REQUIRES: sealed.
  Task<Result<Payload>> ReadToSend(uint64_t offset, size_t size);
  // The same bytes for sendfile. The content must not be replaced before SlicesSent.
  FileSlice Slice(uint64_t offset, size_t size);
  // Returns when no slice of this replica is being sent any more; false at the deadline.
  Task<bool> SlicesSent(Mono deadline);
  // Whether the blocks of that range can be read without the disk. Needs neither the lock nor Load.
  bool IsCached(uint64_t offset, uint64_t size) const;

  // The files of a probe chunk do not look like a replica's, to a start or to an operator's scripts.
  static constexpr char kProbePrefix[] = "probe-chunk-";
  static std::string Stem(ChunkId chunk) {
    return IsProbeChunk(chunk) ? kProbePrefix + ToString(chunk) + "-" : ToString(chunk) + ".";
  }
  static std::string DataName(ChunkId chunk) { return Stem(chunk) + "data"; }
  static std::string MetaName(ChunkId chunk) { return Stem(chunk) + "meta"; }
  static std::string RedoName(ChunkId chunk) { return Stem(chunk) + "redo"; }
  static constexpr uint64_t kWritebackStep = 8 << 20;
  static constexpr uint64_t kSmall = 256 << 10;  // most files never get so far: no space is reserved, and none given back
  static constexpr uint64_t kTailSyncMax = 96 << 10;  // with 130 KiB, writing them twice cost more than the second sync
  static constexpr uint32_t kSmallSyncsForTail = 8;  // in a row: making the redo file costs as much as a few

 private:
  struct Handles {
    std::shared_ptr<File> data;
    std::shared_ptr<File> meta;
    std::shared_ptr<DataPlace> packed;  // instead of both, for a record of the put log
    bool read_only = false;       // of a sealed replica whose files could not be opened for writing
    std::vector<uint32_t> table;  // one entry per block of the chunk; the tail's is that of length_
  };
  struct Slices {
    explicit Slices(Env& env) : sent(env) {}
    Signal sent;
    size_t count = 0;
    bool recalled = false;  // see FileSlice::recalled
  };

  // In the order of their bits in Resting::flags.
  static std::span<bool ReplicaFile::* const> RestingMembers();

  std::string DataPath() const { return names_->dir() + "/" + DataName(slot_.chunk); }
  std::string MetaPath() const { return names_->dir() + "/" + MetaName(slot_.chunk); }
  uint32_t TailCrc() const { return length_ % kBlockSize == 0 ? 0 : open_->table[length_ / kBlockSize]; }
  Task<Status> OpenFiles();
  Task<Result<std::shared_ptr<Handles>>> OpenOwn(OpenMode mode = OpenMode::kReadWrite);
  Task<Status> OpenLogged();
  DataPlace Data() const;
  // REQUIRES slot_lock_, as do the next four. Replaces the slot in its record, durably.
  Task<Status> WriteRecord(Slot next);
  Task<Status> RemoveStrays();
  Task<Status> UnindexLocked();
  Task<Status> OwnLocked();
  // The same, and the replica is one that may be changed.
  Task<Status> Changeable();
  // For changes of the slot alone: the meta file, with or without the rest. REQUIRES slot_lock_.
  Task<Result<std::shared_ptr<File>>> OpenMeta();
  // A tombstone needs a meta file, also if somebody has deleted the replica's. REQUIRES slot_lock_.
  Task<Status> ReplaceMissingMeta();
  // Writes table entries [first, first + count) from memory.
  Task<Status> WriteTable(uint64_t first, uint64_t count);
  // The data file has its bytes up to `end`: writes their checksums and the progress record, and moves length() there.
  Task<Status> FinishAppend(std::shared_ptr<Handles> handles, uint64_t end, std::vector<uint32_t> crcs);
  // Data and CRC page up to `length`, overwritten blocks in place. REQUIRES slot_lock_.
  Task<Status> SyncContent(uint64_t length);
  // Makes the redo file, unless it is there.
  Task<Status> OpenRedo();
  // The redo file durable, and the slot that it counts for. REQUIRES slot_lock_.
  Task<Status> SyncRedo();
  // The same, then its blocks in place, not synced.
  Task<Status> PlaceOverwrites();
  // Puts the overwritten blocks over what was read at `offset` from the data file. REQUIRES slot_lock_.
  Task<Status> ReadOverwritten(uint64_t offset, Buffer into);
  Task<Result<RedoBlock>> Patched(uint64_t block, uint64_t at, Buffer bytes, uint32_t crc);
  // Takes the space for holes that these consecutive blocks fill. A full disk then refuses the overwrite, and not the
  // later sync or recovery that has to put an acknowledged one in place.
  Task<Status> AllocateHoles(std::span<const RedoBlock> blocks);
  // After a start: places what the redo file has, and says what the checksums at these two ends are by now.
  Task<Status> Replay(Progress* durable, Progress* target);
  // kCorrupt when more was synced than the `found` bytes of records.
  Task<Status> CheckRedoMark(uint64_t found);
  Task<Result<std::optional<RedoMark>>> ReadRedoMark(uint64_t offset);
  Task<> RemoveRedo();
  Task<Result<Buffer>> ReadLocked(uint64_t offset, size_t size);
  Task<Status> SyncNow();
  // Gives the replica up if one of its open files has been deleted: a sync of that would promise nothing (I1061).
  Status CheckNotRemoved();
  bool HasRemovedFile() const;
  // A durable slot makes a logged tail void, and its file goes, unless the caller has the next tail for it.
  enum class Tail { kEnds, kBeginsAgain };
  Task<Status> WriteSlot(std::shared_ptr<File> meta, Slot next, bool sync, Tail tail = Tail::kEnds);
  // Its bytes only: gives it its sequence, and leaves the newest durable slot alone.
  Task<Status> PutSlot(std::shared_ptr<File> meta, Slot* next);
  // Space for the whole chunk.
  Task<Status> Reserve();
  // Counts a writer's sync of appended bytes, and says whether it is to be one of the redo file. REQUIRES slot_lock_, as
  // the next three.
  bool LogsTail();
  // All that is applied becomes durable so, or else in its place.
  Task<Status> SyncTail(Appended last);
  Task<Status> LogTail(Appended last);
  // The logged tail becomes durable in its place, and leaves its file to the next one.
  Task<Status> RenewTail();
  // After a start: the tail is in the data file again, not synced. kCorrupt when it does not fit the slot.
  Task<Status> PlaceTail();
  // Both slots are durable as they are read. REQUIRES slot_lock_.
  Task<Status> SyncSlots(File* meta);
  // Data, table and slot durable side by side, and `proven` the slot from then on. REQUIRES slot_lock_, and no block
  // that is not in place.
  Task<Status> SyncAtOnce(Slot tentative, Slot proven);
  // After a start: the power went before a seal was whole, and so before anybody was told.
  Task<Status> TakeBackSeal();
  Task<Status> Mark(Marking marking, uint64_t length, uint32_t tail_crc);
  Task<> TidySealed(bool redo);
  Task<Result<uint64_t>> VerifiedEnd(Progress promised, Progress target);
  // The end of an unsealed replica: the furthest of what its slot, its logged tail and the progress record say and the
  // bytes bear out.
  Task<Result<Progress>> FindEnd(Progress promised, Progress applied);
  Status Usable() const;
  // The CRC of each block, computed from its bytes. REQUIRES slot_lock_, as do the next three.
  Task<Result<std::vector<uint32_t>>> ComputeCrcs();
  // Fails unless both slots on the disk are intact, and have the marks that are in memory.
  Task<Status> CheckSlots(File* meta);
  Task<Status> SealAgain(std::vector<uint32_t> crcs);
  Task<Status> PatchRecord(uint64_t offset, Buffer bytes);
  // The refusal of a write that would keep a part of a bad block.
  Error PartOfBadBlock(uint64_t block) const;

  Env& env_;
  const std::shared_ptr<DirSync> names_;
  Slot slot_;
  uint64_t length_;
  std::shared_ptr<Handles> open_;
  std::unique_ptr<RedoLog> redo_;  // from the first overwrite on
  std::shared_ptr<PutLog> log_;
  PackedPtr packed_;
  std::shared_ptr<ReplicaIndex> index_;  // null: it has no entry
  std::shared_ptr<Slices> slices_;
  FifoLock slot_lock_;  // whoever writes a slot holds it; taken after the chunk's lock
  uint64_t table_synced_blocks_ = 0;
  uint32_t index_position_ = 0;
  uint32_t small_syncs_ = 0;   // in a row, each small enough for a tail
  bool slot_unsynced_ = true;  // the newest slot may be in the page cache only
  bool slot_spare_ = false;    // it is, and may be lost: the durable one before it promises as much
  bool slot_in_doubt_ = false; // the last write of one failed: a start may find another than slot_
  bool reserved_ = false;      // there is space for the whole chunk
  bool loose_ = true;          // the data file may have more than length() bytes, or space for them
  bool strays_ = false;        // it is a record, and files with its name may exist
  bool unconfirmed_ = false;
  bool given_up_ = false;
  bool lost_unsynced_ = false;
  bool revived_ = false;
  bool tail_unread_ = true;  // nothing was appended since it was marked, so its last block may have rotted
};

}  // namespace picket::cs
