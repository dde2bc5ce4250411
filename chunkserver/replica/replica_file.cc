#include "chunkserver/replica/replica_file.h"

#include "chunkserver/disk/holes.h"
#include "chunkserver/disk/write_again.h"
#include "chunkserver/replica/put_log.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

Task<Status> SyncFile(std::shared_ptr<File> file) { co_return co_await file->Sync(); }

// Whoever ordered it last. A revision is one of its epoch: after an operator has adopted older metadata, the epochs go
// on above all that were seen, and the revisions do not.
void NoteEpoch(Epoch epoch, Slot* slot) {
  if (epoch.number == 0 || epoch == slot->epoch) return;
  slot->epoch = epoch;
  if (!PICKET_MUTANT(revision_of_epoch)) slot->revision = 0;
}

Task<> RemoveNewFiles(Env* env, std::string data, std::string meta, bool meta_too) {
  (void)co_await env->fs().Unlink(data);
  if (meta_too) (void)co_await env->fs().Unlink(meta);
}

}  // namespace

ReplicaFile::ReplicaFile(Env& env, std::shared_ptr<DirSync> names, Slot slot)
    : env_(env),
      names_(std::move(names)),
      slot_(std::move(slot)),
      length_(slot_.state == ReplicaState::kSealed ? slot_.length : slot_.durable_length),
      slot_lock_(env) {}

Marks ReplicaFile::marks() const {
  Marks m;
  m.chunk = slot_.chunk;
  m.state = slot_.state;
  m.version = slot_.version;
  m.generation = slot_.generation;
  m.raised_in = slot_.raised_in;
  m.instance = slot_.instance;
  m.attempt = slot_.attempt;
  m.sealed_generation = slot_.sealed_generation;
  m.digest = slot_.digest;
  m.length = length_;
  return m;
}

Task<Result<std::unique_ptr<ReplicaFile>>> ReplicaFile::Create(Env* env, std::shared_ptr<DirSync> names, Slot slot,
                                                               const Slot* over) {
  slot.sequence = over != nullptr ? over->sequence + 1 : 0;
  slot.lineage = over != nullptr ? over->lineage + 1 : 1;
  // A copy passes its final length. Any other replica may grow to a whole chunk.
  const uint64_t expected = slot.length != 0 ? slot.length : slot.chunk_size;
  slot.length = slot.durable_length = 0;
  const bool fresh = over == nullptr;
  auto replica = std::make_unique<ReplicaFile>(*env, names, slot);
  const std::string data_path = replica->DataPath();
  const std::string meta_path = replica->MetaPath();

  auto data = co_await env->fs().Open(data_path, OpenMode::kCreateNew);
  if (!data) co_return Fail(data.error());
  const bool reserve = slot.state != ReplicaState::kOpen;
  Status made;
  if (reserve) made = co_await (*data)->Reserve(expected);
  bool meta_made = false;
  if (made) {
    auto meta = co_await env->fs().Open(meta_path, fresh ? OpenMode::kCreateNew : OpenMode::kReadWrite);
    if (!meta) {
      made = Fail(meta.error());
    } else {
      meta_made = fresh;
      // Zeros are written, not left as holes: every later change overwrites.
      const uint64_t from = fresh ? 0 : kProgressOffset;
      Buffer bytes = Buffer::Zeros(kTableOffset + TableBytes(slot.chunk_size) - from);
      const std::string encoded = EncodeSlot(slot);
      if (fresh) std::memcpy(bytes.data(), encoded.data(), encoded.size());
      made = co_await (*meta)->WriteAt(from, bytes);
      // In this order: a name that outlives its content would be a replica that nobody can read.
      if (made && !PICKET_MUTANT(sync_create)) made = co_await (*meta)->Sync();
      if (made && !PICKET_MUTANT(sync_create_dir)) made = co_await DirSync::Run(std::move(names));
      if (made && !fresh) {
        Buffer bytes_of_slot = Buffer::Copy(encoded);
        made = co_await (*meta)->WriteAt(slot.sequence % 2 * kSlotSize, bytes_of_slot);
        if (made) made = co_await (*meta)->Sync();
      }
      if (made) {
        replica->open_ = std::make_shared<Handles>();
        replica->open_->data = std::move(*data);
        replica->open_->meta = std::move(*meta);
        replica->open_->table.resize(BlocksIn(slot.chunk_size));
        replica->slot_unsynced_ = false;
        replica->reserved_ = replica->loose_ = reserve;
        co_return std::move(replica);
      }
    }
  }
  // Nothing was promised: the names may go.
  co_await RemoveNewFiles(env, data_path, meta_path, meta_made);
  co_return Fail(std::move(made).error());
}

