// PutLog: its background work, which ends and indexes full segments and compacts those with much garbage.
//
// Each step of a compaction frees at least what it has copied, so it needs room for only one step. On a full disk that
// room is the file `spare` (compare SeaweedFS issues 1029 and 1709, where a full disk broke a volume's compaction).
#include <algorithm>
#include <utility>

#include "chunkserver/disk/read_around.h"
#include "chunkserver/replica/put_log.h"
#include "common/base/mutation.h"
#include "common/env/volume.h"
#include "common/obs/log.h"

namespace picket::cs {

void PutLog::Resume() {
  resumed_ = true;
  if (!segments_.empty()) Wake();
}

void PutLog::SetTight(bool tight) {
  if (std::exchange(tight_, tight) != tight && !segments_.empty()) Wake();
}

void PutLog::Wake() {
  woken_ = true;
  if (resumed_ && !closed_ && !std::exchange(tidying_, true)) env_.Spawn(Tidy(shared_from_this()));
}

Task<> PutLog::Tidy(std::shared_ptr<PutLog> self) {
  for (bool more = true; (more || self->woken_) && !self->closed_;) {
    co_await self->env_.Sleep(kTidyEvery);
    self->woken_ = false;
    more = co_await self->TidyOnce();
  }
  self->tidying_ = false;
}

bool PutLog::Due(const Segment& segment) const {
  if (segment.kept) return false;
  if (segment.draining) return true;
  if (&segment != current_.get() && segment.needed == 0) return true;
  if (segment.garbage() == 0 || segment.garbage() < segment.end / (tight_ ? 32 : 4)) return false;
  return &segment != current_.get() || tight_ || segment.garbage() >= limits_.segment_bytes / 64;
}

Task<bool> PutLog::TidyOnce() {
  if (!has_spare_ && !paused()) co_await MakeSpare();
  bool more = false;
  std::vector<SegmentPtr> unfinished;
  std::vector<SegmentPtr> due;
  size_t small = 0;
  for (const auto& [number, segment] : segments_) {
    if (segment->kept) continue;
    if (segment != current_ && segment->end < limits_.segment_bytes / 64 && ++small > kMaxSmall)
      segment->draining = true;
    const bool quiet = env_.Now() >= segment->changed + kQuietFor || segment->needed <= segment->end / 4;
    const bool is_due = Due(*segment);
    const bool compact = is_due && (quiet || tight_ || segment->draining) && (!paused() || segment->needed == 0);
    const bool finish = segment != current_ && (segment->writing || segment->index != Segment::Index::kValid);
    more = more || is_due;
    if (!compact && (!finish || (segment->draining && !segment->writing))) continue;
    more = true;
    if (env_.Now() >= segment->retry_at) (compact ? due : unfinished).push_back(segment);
  }
  // Those that need no copying, and then one more: at most a segment a second is copied.
  std::ranges::sort(due, {}, [](const SegmentPtr& s) { return std::pair(s->needed, s->number); });
  const auto copied = std::ranges::find_if(due, [](const SegmentPtr& s) { return s->needed > 0; });
  if (copied != due.end()) due.erase(copied + 1, due.end());
  for (const std::vector<SegmentPtr>* list : {&unfinished, &due}) {
    for (const SegmentPtr& segment : *list) {
      Task<Status> work = list == &due ? Compact(segment) : Finish(segment);
      const Status done = co_await std::move(work);
      if (done && segment->number == failed_segment_) failure_.reset();
      if (done || closed_) continue;
      failed_segment_ = segment->number;
      failure_ = done.error();
      PICKET_LOG(env_, kWarning, "{} is not {} for now: {}", segment->path, list == &due ? "compacted" : "indexed",
                 done.error().message);
      segment->retry_at = env_.Now() + kRetryAfter;
    }
  }
  std::erase_if(refuted_, [](const auto& refuted) { return refuted.first->use_count() == 1; });
  co_return more;
}

Task<Status> PutLog::Finish(SegmentPtr segment) {
  auto turn = co_await turns_.Lock();
  PICKET_CO_TRY(co_await FinishCuts());
  PICKET_CO_TRY(co_await End(segment));
  if (env_.Buggify("compact_at_once")) segment->draining = true;
  if (segment->draining || segment->needed == 0) co_return Status();
  co_return co_await WriteIndex(segment);
}

Task<> PutLog::MakeSpare() {
  auto turn = co_await turns_.Lock();
  if (closed_) co_return;
  auto file = co_await env_.fs().Open(SparePath(), OpenMode::kCreate);
  if (!file) co_return;
  const Status reserved = co_await (*file)->AllocateRange(0, 2 * (limits_.step_bytes + kBlockSize) + largest_record_);
  has_spare_ = reserved.has_value();
}

void PutLog::NoteRecordSize(uint64_t size) {
  if (size <= largest_record_ || PICKET_MUTANT(compact_spare_grows)) return;
  largest_record_ = kMaxPutData;
  has_spare_ = false;
  Wake();
}

Task<Status> PutLog::Compact(SegmentPtr segment) {
  segment->draining = true;
  while (segments_.contains(segment->number)) {
    DiskQueue::Turn at_disk;
    if (queue_) at_disk = co_await queue_->Enter({kDeletionAccount});
    auto turn = co_await turns_.Lock();
    PICKET_CO_TRY(co_await CompactStep(segment));
  }
  env_.Reached("segment_compacted");
  co_return Status();
}

Task<Status> PutLog::CompactStep(SegmentPtr segment) {
  PICKET_CO_TRY(co_await FinishCuts());
  if (!segments_.contains(segment->number)) co_return Status();
  if (segment == current_) Roll();
  auto file = co_await OpenFile(segment);
  if (!file && segment->needed > 0) co_return Fail(file.error());

  // A step ends at a record that can be read, because the end mark has to be written there.
  std::vector<EntryPtr> copies;
  uint64_t bytes = 0;
  size_t left = segment->records.size();
  const uint64_t step = env_.Buggify("compact_singly") ? 1 : limits_.step_bytes;
  for (bool readable = true; left > 0 && (bytes < step || !readable);) {
    const PackedPtr packed = segment->records[--left];
    if (!packed->record().needed()) continue;
    PICKET_CO_ASSIGN(copy, co_await CopyOf(packed, file->get(), &readable));
    bytes += PutExtent(kPutHeadSize, copy->data.size());
    copies.push_back(std::move(copy));
  }
  std::ranges::reverse(copies);
  const uint64_t end = left == 0 ? 0 : segment->records[left]->at;

  if (!PICKET_MUTANT(compact_index)) PICKET_CO_TRY(co_await RemoveIndex(segment));
  if (!copies.empty()) {
    Status room = co_await MakeRoom(bytes);
    if (!room && room.error().code == Code::kNoSpace && !paused() && !PICKET_MUTANT(compact_spare)) {
      Roll();
      const Status begun = co_await Begin(true);
      if (begun) room = co_await Fill(bytes);
    }
    PICKET_CO_TRY(room);
    PICKET_CO_TRY(co_await Write(copies));
    compacted_ += bytes;
  }
  for (size_t i = left; i < segment->records.size(); ++i) {
    if (segment->records[i]->segment == segment.get()) segment->records[i]->segment = nullptr;
  }
  segment->records.resize(left);
  segment->end = end;
  Cut(segment);
  if (PICKET_MUTANT(compact_hides) && end == 0) co_return co_await End(segment);
  co_return co_await FinishCuts();
}

// The data keeps its checksum, so that damage stays detectable. An error that may pass costs no sealed replica: the
// step fails until the record can be read, or the scrubber has given it up.
Task<Result<PutLog::EntryPtr>> PutLog::CopyOf(PackedPtr packed, File* file, bool* readable) {
  const size_t size = packed->record().size;
  const size_t table = PutTableSize(size);
  const Buffer bytes = Buffer::Zeros(packed->head + table + size);
  auto n = co_await file->ReadAt(packed->at, bytes);
  *readable = n.has_value();
  if (!n) {
    const PutRecord record = packed->record();
    const bool given_up = !record.has_data() || record.slot.state == ReplicaState::kCorrupt ||
                          (record.flags & PutRecord::kWasCorrupt) != 0;
    if (IsResourceShortage(n.error()) || !packed->confirmed || !given_up) co_return Fail(n.error());
    if (table > 0 && record.has_data()) {  // a salvage may need its other blocks
      bool failed = false;
      PICKET_CO_TRY(
          co_await ReadAroundErrors(file, packed->at + packed->head, bytes.Slice(packed->head, table), table, &failed));
      PICKET_CO_TRY(co_await ReadAroundErrors(file, packed->data_at(), bytes.Slice(packed->head + table, size),
                                              kBlockSize, &failed));
    }
  }
  if (!packed->confirmed) Believe(packed.get(), bytes.view());
  auto copy = std::make_shared<Entry>();
  copy->record = packed->record();
  copy->record.slot = SlotOf(*packed);
  if (copy->record.has_data()) {
    copy->table = bytes.view().substr(packed->head, table);
    copy->data = bytes.Slice(packed->head + table, size);
    copy->record.SetDurable();
  } else {
    copy->record.flags |= PutRecord::kPurged;
    copy->record.size = 0;
  }
  copy->packed = std::move(packed);
  copy->sync = !PICKET_MUTANT(compact_sync);
  co_return copy;
}

PutLog::Totals PutLog::totals() const {
  Totals totals{.segments = segments_.size(), .compacted = compacted_};
  for (const auto& [number, segment] : segments_) {
    totals.bytes += segment->end;
    totals.garbage += segment->garbage();
    if (Due(*segment) && !paused() && env_.Now() >= segment->retry_at) totals.due += segment->garbage();
  }
  return totals;
}

}  // namespace picket::cs
