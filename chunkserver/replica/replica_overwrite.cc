// ReplicaFile: bytes that are replaced. They go to the redo file, are read from there, and a writer's sync makes them
// durable there. Whoever writes a slot moves them into place: redo file durable, blocks in place and durable, slot.
#include "chunkserver/disk/holes.h"
#include "chunkserver/replica/replica_file.h"
#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket::cs {

Task<Status> ReplicaFile::Overwrite(uint64_t offset, Buffer bytes, std::vector<uint32_t> crcs) {
  auto ticket = co_await slot_lock_.Lock();
  PICKET_CO_TRY(Usable());
  PICKET_CHECK(!bytes.empty() && offset + bytes.size() <= length_);
  PICKET_CHECK(crcs.size() == BlocksIn(offset + bytes.size()) - offset / kBlockSize);
  if (tail_logged()) PICKET_CO_TRY(co_await SyncNow());
  // Records count for one slot.
  if (slot_in_doubt_ && pending()) {
    PICKET_CO_TRY(co_await SyncNow());
  } else if (slot_in_doubt_) {
    PICKET_CO_TRY(co_await WriteSlot(open_->meta, slot_, true));
  }
  PICKET_CO_TRY(co_await OpenRedo());
  std::vector<RedoBlock> blocks;
  for (uint64_t at = 0; at < bytes.size();) {
    const uint64_t block = (offset + at) / kBlockSize;
    const uint64_t begun = (offset + at) % kBlockSize;
    const uint64_t size = std::min<uint64_t>(kBlockSize - begun, bytes.size() - at);
    auto patched = co_await Patched(block, begun, bytes.Slice(at, size), crcs[blocks.size()]);
    if (!patched) {
      ticket.Release();
      if (patched.error().code != Code::kCorrupt) co_return Fail(patched.error());
      if (revived_) co_return Fail(PartOfBadBlock(block));
      co_await MarkCorrupt(patched.error().message, Damage::kBlocks);
      co_return Fail(patched.error());
    }
    blocks.push_back(std::move(*patched));
    at += size;
  }
  if (MayHaveHolesIn(offset, offset + bytes.size())) PICKET_CO_TRY(co_await AllocateHoles(blocks));
  PICKET_CO_TRY(co_await redo_->Add(slot_.instance, slot_.sequence, blocks));
  for (const RedoBlock& b : blocks) open_->table[b.block] = b.crc;
  // Lets a start tell a damaged or missing file from the end of the records. Without it only that check is lost.
  const Buffer written = Buffer::Copy(EncodeRedoMark({slot_.instance, slot_.sequence, redo_->size()}));
  const auto meta = open_->meta;
  (void)co_await meta->WriteAt(kRedoWrittenOffset, written);
  if (redo_->full() || env_.Buggify("redo_full")) PICKET_CO_TRY(co_await SyncNow());
  co_return Status();
}

Task<Status> ReplicaFile::AllocateHoles(std::span<const RedoBlock> blocks) {
  const auto data = open_->data;
  for (size_t begin = 0; begin < blocks.size();) {
    size_t end = begin;
    while (end < blocks.size() && !IsZeroBlock(blocks[end].bytes.view())) ++end;
    if (end > begin)
      PICKET_CO_TRY(co_await data->AllocateRange(blocks[begin].block * kBlockSize, (end - begin) * kBlockSize));
    begin = end + 1;
  }
  co_return Status();
}