// ---- opening ---------------------------------------------------------------------------------------

Task<Status> ReplicaFile::OpenFiles() {
  if (open_) co_return Status();
  if (packed_) co_return co_await OpenLogged();
  auto handles = co_await OpenOwn();
  // A file system that was remounted read-only still serves what is sealed.
  const bool complete = slot_.state == ReplicaState::kSealed && slot_.durable_length == slot_.length;
  if (!handles && handles.error().code == Code::kIoError && complete) handles = co_await OpenOwn(OpenMode::kReadOnly);
  if (!handles) co_return Fail(handles.error());
  if (!open_) open_ = std::move(*handles);
  co_return Status();
}

Task<Result<std::shared_ptr<ReplicaFile::Handles>>> ReplicaFile::OpenOwn(OpenMode mode) {
  auto handles = std::make_shared<Handles>();
  handles->read_only = mode == OpenMode::kReadOnly;
  auto data = co_await env_.fs().Open(DataPath(), mode);
  if (!data) co_return Fail(data.error());
  auto meta = co_await env_.fs().Open(MetaPath(), mode);
  if (!meta) co_return Fail(meta.error());
  handles->data = std::move(*data);
  handles->meta = std::move(*meta);
  handles->table.resize(BlocksIn(slot_.chunk_size));
  Buffer bytes = Buffer::Allocate(handles->table.size() * 4);
  auto n = co_await handles->meta->ReadAt(kTableOffset, bytes);
  if (!n) co_return Fail(n.error());
  if (*n < bytes.size()) {
    co_return Fail(Code::kCorrupt, MetaPath() + " is cut short");
  }
  std::memcpy(handles->table.data(), bytes.data(), bytes.size());
  if (slot_.state == ReplicaState::kSealed) {
    auto size = co_await handles->data->Size();
    if (!size) co_return Fail(size.error());
    if (*size < slot_.length) {
      co_return Fail(Code::kCorrupt, DataPath() + " has " + std::to_string(*size) + " bytes, " +
                                         std::to_string(slot_.length) + " are sealed");
    }
    // A power cut may undo the cut that followed the slot: space only.
    if (*size > slot_.length) (void)co_await handles->data->Truncate(slot_.length);
    if (slot_.durable_length == slot_.length && slot_.length % kBlockSize != 0) {
      // A recovery cuts, seals and only then writes the table's last entry.
      handles->table[slot_.length / kBlockSize] = slot_.tail_crc;
    }
    if (Crc32c(handles->table.data(), BlocksIn(slot_.length) * 4) != slot_.digest) {
      co_return Fail(Code::kCorrupt, MetaPath() + ": the CRC table does not match the sealed digest");
    }
  }
  co_return handles;
}

Task<Status> ReplicaFile::Load() {
  PICKET_CO_TRY(Usable());
  if (open_) co_return Status();
  Status opened = co_await OpenFiles();
  if (!opened && (opened.error().code == Code::kCorrupt || opened.error().code == Code::kNotFound)) {
    co_await MarkCorrupt(opened.error().message);
    co_return Fail(Code::kCorrupt, "chunk " + ToString(slot_.chunk) + ": " + opened.error().message);
  }
  if (opened && slot_.state != ReplicaState::kSealed && length_ % kBlockSize != 0) {
    open_->table[length_ / kBlockSize] = slot_.tail_crc;
  }
  co_return opened;
}

