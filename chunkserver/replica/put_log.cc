#include "chunkserver/replica/put_log.h"

#include <algorithm>

#include "chunkserver/disk/step_budget.h"
#include "chunkserver/disk/write_again.h"
#include "common/base/coding.h"
#include "common/base/mutation.h"
#include "common/env/step_pacer.h"
#include "common/env/volume.h"
#include "common/obs/log.h"

namespace picket::cs {

// ---- new records -----------------------------------------------------------------------------------

Task<Result<PackedPtr>> PutLog::Add(Slot slot, Buffer data, std::vector<uint32_t> crcs, bool sync) {
  auto entry = std::make_shared<Entry>();
  entry->record.slot = std::move(slot);
  entry->record.size = static_cast<uint32_t>(data.size());
  entry->record.crc = crcs.back();
  entry->table = EncodePutTable(crcs);
  entry->data = std::move(data);
  entry->packed = NewPacked();
  entry->sync = sync;
  waiting_.push_back(entry);
  auto turn = co_await turns_.Lock();
  if (!entry->result) {
    // Those that came in the same packet of the network are a step behind.
    OneShot<> others_first(env_);
    others_first.Set();
    co_await others_first.Wait();
    co_await WriteGroup();
  }
  PICKET_CO_TRY(entry->result.value());
  co_return entry->packed;
}

// All who have come since the last group began.
Task<> PutLog::WriteGroup() {
  std::vector<EntryPtr> group;
  uint64_t bytes = 0;
  while (!waiting_.empty() && bytes < std::min<uint64_t>(kMaxGroup, limits_.segment_bytes)) {
    bytes += PutExtent(kPutHeadSize, waiting_.front()->data.size());
    group.push_back(std::move(waiting_.front()));
    waiting_.pop_front();
  }
  if (current_ && env_.Buggify("put_log_short")) Roll();
  Status done = co_await MakeRoom(bytes);
  if (done) done = co_await Write(group);
  for (const EntryPtr& entry : group) entry->result = done;
}

// REQUIRES: MakeRoom.
Task<Status> PutLog::Write(const std::vector<EntryPtr>& group) {
  const SegmentPtr segment = current_;
  const bool sync = std::ranges::any_of(group, [](const EntryPtr& e) { return e->sync; });
  Status done;
  uint64_t end = segment->end;
  for (auto next = group.begin(); next != group.end() && done;) {
    if ((*next)->data.size() >= kLargeWrite) {
      done = co_await WriteLarge(segment, *next, end);
      // The disk works while the next records are copied. The tail may share a large page with them, so it waits.
      constexpr size_t kTailBytes = 128 << 10;
      static_assert(kTailBytes < kLargeWrite);
      if (done && sync && next + 1 != group.end())
        segment->writing->StartWriteback(end, (*next)->data.size() - kTailBytes);
      end += PutExtent(kPutHeadSize, (*next++)->data.size());
      continue;
    }
    const auto first = next;
    size_t size = 0;
    for (; next != group.end() && size + PutExtent(kPutHeadSize, (*next)->data.size()) <= kMaxTransfer; ++next) {
      size += PutExtent(kPutHeadSize, (*next)->data.size());
    }
    const Buffer bytes = env_.Allocate(size);
    std::byte* to = bytes.data();
    for (auto it = first; it != next; ++it) {
      Entry& entry = **it;
      entry.record.durable = segment->durable;
      const std::string head = EncodePut(entry.record, segment->number, end) + entry.table;
      const size_t extent = PutExtent(kPutHeadSize, entry.data.size());
      std::memcpy(to, head.data(), head.size());
      std::ranges::copy(entry.data.span(), to + head.size());
      std::fill(to + head.size() + entry.data.size(), to + extent, std::byte{0});
      to += extent;
      end += extent;
    }
    done = co_await segment->writing->WriteAt(end - size, bytes);
  }
  if (done && sync && !PICKET_MUTANT(put_sync)) done = co_await segment->writing->Sync();
  if (!done) {
    Pause(done.error());
    segment->sync_failed = true;
    Cut(segment);
    co_return done;
  }
  // Otherwise a start would take one rotten block of these records for a torn write, and drop their other blocks too.
  // The mark need not be durable, and the next record replaces it.
  if (sync && std::ranges::any_of(group, [](const EntryPtr& e) { return !e->table.empty(); })) {
    const Buffer mark = Buffer::Copy(EncodeEndMark(segment->number, end, end));
    (void)co_await segment->writing->WriteAt(end, mark);
  }
  for (const EntryPtr& entry : group) {
    Packed& packed = *entry->packed;
    if (packed.segment != nullptr) packed.segment->needed -= packed.needed();
    packed.segment = nullptr;
    Set(&packed, std::move(entry->record));
    segment->needed += packed.needed();
    packed.segment = segment.get();
    packed.at = static_cast<uint32_t>(segment->end);
    packed.head = kPutHeadSize;
    if (DataPlace* const place = packed.place)
      *place = {segment->writing, packed.data_at(), segment->readers};
    segment->records.push_back(entry->packed);
    segment->end += PutExtent(kPutHeadSize, entry->data.size());
  }
  if (sync) segment->durable = segment->end;
  co_return Status();
}

// Its padding is zeros already.
Task<Status> PutLog::WriteLarge(SegmentPtr segment, EntryPtr entry, uint64_t at) {
  entry->record.durable = segment->durable;
  const Buffer head = Buffer::Copy(EncodePut(entry->record, segment->number, at) + entry->table);
  PICKET_CO_TRY(co_await segment->writing->WriteAt(at, head));
  co_return co_await segment->writing->WriteAt(at + head.size(), entry->data);
}

// A copy-on-write file system, such as Btrfs, can report ENOSPC for any write or sync, even of allocated bytes.
void PutLog::Pause(const Error& cause) {
  const bool full = cause.code == Code::kNoSpace;
  const Nanos pause = full ? kPauseWhenFull : kRetryAfter;
  paused_until_ = PICKET_MUTANT(put_log_resumes) ? Mono::max() : env_.Now() + pause;
  pause_cause_ = cause;
  PICKET_LOG(env_, kError, "{} failed ({}): small replicas get files of their own for {} s; {}", dir_, cause.message,
             pause / 1s, full ? "free some space" : "check the disk");
}

// For `size` bytes after the last record, on the disk already: what is written there needs no new space.
Task<Status> PutLog::MakeRoom(uint64_t size) {
  PICKET_CO_TRY(Serving());
  if (paused()) co_return Fail(pause_cause_);
  if (current_ && current_->writing->IsRemoved() && !PICKET_MUTANT(put_avoids_removed)) Rescue(current_);
  if (current_ && current_->end > 0 && current_->end + size > limits_.segment_bytes) Roll();
  if (!current_) PICKET_CO_TRY(co_await Begin(false));
  co_return co_await Fill(size);
}

Task<Status> PutLog::Fill(uint64_t size) {
  const SegmentPtr segment = current_;
  const uint64_t wanted = segment->end + size + kPutAlign;  // the end mark needs room too
  if (size >= kLargeWrite && segment->filled < wanted) {
    const Buffer last = Buffer::Zeros(kPutAlign);
    PICKET_CO_TRY(co_await segment->writing->WriteAt(wanted - kPutAlign, last));
    PICKET_CO_TRY(co_await segment->writing->AllocateRange(segment->filled, wanted - segment->filled));
    segment->filled = wanted;
  }
  uint64_t ahead = std::min(kFillAhead, limits_.segment_bytes);
  while (segment->filled < wanted) {
    const Buffer zeros = Buffer::Zeros(std::clamp<uint64_t>(wanted - segment->filled, ahead, kFillAhead));
    const Status written = co_await segment->writing->WriteAt(segment->filled, zeros);
    if (written) {
      segment->filled += zeros.size();
    } else if (written.error().code != Code::kNoSpace || std::exchange(ahead, 0) == 0) {
      co_return written;
    }
  }
  co_return Status();
}

Task<Status> PutLog::Begin(bool from_spare) {
  auto segment = std::make_shared<Segment>();
  // Not Random(), whose next values follow from one that was seen: a client must not be able to forge a record.
  segment->number = LoadFixed<uint64_t>(env_.RandomBytes(sizeof segment->number).data());
  segment->path = dir_ + "/" + ToHex(segment->number);
  if (from_spare) {
    has_spare_ = false;
    PICKET_CO_TRY(co_await env_.fs().Rename(SparePath(), segment->path));
  }
  auto file = co_await env_.fs().Open(segment->path, from_spare ? OpenMode::kReadWrite : OpenMode::kCreateNew);
  if (!file && file.error().code == Code::kNotFound) {
    const Status made = co_await MakeDirectoryAgain();
    if (made) file = co_await env_.fs().Open(segment->path, OpenMode::kCreateNew);
  }
  if (!file) co_return Fail(file.error());
  segment->writing = std::move(*file);
  segment->file = segment->writing;
  if (!PICKET_MUTANT(put_name)) {
    if (Status named = co_await env_.fs().SyncDir(dir_); !named) {
      (void)co_await env_.fs().Unlink(segment->path);
      if (!IsResourceShortage(named.error())) Pause(named.error());
      co_return named;
    }
  }
  current_ = segments_[segment->number] = segment;
  Wake();
  co_return Status();
}

void PutLog::Roll() {
  if (current_) current_->records.shrink_to_fit();
  current_.reset();
  Wake();
}

// ---- the end of a segment --------------------------------------------------------------------------

void PutLog::Cut(const SegmentPtr& segment) {
  if (segment == current_) current_.reset();
  cuts_.push_back(segment);
  Wake();
}

Task<Status> PutLog::FinishCuts() {
  PICKET_CO_TRY(Serving());
  while (!cuts_.empty() && !PICKET_MUTANT(compact_hides)) {
    PICKET_CO_TRY(co_await End(cuts_.front()));
    cuts_.pop_front();
  }
  co_return Status();
}

Task<Status> PutLog::End(SegmentPtr segment) {
  if (!segments_.contains(segment->number)) co_return Status();
  if (segment->end == 0) {
    PICKET_CO_TRY(co_await RemoveIndex(segment));
    const Status gone = co_await env_.fs().Unlink(segment->path);
    if (!gone && gone.error().code != Code::kNotFound) co_return gone;
    if (!PICKET_MUTANT(compact_unlink_sync)) PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
    stale_segments_ -= segment->stale ? 1 : 0;
    removed_.erase(segment->number);
    segments_.erase(segment->number);
    co_return Status();
  }
  auto file = co_await OpenFile(segment);
  if (!file) co_return Fail(file.error());
  if (segment->writing && segment->durable < segment->end) {
    if (segment->sync_failed) PICKET_CO_TRY(co_await WriteAgain(&env_, file->get(), segment->durable, segment->end));
    const Status synced = co_await (*file)->Sync();
    if (!synced) {
      if (!std::exchange(segment->sync_failed, true)) Cut(segment);
      co_return synced;
    }
    segment->durable = segment->end;
  }
  const Buffer mark =
      Buffer::Copy(EncodeEndMark(segment->number, segment->end, std::min(segment->durable, segment->end)));
  PICKET_CO_TRY(co_await (*file)->WriteAt(segment->end, mark));
  if (!PICKET_MUTANT(compact_mark_sync)) PICKET_CO_TRY(co_await (*file)->Sync());
  segment->writing.reset();
  // Only space is at stake. Bytes that are being sent stay until the next step, or go with the file.
  if (segment->readers.use_count() == 1 || PICKET_MUTANT(compact_readers)) {
    (void)co_await (*file)->Truncate(segment->end + kPutAlign);
  }
  co_return Status();
}

// ---- reading ---------------------------------------------------------------------------------------

Slot PutLog::SlotOf(const Packed& packed) const {
  Slot slot = packed.record().slot;
  slot.cluster = cluster_;
  return slot;
}

Slot PutLog::IndexedSlotOf(const PackedPtr& packed) const {
  const auto refuted = refuted_.find(packed);
  return refuted == refuted_.end() || PICKET_MUTANT(refuted_is_reported) ? SlotOf(*packed) : refuted->second;
}

Task<Result<std::shared_ptr<File>>> PutLog::OpenFile(SegmentPtr segment) {
  if (auto open = segment->file.lock()) co_return open;
  if (!segment->opening) segment->opening.emplace(env_);
  auto turn = co_await segment->opening->Lock();
  if (auto open = segment->file.lock()) co_return open;
  auto file = co_await env_.fs().Open(segment->path, OpenMode::kReadWrite);
  const bool writable = file.has_value();
  // A file system that was remounted read-only still serves what it has.
  if (!file && file.error().code == Code::kIoError) file = co_await env_.fs().Open(segment->path, OpenMode::kReadOnly);
  if (!file) co_return Fail(file.error());
  std::shared_ptr<File> open = std::move(*file);
  if (writable && segment->file.expired()) segment->file = open;
  co_return open;
}

Task<Result<std::shared_ptr<DataPlace>>> PutLog::Open(PackedPtr packed) {
  while (packed->segment != nullptr) {
    const SegmentPtr segment = packed->segment->shared_from_this();
    auto file = co_await OpenFile(segment);
    if (packed->segment != segment.get()) continue;  // compaction has moved it meanwhile
    if (!file) co_return Fail(file.error());
    if (packed->place != nullptr) co_return packed->place->shared_from_this();
    co_return std::make_shared<OpenPlace>(packed, DataPlace{*file, packed->data_at(), segment->readers});
  }
  co_return Fail(Code::kNotFound, "chunk " + ToString(packed->record().slot.chunk) + " is no longer in " + dir_);
}

Task<Result<Buffer>> PutLog::Read(PackedPtr packed) {
  auto place = co_await Open(packed);
  if (!place) co_return Fail(place.error());
  const DataPlace from = **place;
  const auto reading = from.readers.lock();
  Buffer data = env_.Allocate(packed->record().size);
  auto n = co_await from.file->ReadAt(from.at, data);
  if (!n) co_return Fail(n.error());
  if (*n < data.size()) {
    co_return Fail(Code::kCorrupt, "chunk " + ToString(packed->record().slot.chunk) + ": its segment is cut short");
  }
  co_return data;
}

Task<Result<std::vector<uint32_t>>> PutLog::ReadCrcs(PackedPtr packed) {
  const PutRecord record = packed->record();
  if (record.size <= kBlockSize) co_return std::vector{record.crc};
  auto place = co_await Open(packed);
  if (!place) co_return Fail(place.error());
  const DataPlace from = **place;
  const auto reading = from.readers.lock();
  const Buffer table = Buffer::Allocate(PutTableSize(record.size));
  auto n = co_await from.file->ReadAt(from.at - table.size(), table);
  if (!n) co_return Fail(n.error());
  if (*n < table.size()) {
    co_return Fail(Code::kCorrupt, "chunk " + ToString(record.slot.chunk) + ": its segment is cut short");
  }
  co_return DecodePutTable(table.view(), record.crc);
}

Task<Status> PutLog::Confirm(PackedPtr packed) {
  if (packed->confirmed || packed->segment == nullptr) co_return Status();
  // Compaction confirms a record before it moves it.
  const SegmentPtr segment = packed->segment->shared_from_this();
  auto file = co_await OpenFile(segment);
  const Buffer head = Buffer::Allocate(kPutHeadSize);
  Result<size_t> n = 0;
  if (file) n = co_await (*file)->ReadAt(packed->at, head);
  if (packed->confirmed || packed->segment == nullptr) co_return Status();
  if (!file && file.error().code != Code::kNotFound) co_return Fail(file.error());
  if (!n) co_return Fail(n.error());
  Believe(packed.get(), head.view().substr(0, *n));
  co_return Status();
}

void PutLog::Believe(Packed* packed, std::string_view head) {
  auto own = DecodePut(head, packed->segment->number, packed->at);
  if (own && own->slot.chunk == packed->record().slot.chunk && own->slot.cluster == cluster_) {
    own->SetDurable();
    if (own->slot != SlotOf(*packed)) refuted_.try_emplace(packed, SlotOf(*packed));
    packed->confirmed = true;
    Set(packed, *std::move(own));
    return;
  }
  PICKET_LOG(env_, kError, "chunk {}: its record at {} in {} is damaged; check the disk",
             ToString(packed->record().slot.chunk), packed->at, packed->segment->path);
  GiveUp(packed);
}

// ---- changes in place ------------------------------------------------------------------------------

bool PutLog::Unlist(Packed* packed) {
  const PutRecord record = packed->record();
  if (!record.quarantined()) return false;
  const QuarantineId id{record.slot.chunk, record.slot.instance};
  const PackedPtr* const listed = quarantined_.Find(id);
  if (listed == nullptr || *listed != packed) return false;
  quarantined_.Erase(id);
  return true;
}

void PutLog::Set(Packed* packed, PutRecord record) {
  const uint64_t before = packed->needed();
  const bool listed = before > 0 && Unlist(packed);
  packed->SetRecord(record);
  NoteRecordSize(record.size);
  if (listed && record.quarantined()) quarantined_.Add(packed);
  if (packed->segment == nullptr) return;
  packed->segment->needed = packed->segment->needed - before + packed->needed();
  if (packed->needed() >= before) return;
  packed->segment->changed = env_.Now();
  Wake();
}

Task<> PutLog::Release(PackedPtr packed, uint16_t flags, std::optional<Slot> slot) {
  flags |= PutRecord::kReleased;
  const Status changed = co_await Change(packed, flags, slot);
  if (changed) co_return;
  auto turn = co_await turns_.Lock();
  if (packed->segment == nullptr) co_return;
  PICKET_LOG(env_, kWarning, "chunk {}: its old record stays in {} for now: {}", ToString(packed->record().slot.chunk),
             packed->segment->path, changed.error().message);
  PutRecord next = packed->record();
  if (slot) next.slot = *std::move(slot);
  next.flags |= flags;
  Set(packed.get(), std::move(next));
  if (!std::exchange(packed->segment->stale, true)) ++stale_segments_;
  packed->confirmed = packed->segment->draining = true;
  Wake();
}

void PutLog::GiveUp(Packed* packed) {
  PutRecord record = packed->record();
  if (record.slot.state == ReplicaState::kSealed) {
    if (!packed->confirmed) refuted_.try_emplace(packed, SlotOf(*packed));
    record.slot.state = ReplicaState::kCorrupt;
    packed->SetRecord(record);
  }
  packed->confirmed = true;
  if (packed->segment != nullptr) packed->segment->draining = true;
  Wake();
}

Task<Status> PutLog::MayForget() {
  if (PICKET_MUTANT(put_forget)) co_return Status();
  if (!cuts_.empty()) {
    auto turn = co_await turns_.Lock();
    PICKET_CO_TRY(co_await FinishCuts());
  }
  if (kept_) co_return Fail(Code::kUnavailable, dir_ + " has records that only another start can judge");
  if (stale_segments_ > 0) co_return Fail(Code::kUnavailable, dir_ + " has outdated records that await compaction");
  co_return Status();
}

Status PutLog::Serving() const {
  if (closed_) return Fail(Code::kIoError, dir_ + " is not served any more");
  return {};
}

void PutLog::Close() {
  closed_ = true;
  size_t records = 0;
  for (const auto& [number, segment] : segments_) records += segment->records.size();
  if (records > kItemsPerStep) env_.Spawn(DropRecords(shared_from_this()));
}

Task<> PutLog::DropRecords(std::shared_ptr<PutLog> self) {
  // Every later turn fails before it adds or removes a segment, or looks at a segment's records.
  co_await self->Idle();
  StepPacer pacer(self->env_, kItemsPerStep);
  while (const auto id = self->quarantined_.From({})) {
    self->quarantined_.Erase(*id);
    if (pacer.Spend()) co_await pacer.Yield();
  }
  for (const auto& [number, segment] : self->segments_) {
    while (!segment->records.empty()) {
      segment->records.pop_back();
      if (pacer.Spend()) co_await pacer.Yield();
    }
  }
}

Task<> PutLog::Idle() { auto turn = co_await turns_.Lock(); }

}  // namespace picket::cs
