// ReplicaFile: what only reads: recovery after a start, verification, and the bytes for readers.
#include "chunkserver/disk/holes.h"
#include "chunkserver/disk/step_budget.h"
#include "chunkserver/disk/write_again.h"
#include "chunkserver/replica/put_log.h"
#include "chunkserver/replica/replica_file.h"
#include "common/base/check.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/env/compute.h"
#include "common/env/step_pacer.h"
#include "common/env/zeros.h"

namespace picket::cs {
namespace {

constexpr uint64_t kReadStep = kMaxFramePayload;

}  // namespace

Task<Status> ReplicaFile::Recover() {
  Status opened = co_await OpenFiles();
  if (!opened) {
    if (opened.error().code != Code::kCorrupt && opened.error().code != Code::kNotFound) co_return opened;
    const bool tentative = slot_.state == ReplicaState::kSealed && slot_.tentative;
    if (tentative && opened.error().code == Code::kCorrupt) co_return co_await TakeBackSeal();
    co_await MarkCorrupt(opened.error().message);
    co_return Status();
  }
  auto size = co_await open_->data->Size();
  if (!size) co_return Fail(size.error());
  if (*size < slot_.durable_length) {
    co_await MarkCorrupt("the data file has " + std::to_string(*size) + " bytes, " +
                         std::to_string(slot_.durable_length) + " are promised");
    co_return Status();
  }
  const bool sealed = slot_.state == ReplicaState::kSealed;
  Progress promised;
  promised.length = slot_.durable_length;
  promised.tail_crc = slot_.tail_crc;
  Progress target = promised;
  if (sealed) {
    target.length = slot_.length;
    target.tail_crc = slot_.length % kBlockSize == 0 ? 0 : open_->table[slot_.length / kBlockSize];
  } else {
    Buffer page = Buffer::Allocate(kProgressSize);
    auto n = co_await open_->meta->ReadAt(kProgressOffset, page);
    if (!n) co_return Fail(n.error());
    auto progress = DecodeProgress(page.view().substr(0, *n));
    if (!progress && !IsAllZeros(page.view().substr(0, *n))) lost_unsynced_ = true;
    if (progress && progress->lineage == slot_.lineage && progress->length > slot_.durable_length &&
        progress->length <= slot_.chunk_size) {
      target = *progress;
    }
  }
  if (Status replayed = co_await Replay(&promised, &target); !replayed) {
    if (replayed.error().code != Code::kCorrupt) co_return replayed;
    co_await MarkCorrupt(replayed.error().message);
    co_return Status();
  }
  auto end = co_await FindEnd(promised, target);
  if (!end) {
    if (end.error().code != Code::kCorrupt) co_return Fail(end.error());
    co_await MarkCorrupt(end.error().message);
    co_return Status();
  }
  if (end->length > promised.length) {
    PICKET_CO_TRY(co_await WriteDataAgain(&env_, open_->data.get(), promised.length, end->length));
    const uint64_t table_end = kTableOffset + BlocksIn(end->length) * 4;
    PICKET_CO_TRY(co_await WriteAgain(&env_, open_->meta.get(), kTableOffset, table_end));
  }
  if (sealed) {
    if (end->length < slot_.length) {
      if (slot_.tentative) co_return co_await TakeBackSeal();
      co_await MarkCorrupt("sealed without a sync, and bytes from " + std::to_string(end->length) + " on were lost");
      co_return Status();
    }
    auto ticket = co_await slot_lock_.Lock();
    PICKET_CO_TRY(co_await SyncContent(std::max(length_, kBlockSize)));  // the tail's entry counts too
    Slot next = slot_;
    next.durable_length = length_;
    next.tail_crc = TailCrc();
    PICKET_CO_TRY(co_await WriteSlot(open_->meta, std::move(next), true));
    if (redo_) co_await RemoveRedo();
    co_return Status();
  }
  if (end->length < target.length) lost_unsynced_ = true;
  slot_.length = slot_.durable_length;
  slot_.tentative = false;
  length_ = end->length;
  if (length_ % kBlockSize != 0) open_->table[length_ / kBlockSize] = end->tail_crc;
  if (!redo_) co_return Status();
  if (pending() || tail_logged()) PICKET_CO_TRY(co_await SyncUpTo(length_, slot_.lineage));
  co_return co_await DropRedo();
}

Task<Result<Progress>> ReplicaFile::FindEnd(Progress promised, Progress applied) {
  std::vector<Progress> targets;
  if (slot_.tentative && slot_.state != ReplicaState::kSealed) targets.push_back({0, slot_.length, slot_.digest});
  if (tail_logged()) targets.push_back({0, logged_length(), redo_->tail().back().crc});
  targets.push_back(applied);
  Progress reached = promised;
  for (const Progress& target : targets) {
    auto end = co_await VerifiedEnd(reached, target);
    if (!end) co_return Fail(end.error());
    // That is the target, what was reached before, or a block boundary.
    if (*end > reached.length) reached.tail_crc = *end == target.length ? target.tail_crc : 0;
    reached.length = *end;
  }
  if (reached.length < logged_length()) {
    co_return Fail(Code::kCorrupt, "the bytes at " + std::to_string(reached.length) +
                                       ", which were synced, do not match their checksum");
  }
  co_return reached;
}

Task<Result<uint64_t>> ReplicaFile::VerifiedEnd(Progress promised, Progress target) {
  const uint64_t durable = promised.length;
  const uint64_t first = durable / kBlockSize;
  uint64_t end = durable;
  StepPacer pacer(env_, kBytesPerStep);
  for (uint64_t at = first * kBlockSize; at < target.length || at < durable;) {
    const uint64_t want = std::min(std::max(target.length, durable) - at, kReadStep);
    Buffer bytes = env_.Allocate(want);
    auto n = co_await open_->data->ReadAt(at, bytes);
    if (!n) co_return Fail(n.error());
    for (uint64_t i = 0; i < want; i += kBlockSize) {
      const uint64_t start = at + i;
      const uint64_t block = start / kBlockSize;
      if (block == first && durable % kBlockSize != 0) {
        const uint64_t size = durable - start;
        const bool good = *n >= i + size && Crc32c(bytes.data() + i, size) == promised.tail_crc;
        if (!good && !PICKET_MUTANT(recover_durable)) {
          co_return Fail(Code::kCorrupt, "the bytes at " + std::to_string(start) +
                                             " below the durable length do not match their checksum");
        }
      }
      if (start + kBlockSize <= durable || target.length <= durable) continue;
      const uint64_t stop = std::min(start + kBlockSize, target.length);
      const uint32_t expected = stop == target.length && stop % kBlockSize != 0 ? target.tail_crc : open_->table[block];
      const bool good = *n >= i + (stop - start) && Crc32c(bytes.data() + i, stop - start) == expected;
      if (!good && !PICKET_MUTANT(recover_verify)) co_return end;
      end = stop;
    }
    at += want;
    if (pacer.Spend(want)) co_await pacer.Yield();
  }
  co_return end;
}

// ---- reading ---------------------------------------------------------------------------------------

std::vector<uint32_t> ReplicaFile::BlockCrcs() const {
  const auto begin = open_->table.begin();
  return std::vector<uint32_t>(begin, begin + static_cast<ptrdiff_t>(BlocksIn(length_)));
}

Task<Result<Buffer>> ReplicaFile::Read(uint64_t offset, size_t size) {
  FifoLock::Ticket placing;
  // A sync moves blocks into place without the chunk's lock.
  if (pending()) placing = co_await slot_lock_.Lock();
  co_return co_await ReadLocked(offset, size);
}

Task<Result<Buffer>> ReplicaFile::ReadLocked(uint64_t offset, size_t size) {
  PICKET_CHECK(offset + size <= length_);
  const DataPlace data = Data();
  const auto reading = data.readers.lock();
  Buffer bytes = env_.Allocate(size);
  auto n = co_await data.file->ReadAt(data.at + offset, bytes);
  if (!n) co_return Fail(n.error());
  if (*n < size) {
    co_return Fail(Code::kCorrupt, "chunk " + ToString(slot_.chunk) + ": the data file ends at " +
                                       std::to_string(offset + *n) + ", the replica at " + std::to_string(length_));
  }
  bytes = bytes.Slice(0, size);
  if (pending() && !PICKET_MUTANT(overlay_read)) PICKET_CO_TRY(co_await ReadOverwritten(offset, bytes));
  co_return bytes;
}

Task<Result<uint64_t>> ReplicaFile::EqualPrefix(uint64_t length, std::vector<uint32_t> crcs, uint64_t from) {
  PICKET_CHECK(crcs.size() == BlocksIn(length));
  uint64_t equal = from;
  while (equal < length) {
    const uint64_t block = equal / kBlockSize;
    const uint64_t end = std::min(equal + kBlockSize, length);
    if (end > length_) break;
    uint32_t own = open_->table[block];
    if (end % kBlockSize != 0 && end < length_) {
      auto bytes = co_await Read(equal, end - equal);
      if (!bytes) co_return Fail(bytes.error());
      own = Crc32c(bytes->data(), bytes->size());
    }
    if (own != crcs[block]) break;
    equal = end;
  }
  co_return equal;
}

Task<Result<bool>> ReplicaFile::VerifyBlocks(uint64_t first, uint64_t count) {
  const uint64_t last = std::min(first + count, BlocksIn(length_));
  StepPacer pacer(env_, kBytesPerStep);
  for (uint64_t at = first * kBlockSize; at < std::min(last * kBlockSize, length_); at += kReadStep) {
    const uint64_t stop = std::min({at + kReadStep, last * kBlockSize, length_});
    auto bytes = co_await Read(at, stop - at);
    if (!bytes) {
      if (bytes.error().code == Code::kCorrupt) co_return false;
      co_return Fail(bytes.error());
    }
    const std::vector<uint32_t> crcs = co_await ComputePieceCrcs(&env_, at, std::move(*bytes));
    for (size_t i = 0; i < crcs.size(); ++i) {
      if (crcs[i] != open_->table[at / kBlockSize + i]) co_return false;
    }
    if (pacer.Spend(stop - at)) co_await pacer.Yield();
  }
  co_return true;
}

Task<Status> ReplicaFile::CheckNames() {
  const auto ticket = co_await slot_lock_.Lock();
  if (packed_) {
    const std::shared_ptr<PutLog> log = log_;
    co_await log->CheckName(packed_);
    co_return Status();
  }
  for (const std::string& path : std::vector{DataPath(), MetaPath()}) {
    if (co_await env_.fs().Exists(path)) continue;
    co_return GiveUp("looking for its files", Error(Code::kNotFound, path + " has been deleted"));
  }
  co_return Status();
}

bool ReplicaFile::MayHaveHolesIn(uint64_t begin, uint64_t end) const {
  return MayHaveHoles(std::span(open_->table).first(BlocksIn(end)).subspan(begin / kBlockSize));
}

Task<Result<Payload>> ReplicaFile::ReadToSend(uint64_t offset, size_t size) {
  const uint64_t end = offset + size;
  if (MayHaveHolesIn(offset, end)) {
    auto bytes = co_await Read(offset, size);
    if (!bytes) co_return Fail(std::move(bytes).error());
    co_return Payload(std::move(*bytes));
  }
  // A short file must be found now, because sendfile can only break off.
  const DataPlace data = Data();
  const auto reading = data.readers.lock();
  auto held = co_await data.file->Size();
  if (!held) co_return Fail(held.error());
  if (*held < data.at + end) {
    co_return Fail(Code::kCorrupt, "chunk " + ToString(slot_.chunk) + ": the data file ends at " +
                                       std::to_string(*held) + ", the replica at " + std::to_string(length_));
  }
  co_return Payload(Slice(offset, size));
}

bool ReplicaFile::IsCached(uint64_t offset, uint64_t size) const {
  if (!open_ && packed_ && packed_->segment != nullptr) {
    const auto segment = packed_->segment->file.lock();
    return segment && segment->IsCached(packed_->at, packed_->data_at() - packed_->at + length_);
  }
  if (!open_ || pending()) return false;
  if (offset >= length_ || size == 0) return true;
  const uint64_t begin = offset / kBlockSize * kBlockSize;
  const uint64_t end = std::min(BlocksIn(offset + size) * kBlockSize, length_);
  const DataPlace data = Data();
  return data.file && data.file->IsCached(data.at + begin, end - begin);
}

FileSlice ReplicaFile::Slice(uint64_t offset, size_t size) {
  if (!slices_) slices_ = std::make_shared<Slices>(env_);
  ++slices_->count;
  FileSlice slice;
  const DataPlace data = Data();
  slice.file = std::shared_ptr<File>(data.file.get(), [slices = slices_, data, reading = data.readers.lock()](File*) {
    if (--slices->count > 0) return;
    slices->recalled = false;
    slices->sent.NotifyAll();
  });
  slice.recalled = std::shared_ptr<const bool>(slices_, &slices_->recalled);
  slice.offset = data.at + offset;
  slice.size = size;
  return slice;
}

Task<bool> ReplicaFile::SlicesSent(Mono deadline) {
  auto slices = slices_;
  while (slices && slices->count > 0) {
    slices->recalled = true;
    const Nanos left = deadline - env_.Now();
    if (left <= 0ns) co_return false;
    (void)co_await slices->sent.WaitFor(left);
  }
  co_return true;
}

}  // namespace picket::cs