bool ReplicaFile::CanUnload() const {
  if (!open_ || slot_lock_.waiting() > 0) return false;
  return slot_.state == ReplicaState::kSealed || !dirty();
}

Status ReplicaFile::Usable() const {
  if (given_up_ || slot_.state == ReplicaState::kCorrupt) {
    return Fail(Error(Code::kCorrupt, "chunk " + ToString(slot_.chunk) + ": the replica is corrupt")
                    .WithNextStep("use another replica"));
  }
  return {};
}

// ---- content ---------------------------------------------------------------------------------------

Task<Status> ReplicaFile::WriteTable(uint64_t first, uint64_t count) {
  Buffer bytes = Buffer::Allocate(count * 4);
  std::memcpy(bytes.data(), open_->table.data() + first, count * 4);
  co_return co_await open_->meta->WriteAt(kTableOffset + first * 4, bytes);
}

Task<Status> ReplicaFile::Reserve() {
  loose_ = true;
  PICKET_CO_TRY(co_await open_->data->Reserve(slot_.chunk_size));
  reserved_ = true;
  co_return Status();
}

Task<Status> ReplicaFile::Append(Buffer bytes, std::vector<uint32_t> crcs, bool writeback) {
  PICKET_CO_TRY(Usable());
  // Bytes that continue a bad block could never be read.
  const bool doubted = revived_ || (tail_unread_ && !PICKET_MUTANT(append_reads_tail));
  if (doubted && !bytes.empty() && length_ % kBlockSize != 0) {
    const auto intact = co_await VerifyBlocks(length_ / kBlockSize, 1);
    if (!intact) co_return Fail(intact.error());
    if (!*intact && revived_) co_return Fail(PartOfBadBlock(length_ / kBlockSize));
    if (!*intact) {
      co_await MarkCorrupt("its last block does not match its checksum", Damage::kBlocks);
      co_return Fail(Code::kCorrupt, "chunk " + ToString(slot_.chunk) + ": the last block does not match its checksum");
    }
  }
  if (!bytes.empty()) tail_unread_ = false;
  // Many slow writers of short files must not fill the disk with reservations.
  if (!reserved_ && length_ + bytes.size() > std::max(kSmall, slot_.chunk_size / 16)) {
    // A reservation would fill the holes.
    if (!MayHaveHoles(crcs) && !MayHaveHolesIn(0, length_)) PICKET_CO_TRY(co_await Reserve());
  }
  auto handles = open_;
  const uint64_t start = length_;
  const uint64_t end = start + bytes.size();
  if (bytes.empty()) co_return Status();
  if (end > slot_.chunk_size) {
    co_return Fail(Code::kInvalidArgument, "chunk " + ToString(slot_.chunk) + ": bytes up to " + std::to_string(end) +
                                               " do not fit in " + std::to_string(slot_.chunk_size));
  }
  PICKET_CHECK(crcs.size() == BlocksIn(end) - start / kBlockSize);
  // The CRC of a block that was begun before goes on from what it was: nothing is read again.
  if (const uint64_t begun = start % kBlockSize; begun != 0) {
    crcs[0] =
        Crc32c(bytes.data(), std::min<uint64_t>(bytes.size(), kBlockSize - begun), handles->table[start / kBlockSize]);
  }
  const bool loose = std::exchange(loose_, true);  // until all of it is known to count
  PICKET_CO_TRY(co_await WriteWithHoles(handles->data.get(), start, bytes));
  PICKET_CO_TRY(co_await FinishAppend(handles, end, std::move(crcs)));
  loose_ = loose;
  if (writeback && start / kWritebackStep != end / kWritebackStep) {
    const uint64_t from = start / kWritebackStep * kWritebackStep;
    handles->data->StartWriteback(from, end / kWritebackStep * kWritebackStep - from);
  }
  co_return Status();
}

