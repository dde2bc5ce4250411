// ReplicaFile: a writer that keeps syncing a few appended bytes. In their place these need two syncs, of the data file and
// of the slot; so they are written once more, to the redo file, which needs one. They stay there until whoever writes the
// next slot has synced the data file; a start before that puts them into place again.
//
// 1. The logged tail begins at the slot's durable length, and has no gap.
// 2. It bears the checksums that its blocks had when the bytes were applied: a start verifies it as any other bytes.
// 3. The redo file has a tail or overwritten blocks, never both, and goes with its tail. Only a tail that has filled it
//    is followed by another in the same file, within one sync.
#include "chunkserver/replica/replica_file.h"
#include "common/base/mutation.h"

namespace picket::cs {

uint64_t ReplicaFile::logged_length() const { return tail_logged() ? redo_->tail().back().end() : slot_.durable_length; }

bool ReplicaFile::LogsTail() {
  small_syncs_ = length_ - logged_length() < kTailSyncMax ? small_syncs_ + 1 : 0;
  const bool pays = small_syncs_ > kSmallSyncsForTail || (small_syncs_ > 0 && env_.Buggify("log_tail"));
  // Records count for one slot.
  return pays && !slot_in_doubt_ && !pending() && slot_.state == ReplicaState::kOpen;
}

Task<Status> ReplicaFile::SyncTail(Appended last) {
  if (tail_logged() && (redo_->full() || env_.Buggify("redo_full"))) PICKET_CO_TRY(co_await RenewTail());
  if (co_await LogTail(std::move(last))) co_return co_await SyncRedo();
  // For want of room, perhaps, which the other way does not need.
  small_syncs_ = 0;
  if (!tail_logged()) co_await RemoveRedo();
  co_return co_await SyncNow();
}

Task<Status> ReplicaFile::RenewTail() {
  env_.Reached("tail_renewed");
  Slot next = slot_;
  next.length = next.durable_length = logged_length();
  next.tail_crc = next.length % kBlockSize == 0 ? 0 : redo_->tail().back().crc;
  if (!PICKET_MUTANT(tail_before_next)) PICKET_CO_TRY(co_await SyncContent(next.length));
  co_return co_await WriteSlot(open_->meta, std::move(next), true, Tail::kBeginsAgain);
}

Task<Status> ReplicaFile::LogTail(Appended last) {
  // Before the first wait: more may be appended meanwhile, and the last block gets another checksum.
  const uint64_t begin = logged_length();
  const uint64_t end = length_;
  const uint32_t tail_crc = TailCrc();
  PICKET_CO_TRY(co_await OpenRedo());
  Result<Buffer> bytes = std::move(last.bytes);
  if (last.offset != begin || bytes->size() != end - begin) bytes = co_await ReadLocked(begin, end - begin);
  if (!bytes) co_return Fail(bytes.error());
  std::vector<RedoAppend> parts;
  for (uint64_t at = begin; at < end; at += parts.back().bytes.size()) {
    const uint64_t stop = std::min(end, (at / kBlockSize + 1) * kBlockSize);
    parts.push_back({at, bytes->Slice(at - begin, stop - at), stop % kBlockSize == 0 ? BlockCrc(at / kBlockSize) : tail_crc});
  }
  co_return co_await redo_->AddTail(slot_.instance, slot_.sequence, std::move(parts));
}

Task<Status> ReplicaFile::PlaceTail() {
  const RedoLog::Tail& tail = redo_->tail();
  if (slot_.state != ReplicaState::kOpen || tail.front().begin() != slot_.durable_length ||
      tail.back().end() > slot_.chunk_size) {
    co_return Fail(Code::kCorrupt, "the redo file has bytes from " + std::to_string(tail.front().begin()) + " to " +
                                       std::to_string(tail.back().end()) + ", which do not follow the durable ones");
  }
  env_.Reached("tail_replayed");
  for (const RedoLog::TailPart& part : tail) {
    auto bytes = co_await redo_->Read(part.piece);
    if (!bytes) co_return Fail(bytes.error());
    PICKET_CO_TRY(co_await open_->data->WriteAt(part.begin(), *bytes));
    if (part.end() % kBlockSize != 0) continue;
    open_->table[part.block] = part.crc;
    PICKET_CO_TRY(co_await WriteTable(part.block, 1));
  }
  co_return Status();
}

}  // namespace picket::cs
