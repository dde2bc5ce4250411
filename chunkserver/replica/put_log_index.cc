// PutLog: <segment>.index, with one entry (index_entry.h) for each record of a finished segment that was needed when
// the index was written. A start reads it instead of the segment. An index with any invalid entry is not used, so it
// needs no sync when it is written.
#include <algorithm>
#include <utility>

#include "chunkserver/disk/index_entry.h"
#include "chunkserver/replica/put_log.h"
#include "common/base/mutation.h"

namespace picket::cs {
namespace {

constexpr uint32_t kNoEntry = UINT32_MAX;

IndexEntry EntryOf(const Packed& packed) {
  const PutRecord record = packed.record();
  return {.slot = record.slot,
          .at = packed.at,
          .size = record.size,
          .crc = record.crc,
          .count = packed.segment->entries,
          .flags = record.flags};
}

// Reads a record's head, and writes it again: its last change may not have reached the disk (write_again.h).
Task<Result<PutRecord>> SettleHead(File* file, uint64_t segment, uint64_t at) {
  const Buffer head = Buffer::Allocate(kPutHeadSize);
  PICKET_CO_ASSIGN(n, co_await file->ReadAt(at, head));
  auto record = DecodePut(head.view().substr(0, n), segment, at);
  if (!record) co_return Fail(Code::kCorrupt, "the record at " + std::to_string(at) + " is damaged");
  PICKET_CO_TRY(co_await file->WriteAt(at, head));
  PICKET_CO_TRY(co_await file->Sync());
  co_return *std::move(record);
}

}  // namespace

Task<Status> PutLog::LoadIndex(SegmentPtr segment, File* file, uint64_t size) {
  PICKET_CO_ASSIGN(index, co_await env_.fs().Open(segment->index_path(), OpenMode::kReadOnly));
  const uint32_t seed = IndexSeed(cluster_, segment->number);
  const Buffer step = env_.Allocate(kMaxTransfer);
  std::string_view rest;
  std::vector<PackedPtr> records;
  uint64_t end = 0;
  uint64_t needed = 0;
  for (uint32_t position = 0, count = 1; position < count; ++position) {
    if (position % kRecordsPerTurn == kRecordsPerTurn - 1) co_await env_.Sleep(Nanos(0));
    if (rest.empty()) {
      PICKET_CO_ASSIGN(n, co_await index->ReadAt(uint64_t{position} * kIndexEntrySize, step));
      rest = step.view().substr(0, n);
    }
    auto entry = DecodeIndexEntry(rest.substr(0, kIndexEntrySize), seed, position);
    if (!entry || entry->at < end) co_return Fail(Code::kCorrupt, "it is incomplete or damaged");
    rest.remove_prefix(kIndexEntrySize);
    count = entry->count;
    const auto packed = records.emplace_back(NewPacked());
    packed->segment = segment.get();
    packed->at = entry->at;
    packed->entry = position;
    packed->confirmed = entry->outdated;
    PutRecord record{.slot = std::move(entry->slot), .size = entry->size, .crc = entry->crc, .flags = entry->flags};
    if (entry->outdated) {
      PICKET_CO_ASSIGN(own, co_await SettleHead(file, segment->number, packed->at));
      record = std::move(own);
    }
    if (!record.valid()) co_return Fail(Code::kCorrupt, "it is damaged");
    record.SetDurable();
    packed->SetRecord(record);
    NoteRecordSize(record.size);
    end = packed->at + PutExtent(kPutHeadSize, record.size);
    needed += packed->needed();
  }
  if (size < end) co_return Fail(Code::kCorrupt, "the segment is shorter than its index says");
  segment->entries = static_cast<uint32_t>(records.size());
  records.shrink_to_fit();
  segment->records = std::move(records);
  segment->end = std::max(end, (size - 1) / kPutAlign * kPutAlign);
  segment->needed = needed;
  segment->index = Segment::Index::kValid;
  co_return Status();
}

Task<Status> PutLog::WriteIndex(SegmentPtr segment) {
  PICKET_CO_TRY(co_await RemoveIndex(segment));
  segment->entries = 0;
  for (size_t i = 0; i < segment->records.size(); ++i) {
    if (i % kRecordsPerTurn == kRecordsPerTurn - 1) co_await env_.Sleep(Nanos(0));
    const PackedPtr& packed = segment->records[i];
    packed->entry = packed->record().needed() ? segment->entries++ : kNoEntry;
  }
  const uint32_t seed = IndexSeed(cluster_, segment->number);
  std::string entries;
  for (size_t i = 0; i < segment->records.size(); ++i) {
    if (i % kRecordsPerTurn == kRecordsPerTurn - 1) co_await env_.Sleep(Nanos(0));
    const PackedPtr& packed = segment->records[i];
    if (packed->entry != kNoEntry) entries += EncodeIndexEntry(EntryOf(*packed), seed, packed->entry);
  }
  segment->index = Segment::Index::kUnusable;
  PICKET_CO_ASSIGN(file, co_await env_.fs().Open(segment->index_path(), OpenMode::kCreateNew));
  for (size_t at = 0; at < entries.size(); at += kMaxTransfer) {
    const Buffer bytes = Buffer::Copy(std::string_view(entries).substr(at, kMaxTransfer));
    PICKET_CO_TRY(co_await file->WriteAt(at, bytes));
  }
  file->StartWriteback(0, entries.size());
  segment->index = Segment::Index::kValid;
  co_return Status();
}

Task<Status> PutLog::WriteEntries(SegmentPtr segment, ChangeGroup group, bool outdated) {
  if (segment->index != Segment::Index::kValid) co_return co_await RemoveIndex(segment);
  std::erase_if(group, [](const auto& change) { return change->packed->entry == kNoEntry; });
  if (group.empty()) co_return Status();
  const uint32_t seed = IndexSeed(cluster_, segment->number);
  auto file = co_await env_.fs().Open(segment->index_path(), OpenMode::kReadWrite);
  if (file) {
    Status done;
    for (size_t i = 0; i < group.size() && done; ++i) {
      const Packed& packed = *group[i]->packed;
      IndexEntry entry = EntryOf(packed);
      entry.outdated = outdated;
      const Buffer bytes = Buffer::Copy(EncodeIndexEntry(entry, seed, packed.entry));
      done = co_await (*file)->WriteAt(uint64_t{packed.entry} * kIndexEntrySize, bytes);
    }
    if (done && outdated && !PICKET_MUTANT(segment_index_sync)) done = co_await (*file)->Sync();
    if (done) co_return done;
  }
  Wake();
  co_return co_await RemoveIndex(segment);
}

Task<Status> PutLog::RemoveIndex(SegmentPtr segment) {
  if (segment->index == Segment::Index::kNone) co_return Status();
  segment->index = Segment::Index::kUnusable;
  const Status gone = co_await env_.fs().Unlink(segment->index_path());
  if (!gone && gone.error().code != Code::kNotFound) co_return gone;
  PICKET_CO_TRY(co_await env_.fs().SyncDir(dir_));
  segment->index = Segment::Index::kNone;
  co_return Status();
}

}  // namespace picket::cs