Task<Status> ReplicaFile::AppendZeroBlocks(uint64_t count) {
  PICKET_CO_TRY(Usable());
  auto handles = open_;
  const uint64_t end = length_ + count * kBlockSize;
  PICKET_CHECK(length_ % kBlockSize == 0 && end <= slot_.chunk_size);
  const bool loose = std::exchange(loose_, true);
  // Growing the file is not enough: a replica that was cut may still have old bytes there.
  PICKET_CO_TRY(co_await handles->data->PunchHole(length_, end - length_));
  PICKET_CO_TRY(co_await FinishAppend(handles, end, std::vector<uint32_t>(count, ZeroBlockCrc())));
  loose_ = loose;
  co_return Status();
}

Task<Status> ReplicaFile::FinishAppend(std::shared_ptr<Handles> handles, uint64_t end, std::vector<uint32_t> crcs) {
  const uint64_t first = length_ / kBlockSize;
  const uint64_t whole = end / kBlockSize - first;
  if (whole > 0) {
    Buffer entries = Buffer::Allocate(whole * 4);
    std::memcpy(entries.data(), crcs.data(), whole * 4);
    PICKET_CO_TRY(co_await handles->meta->WriteAt(kTableOffset + first * 4, entries));
  }
  Progress progress;
  progress.lineage = slot_.lineage;
  progress.length = end;
  progress.tail_crc = end % kBlockSize == 0 ? 0 : crcs.back();
  Buffer record = Buffer::Copy(EncodeProgress(progress));
  if (!PICKET_MUTANT(progress_record)) PICKET_CO_TRY(co_await handles->meta->WriteAt(kProgressOffset, record));
  PICKET_CO_TRY(Usable());  // a sync may have failed meanwhile
  std::copy(crcs.begin(), crcs.end(), handles->table.begin() + static_cast<ptrdiff_t>(first));
  length_ = end;
  co_return Status();
}

Task<Status> ReplicaFile::SyncContent(uint64_t length) {
  PICKET_CO_TRY(co_await PlaceOverwrites());
  if (PICKET_MUTANT(sync_content)) co_return Status();
  auto handles = open_;
  std::vector<Task<Status>> syncs;
  syncs.push_back(SyncFile(handles->data));
  // The partial tail's CRC is in the slot: only whole blocks need the table.
  if (length / kBlockSize > table_synced_blocks_) syncs.push_back(SyncFile(handles->meta));
  if (Status done = co_await AllSucceed(&env_, std::move(syncs)); !done) co_return GiveUp("sync", done.error());
  table_synced_blocks_ = std::max(table_synced_blocks_, length / kBlockSize);
  co_return Status();
}

Task<Status> ReplicaFile::SyncSlots(File* meta) {
  if (slot_unsynced_) PICKET_CO_TRY(co_await WriteAgain(&env_, meta, 0, 2 * kSlotSize));
  if (Status done = co_await meta->Sync(); !done) co_return GiveUp("sync of the slot", done.error());
  slot_unsynced_ = slot_spare_ = false;
  co_return Status();
}

Task<Status> ReplicaFile::PutSlot(std::shared_ptr<File> meta, Slot* next) {
  if (!PICKET_MUTANT(index_before_slot)) PICKET_CO_TRY(co_await UnindexLocked());
  // The other slot is about to be overwritten: until the newest one is durable it is all there is.
  if (slot_unsynced_) PICKET_CO_TRY(co_await SyncSlots(meta.get()));
  next->sequence = slot_.sequence + (slot_spare_ ? 2 : 1);
  // This slot may come from a record that could not be released. If a change of that record had failed, the disk may
  // still have it with a sequence number 2 higher, and a start must not prefer it.
  if (MayBeLogged(slot_.state) && !PICKET_MUTANT(put_outranked)) next->sequence += 2;
  Buffer bytes = Buffer::Copy(EncodeSlot(*next));
  Status written = co_await meta->WriteAt(next->sequence % 2 * kSlotSize, bytes);
  slot_in_doubt_ = !written;
  co_return written;
}