// A block's content after `bytes` are put at `at` in it. What stays is verified first: a byte that rotted
// would get a good checksum (GFS §5.2).
Task<Result<RedoBlock>> ReplicaFile::Patched(uint64_t block, uint64_t at, Buffer bytes, uint32_t crc) {
  const uint64_t start = block * kBlockSize;
  const uint64_t extent = std::min(kBlockSize, length_ - start);
  if (bytes.size() == extent) co_return RedoBlock{block, std::move(bytes), crc};
  auto old = co_await ReadLocked(start, extent);
  if (!old) co_return Fail(old.error());
  if (Crc32c(old->view()) != open_->table[block] && !PICKET_MUTANT(overwrite_verify)) {
    co_return Fail(Code::kCorrupt, "chunk " + ToString(slot_.chunk) + ": the bytes of block " + std::to_string(block) +
                                       ", of which a part is overwritten, do not match their checksum");
  }
  std::memcpy(old->data() + at, bytes.data(), bytes.size());
  const uint32_t patched = Crc32c(old->view());
  // Only the record of a whole block becomes a hole.
  if (start + kBlockSize > slot_.durable_length || IsZeroBlock(old->view()))
    co_return RedoBlock{block, std::move(*old), patched};
  co_return RedoBlock{block, std::move(*old), patched, at, at + bytes.size()};
}

Task<Status> ReplicaFile::ReadOverwritten(uint64_t offset, Buffer into) {
  const uint64_t end = offset + into.size();
  for (uint64_t block = offset / kBlockSize; block * kBlockSize < end; ++block) {
    const auto entry = redo_->entries().find(block);
    if (entry == redo_->entries().end()) continue;
    for (const RedoLog::Piece& piece : entry->second.pieces) {
      const uint64_t start = block * kBlockSize + piece.offset;
      const uint64_t from = std::max(offset, start);
      const uint64_t to = std::min(end, start + piece.size);
      if (from >= to) continue;
      auto bytes = co_await redo_->Read(piece);
      if (!bytes) co_return Fail(bytes.error());
      std::memcpy(into.data() + (from - offset), bytes->data() + (from - start), to - from);
    }
  }
  co_return Status();
}

Task<Status> ReplicaFile::OpenRedo() {
  if (redo_) co_return Status();
  auto redo = std::make_unique<RedoLog>(env_, names_->dir(), RedoName(slot_.chunk));
  PICKET_CO_TRY(co_await redo->Create());
  redo_ = std::move(redo);
  co_return Status();
}

Task<Status> ReplicaFile::SyncRedo() {
  auto handles = open_;
  if (!PICKET_MUTANT(redo_before_place)) {
    Status done = co_await redo_->Sync();
    if (!done && IsResourceShortage(done.error())) co_return done;
    if (!done) co_return GiveUp("sync of the redo file", done.error());
  }
  // The records in the redo file count for this very slot.
  if (slot_unsynced_ || slot_spare_) PICKET_CO_TRY(co_await SyncSlots(handles->meta.get()));
  // As a spare slot, it need not be durable, nor even be written.
  const Buffer mark = Buffer::Copy(EncodeRedoMark({slot_.instance, slot_.sequence, redo_->size()}));
  (void)co_await handles->meta->WriteAt(kRedoMarkOffset, mark);
  co_return Status();
}

Task<Status> ReplicaFile::PlaceOverwrites() {
  if (!pending() || redo_->placed()) co_return Status();
  auto handles = open_;
  PICKET_CO_TRY(co_await SyncRedo());
  const RedoLog::Entries& entries = redo_->entries();
  for (const auto& [block, entry] : entries) {
    for (const RedoLog::Piece& piece : entry.pieces) {
      auto bytes = co_await redo_->Read(piece);
      if (!bytes && IsResourceShortage(bytes.error())) co_return Fail(bytes.error());
      if (!bytes) co_return GiveUp("reading an overwritten block", bytes.error());
      const uint64_t at = block * kBlockSize + piece.offset;
      // Zeros under a patch keep the space that was allocated for it.
      if (entry.patched) {
        PICKET_CO_TRY(co_await handles->data->WriteAt(at, *bytes));
      } else {
        PICKET_CO_TRY(co_await WriteWithHoles(handles->data.get(), at, *bytes));
      }
    }
    // The entry of a block that was not whole then is written by whoever makes it whole.
    if (entry.size == kBlockSize) PICKET_CO_TRY(co_await WriteTable(block, 1));
  }
  table_synced_blocks_ = std::min(table_synced_blocks_, entries.begin()->first);
  redo_->SetPlaced();
  co_return Status();
}

