// PutLog: overwriting the heads of records, with group commit, and their damaged data.
#include <set>
#include <utility>

#include "chunkserver/replica/put_log.h"
#include "common/base/mutation.h"
#include "common/env/volume.h"

namespace picket::cs {

Task<Status> PutLog::Change(PackedPtr packed, uint16_t flags, std::optional<Slot> slot) {
  if (Status confirmed = co_await Confirm(packed); !confirmed) {
    // A record that has only its data left can be purged unread.
    if (packed->record().has_marks() || IsResourceShortage(confirmed.error())) co_return confirmed;
    GiveUp(packed.get());
  }
  const auto own = std::make_shared<HeadChange>(std::move(packed), flags, std::move(slot), std::nullopt);
  changes_.push_back(own);
  auto changer = co_await changers_.Lock();
  while (!own->result) {
    auto turn = co_await turns_.Lock();
    const ChangeGroup group = TakeChanges();
    const Status done = co_await Rewrite(group);
    for (const auto& change : group) {
      if (!change->result) change->result = done;
    }
  }
  co_return *own->result;
}

PutLog::ChangeGroup PutLog::TakeChanges() {
  const Segment* segment = changes_.front()->packed->segment;
  const size_t most = PICKET_MUTANT(put_changes_grouped) ? 1 : kMaxChanges;
  ChangeGroup group;
  std::set<uint32_t> taken;  // offsets
  for (auto& change : std::exchange(changes_, {})) {
    const Packed* packed = change->packed.get();
    const bool joins = group.size() < most && packed->segment == segment && taken.insert(packed->at).second;
    (joins ? group : changes_).push_back(std::move(change));
  }
  return group;
}

Task<Status> PutLog::Rewrite(ChangeGroup group) {
  PICKET_CO_TRY(co_await FinishCuts());
  if (group.front()->packed->segment == nullptr) co_return Status();
  const SegmentPtr segment = group.front()->packed->segment->shared_from_this();
  std::vector<PutRecord> records;
  for (const auto& change : group) {
    if (change->packed->head != kPutHeadSize) co_return Fail(Code::kUnavailable, segment->path + " is being converted");
    PutRecord& next = records.emplace_back(change->packed->record());
    next.slot = change->slot ? *change->slot : SlotOf(*change->packed);
    next.flags |= change->flags;
  }
  PICKET_CO_ASSIGN(file, co_await OpenFile(segment));
  if (!PICKET_MUTANT(segment_index_outdated)) PICKET_CO_TRY(co_await WriteEntries(segment, group, true));
  bool any_written = false;
  for (size_t i = 0; i < group.size(); ++i) {
    const uint32_t at = group[i]->packed->at;
    const Buffer head = Buffer::Copy(EncodePut(records[i], segment->number, at));
    const Status written = co_await file->WriteAt(at, head);
    if (!written) group[i]->result = written;
    any_written = any_written || written;
  }
  Status synced;
  if (any_written && !PICKET_MUTANT(put_change_sync)) synced = co_await file->Sync();

  ChangeGroup changed;
  for (size_t i = 0; i < group.size(); ++i) {
    Packed& packed = *group[i]->packed;
    const Status done = group[i]->result.value_or(synced);
    if (done) {
      Set(&packed, std::move(records[i]));
      changed.push_back(group[i]);
    } else if (packed.record().quarantined() && !records[i].quarantined() && done.error().code != Code::kNoSpace) {
      PutRecord damaged = packed.record();
      damaged.flags |= PutRecord::kWasCorrupt;
      packed.SetRecord(damaged);
    }
  }
  if (changed.size() < group.size()) Drain(segment);
  if (!changed.empty()) (void)co_await WriteEntries(segment, std::move(changed), false);
  co_return synced;
}

Task<Status> PutLog::Patch(PackedPtr packed, uint64_t offset, Buffer bytes) {
  auto turn = co_await turns_.Lock();
  PICKET_CO_TRY(co_await FinishCuts());
  const uint32_t size = packed->record().size;
  if (packed->segment == nullptr || offset + bytes.size() > PutTableSize(size) + size) {
    co_return Fail(Code::kNotFound, "chunk " + ToString(packed->record().slot.chunk) + " is no longer in " + dir_);
  }
  const SegmentPtr segment = packed->segment->shared_from_this();
  PICKET_CO_ASSIGN(file, co_await OpenFile(segment));
  Status done = co_await file->WriteAt(offset + packed->at + packed->head, bytes);
  if (done) done = co_await file->Sync();
  if (!done) Drain(segment);
  co_return done;
}

// The sector may be bad for good. Compaction writes the record elsewhere, where the next attempt finds it.
void PutLog::Drain(const SegmentPtr& segment) {
  segment->draining = segment->sync_failed = true;
  if (segment->writing) Cut(segment);
  Wake();
}

}  // namespace picket::cs