Task<Status> ReplicaFile::WriteSlot(std::shared_ptr<File> meta, Slot next, bool sync, Tail tail) {
  if (pending() && next.state != ReplicaState::kSealed && !PICKET_MUTANT(overwrite_flag)) next.overwritten = true;
  // A recovery remembers the seal that it found as long as the content is that of the seal (F11).
  const bool changed = pending() || next.length != slot_.length;
  if (next.state == ReplicaState::kRecovering && changed) next.sealed_generation = Generation();
  next.tentative = false;
  PICKET_CO_TRY(co_await PutSlot(meta, &next));
  if (sync && !PICKET_MUTANT(sync_slot)) {
    if (Status done = co_await meta->Sync(); !done) co_return GiveUp("sync of the slot", done.error());
  }
  // Before the new slot shows: its caller has more to change with it.
  if (tail == Tail::kBeginsAgain) redo_->Rewind();
  if (sync && tail_logged()) co_await RemoveRedo();
  slot_unsynced_ = !sync;
  slot_spare_ = false;
  slot_ = std::move(next);
  // What is in the redo file is in place now, or of no use any more, and the slot says so: what stays costs
  // space only, and the change is made.
  if (sync && pending()) {
    if (Status cleared = co_await redo_->Clear(); !cleared) {
      PICKET_LOG(env_, kWarning, "chunk {}: its redo file is not emptied: {}", ToString(slot_.chunk),
                 cleared.error().message);
    }
  }
  co_return Status();
}

Task<Status> ReplicaFile::SyncUpTo(uint64_t length, uint64_t lineage, Where where, Appended last) {
  auto ticket = co_await slot_lock_.Lock();
  PICKET_CO_TRY(Usable());
  if (slot_.lineage != lineage) {
    co_return Fail(Error(Code::kSuperseded, "chunk " + ToString(slot_.chunk) + ": version " + slot_.version.ToString() +
                                                " took over during the sync")
                       .WithNextStep("ask the master for a grant"));
  }
  PICKET_CO_TRY(CheckNotRemoved());
  if (slot_.durable_length >= length && !pending()) co_return Status();
  if (where == Where::kAnywhere) {
    if (logged_length() >= length) co_return co_await SyncRedo();
    if (LogsTail()) co_return co_await SyncTail(std::move(last));
  }
  co_return co_await SyncNow();
}

// ---- marks -----------------------------------------------------------------------------------------

Task<Status> ReplicaFile::Mark(Marking m, uint64_t length, uint32_t tail_crc) {
  PICKET_CHECK(m.version >= slot_.version && m.generation >= slot_.generation);
  // Readers that hold a descriptor stop using it (I1205).
  if (slot_.state == ReplicaState::kSealed && open_->data && !PICKET_MUTANT(reopen_touches)) co_await open_->data->Touch();
  const bool cut = length < length_;
  tail_unread_ = true;
  Slot next = slot_;
  const bool of_seal = slot_.state == ReplicaState::kSealed || slot_.state == ReplicaState::kRecovering;
  if (m.state != ReplicaState::kRecovering || !of_seal) next.sealed_generation = Generation();
  next.version = m.version;
  next.generation = m.generation;
  next.state = m.state;
  next.raised_in = m.raised_in;
  next.epoch = m.epoch;
  next.revision = m.revision;
  next.length = next.durable_length = length;
  next.tail_crc = tail_crc;
  ++next.lineage;
  const bool sync = m.state != ReplicaState::kRecovering || !PICKET_MUTANT(sync_begin);
  PICKET_CO_TRY(co_await WriteSlot(open_->meta, std::move(next), sync));
  if (cut) {
    loose_ = true;
    length_ = length;
    table_synced_blocks_ = std::min(table_synced_blocks_, length / kBlockSize);
  }
  if (length % kBlockSize != 0) open_->table[length / kBlockSize] = tail_crc;
  co_return Status();
}