Task<Result<std::optional<RedoMark>>> ReplicaFile::ReadRedoMark(uint64_t offset) {
  Buffer bytes = Buffer::Allocate(kRedoMarkSize);
  auto n = co_await open_->meta->ReadAt(offset, bytes);
  if (!n) co_return Fail(n.error());
  auto mark = DecodeRedoMark(bytes.view().substr(0, *n));
  if (mark && mark->instance != slot_.instance) mark.reset();
  co_return mark;
}

Task<Status> ReplicaFile::CheckRedoMark(uint64_t found) {
  const auto written = co_await ReadRedoMark(kRedoWrittenOffset);
  if (!written) co_return Fail(written.error());
  if (*written && (*written)->sequence == slot_.sequence && (*written)->synced > found) lost_unsynced_ = true;
  const auto synced = co_await ReadRedoMark(kRedoMarkOffset);
  if (!synced) co_return Fail(synced.error());
  const std::optional<RedoMark>& mark = *synced;
  if (!mark || PICKET_MUTANT(redo_mark)) co_return Status();
  // One of a later slot: that slot is lost, and the records with it.
  if (std::pair(mark->sequence, mark->synced) <= std::pair(slot_.sequence, found)) co_return Status();
  co_return Fail(Code::kCorrupt, "its redo file has " + std::to_string(found) + " good bytes, " +
                                     std::to_string(mark->synced) + " were synced");
}

Task<Status> ReplicaFile::Replay(Progress* promised, Progress* target) {
  auto redo = std::make_unique<RedoLog>(env_, names_->dir(), RedoName(slot_.chunk));
  auto found = co_await redo->Open(slot_.instance, slot_.sequence);
  if (!found) co_return Fail(found.error());
  PICKET_CO_TRY(co_await CheckRedoMark(redo->size()));
  if (!*found || PICKET_MUTANT(redo_replay)) co_return Status();
  for (const auto& [block, entry] : redo->entries()) {
    if ((block + 1) * kBlockSize > (entry.patched ? slot_.durable_length : slot_.chunk_size)) {
      co_return Fail(Code::kCorrupt, "the redo file names block " + std::to_string(block));
    }
    if (entry.size == kBlockSize) open_->table[block] = entry.crc;
  }
  redo_ = std::move(redo);
  if (tail_logged() && !PICKET_MUTANT(tail_replay)) co_return co_await PlaceTail();
  if (!pending()) co_return Status();
  env_.Reached("redo_replayed");
  // A partial last block: as far as the record goes, its bytes are what counts.
  for (Progress* end : {promised, target}) {
    const uint64_t block = end->length / kBlockSize;
    const uint64_t size = end->length % kBlockSize;
    const auto it = redo_->entries().find(block);
    if (size == 0 || it == redo_->entries().end() || it->second.size < size) continue;
    auto bytes = co_await redo_->Read(it->second.pieces.front());
    if (!bytes) co_return Fail(bytes.error());
    end->tail_crc = Crc32c(bytes->data(), size);
  }
  auto ticket = co_await slot_lock_.Lock();
  co_return co_await PlaceOverwrites();
}

Task<> ReplicaFile::RemoveRedo() {
  if (!redo_) redo_ = std::make_unique<RedoLog>(env_, names_->dir(), RedoName(slot_.chunk));
  co_await redo_->Remove();
  redo_.reset();
}

Task<Status> ReplicaFile::DropRedo() {
  PICKET_CO_TRY(co_await Settle());
  co_await RemoveRedo();
  if (PICKET_MUTANT(redo_gone)) co_return Status();
  // Its records may be for a slot that a power cut took, and the next slot has that one's sequence: they must not be back
  // by then.
  co_return co_await env_.fs().SyncDir(names_->dir());
}

}  // namespace picket::cs