Task<Status> ReplicaFile::Raise(Marking marking) {
  auto ticket = co_await slot_lock_.Lock();
  const bool stays_packed = packed_ && marking.state == ReplicaState::kSealed;
  PICKET_CO_TRY(Usable());
  if (!stays_packed) PICKET_CO_TRY(co_await Changeable());
  const uint64_t length = length_;
  const uint32_t tail_crc = TailCrc();
  if (!stays_packed && (length != slot_.durable_length || pending())) PICKET_CO_TRY(co_await SyncContent(length));
  if (marking.state == ReplicaState::kSealed) {
    // A sealed replica keeps its content and digest; only the marks move.
    Slot next = slot_;
    next.version = marking.version;
    next.generation = marking.generation;
    next.raised_in = marking.raised_in;
    next.epoch = marking.epoch;
    next.revision = marking.revision;
    next.durable_length = length;
    next.tail_crc = tail_crc;
    ++next.lineage;
    if (stays_packed) co_return co_await WriteRecord(std::move(next));
    co_return co_await WriteSlot(open_->meta, std::move(next), true);
  }
  co_return co_await Mark(marking, length, tail_crc);
}

Task<Status> ReplicaFile::RaiseAndCut(Marking marking, uint64_t length, uint32_t tail_crc) {
  auto ticket = co_await slot_lock_.Lock();
  PICKET_CO_TRY(co_await Changeable());
  PICKET_CHECK(length <= length_);
  if (length > slot_.durable_length || pending()) PICKET_CO_TRY(co_await SyncContent(length));
  co_return co_await Mark(marking, length, tail_crc);
}

Task<Status> ReplicaFile::Cut(uint64_t length) {
  PICKET_CHECK(length % kBlockSize == 0 && length <= length_);
  auto ticket = co_await slot_lock_.Lock();
  PICKET_CO_TRY(co_await Changeable());
  Marking same;
  same.version = slot_.version;
  same.generation = slot_.generation;
  same.state = slot_.state == ReplicaState::kSealed ? ReplicaState::kOpen : slot_.state;
  same.raised_in = Incarnation();  // nobody vouches for what is left
  same.epoch = slot_.epoch;
  same.revision = slot_.revision;
  if (length > slot_.durable_length || pending()) PICKET_CO_TRY(co_await SyncContent(length));
  co_return co_await Mark(same, length, 0);
}

Task<Result<std::shared_ptr<File>>> ReplicaFile::OpenMeta() {
  if (open_ && !open_->read_only) co_return open_->meta;
  auto meta = co_await env_.fs().Open(MetaPath(), OpenMode::kReadWrite);
  if (!meta) co_return Fail(meta.error());
  co_return std::shared_ptr<File>(std::move(*meta));
}

Task<Status> ReplicaFile::Settle() {
  if (!slot_unsynced_) co_return Status();
  auto ticket = co_await slot_lock_.Lock();
  if (!slot_unsynced_) co_return Status();
  if (packed_) co_return co_await WriteRecord(slot_);
  auto meta = co_await OpenMeta();
  if (!meta) co_return Fail(meta.error());
  if (!PICKET_MUTANT(sync_settle)) co_return co_await SyncSlots(meta->get());
  slot_unsynced_ = false;
  co_return Status();
}

Task<Status> ReplicaFile::ReplaceMissingMeta() {
  if (co_await env_.fs().Exists(MetaPath())) co_return Status();
  open_.reset();
  auto meta = co_await env_.fs().Open(MetaPath(), OpenMode::kCreateNew);
  if (!meta) co_return Fail(meta.error());
  Buffer bytes = Buffer::Zeros(kTableOffset + TableBytes(slot_.chunk_size));
  const std::string encoded = EncodeSlot(slot_);
  std::memcpy(bytes.data() + slot_.sequence % 2 * kSlotSize, encoded.data(), encoded.size());
  PICKET_CO_TRY(co_await (*meta)->WriteAt(0, bytes));
  PICKET_CO_TRY(co_await (*meta)->Sync());
  co_return co_await DirSync::Run(names_);
}

Task<Status> ReplicaFile::Entomb(Retirement r) {
  auto ticket = co_await slot_lock_.Lock();
  Slot next = slot_;
  next.state = ReplicaState::kTombstone;
  next.deleted_ns = r.wall_ns;
  next.raised_in = r.boot;
  NoteEpoch(r.epoch, &next);
  next.retired_key = r.key;
  next.retired = r.why;
  next.overwritten = false;
  ++next.lineage;
  if (packed_) {
    PICKET_CO_TRY(co_await WriteRecord(std::move(next)));
    open_.reset();
    co_return Status();
  }
  if (slot_.state == ReplicaState::kCorrupt) PICKET_CO_TRY(co_await ReplaceMissingMeta());
  auto meta = co_await OpenMeta();
  if (!meta) co_return Fail(meta.error());
  const bool redo = redo_ || slot_.state != ReplicaState::kSealed;  // a start may have left one that it could not use
  PICKET_CO_TRY(co_await WriteSlot(*meta, std::move(next), true));
  open_.reset();
  if (redo) co_await RemoveRedo();
  co_return Status();
}

Task<> ReplicaFile::Lose(Retirement r) {
  auto ticket = co_await slot_lock_.Lock();
  given_up_ = true;
  slot_.state = ReplicaState::kTombstone;
  slot_.raised_in = r.boot;
  NoteEpoch(r.epoch, &slot_);
  slot_.retired_key = r.key;
  slot_.retired = r.why;
  slot_unsynced_ = false;
  open_.reset();
  redo_.reset();
  log_.reset();
  packed_.reset();
  index_.reset();
}

Task<> ReplicaFile::NoteBadBlock(std::string why) {
  if (revived_ && slot_.state == ReplicaState::kOpen) co_return;
  co_await MarkCorrupt(std::move(why), Damage::kBlocks);
}

Task<> ReplicaFile::MarkCorrupt(std::string why, Damage damage) {
  PICKET_LOG(env_, kError, "chunk {}: the replica is corrupt: {}; it is kept, and only its intact blocks are used",
             ToString(slot_.chunk), why);
  auto ticket = co_await slot_lock_.Lock();
  if (given_up_ || slot_.state == ReplicaState::kCorrupt) co_return;
  // Its other blocks are what an operator can save, and the slot makes their records void.
  const uint64_t length = length_;
  const bool grown = open_ && !packed_ && slot_.state == ReplicaState::kOpen && length > slot_.durable_length;
  const uint32_t tail_crc = grown ? TailCrc() : 0;
  Status synced;
  if (grown || (open_ && (pending() || tail_logged()))) synced = co_await SyncContent(length);
  Slot next = slot_;
  if (grown && synced) {
    next.length = next.durable_length = length;
    next.tail_crc = tail_crc;
  }
  const bool in_doubt = (damage == Damage::kUnknown || !synced) && slot_.state != ReplicaState::kSealed;
  if (in_doubt && !PICKET_MUTANT(damage_in_doubt)) slot_.raised_in = next.raised_in = Incarnation();
  next.state = ReplicaState::kCorrupt;
  revived_ = false;
  if (packed_) {
    const Status written = co_await WriteRecord(std::move(next));
    if (!written) log_->GiveUp(packed_.get());
  } else {
    auto meta = co_await OpenMeta();
    if (meta) (void)co_await WriteSlot(*meta, std::move(next), true);
  }
  slot_.state = ReplicaState::kCorrupt;
  open_.reset();
}

Status ReplicaFile::GiveUp(const char* what, const Error& cause) {
  PICKET_LOG(env_, kError, "chunk {}: {} failed ({}): the replica is given up; check the disk under {}",
             ToString(slot_.chunk), what, cause.message, names_->dir());
  given_up_ = true;
  slot_.state = ReplicaState::kCorrupt;
  return Fail(Error(Code::kIoError, "chunk " + ToString(slot_.chunk) + ": " + what + " failed: " + cause.message)
                  .WithNextStep("use another replica; check the disk"));
}

}  // namespace picket::cs
