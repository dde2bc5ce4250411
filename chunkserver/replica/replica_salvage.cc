// ReplicaFile: a replica that may be damaged. It is read as it is, patched with verified blocks, and sealed again once
// its bytes have the digest of its seal. A patch only ever makes a block right, so a crash at any point loses nothing.
#include <algorithm>
#include <cstring>
#include <tuple>
#include <utility>

#include "chunkserver/disk/holes.h"
#include "chunkserver/disk/read_around.h"
#include "chunkserver/disk/step_budget.h"
#include "chunkserver/disk/write_again.h"
#include "chunkserver/replica/put_log.h"
#include "chunkserver/replica/replica_file.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/env/compute.h"
#include "common/env/step_pacer.h"
#include "common/env/zeros.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

Task<Status> ReadWhatIsReadable(Fs* fs, std::string path, uint64_t offset, Buffer into, size_t unit, bool* failed) {
  auto file = co_await fs->Open(std::move(path), OpenMode::kReadOnly);
  if (!file && IsResourceShortage(file.error())) co_return Fail(std::move(file).error());
  if (!file) {
    *failed = file.error().code != Code::kNotFound;
    co_return Status();
  }
  co_return co_await ReadAroundErrors(file->get(), offset, std::move(into), unit, failed);
}

std::unexpected<Error> StaysCorrupt(ChunkId chunk, const std::string& why) {
  return Fail(Code::kCorrupt, "chunk " + ToString(chunk) + ": the replica stays corrupt: " + why);
}

}  // namespace

Task<Result<Buffer>> ReplicaFile::ReadUnverified(uint64_t offset, size_t size, bool* failed) {
  const auto ticket = co_await slot_lock_.Lock();
  Buffer bytes = Buffer::Zeros(size);
  if (!packed_) {
    PICKET_CO_TRY(co_await ReadWhatIsReadable(&env_.fs(), DataPath(), offset, bytes, kBlockSize, failed));
    co_return bytes;
  }
  const auto place = co_await log_->Open(packed_);
  if (!place && IsResourceShortage(place.error())) co_return Fail(place.error());
  *failed = !place && place.error().code == Code::kIoError;
  const uint64_t stored = packed_->record().size;
  if (!place || offset >= stored) co_return bytes;
  const DataPlace data = **place;
  const auto reading = data.readers.lock();
  const Buffer own = bytes.Slice(0, std::min<uint64_t>(size, stored - offset));
  PICKET_CO_TRY(co_await ReadAroundErrors(data.file.get(), data.at + offset, own, kBlockSize, failed));
  co_return bytes;
}

Task<Result<std::vector<uint32_t>>> ReplicaFile::StoredCrcs(bool* failed) {
  const auto ticket = co_await slot_lock_.Lock();
  std::vector<uint32_t> crcs(BlocksIn(slot_.length));
  if (crcs.empty()) co_return crcs;
  if (packed_) {
    auto stored = co_await log_->ReadCrcs(packed_);
    if (stored || IsResourceShortage(stored.error())) co_return stored;
    *failed = stored.error().code == Code::kIoError;
    crcs.back() = packed_->record().crc;
    co_return crcs;
  }
  const Buffer bytes = Buffer::Zeros(crcs.size() * sizeof(uint32_t));
  PICKET_CO_TRY(co_await ReadWhatIsReadable(&env_.fs(), MetaPath(), kTableOffset, bytes, kSlotSize, failed));
  std::memcpy(crcs.data(), bytes.data(), bytes.size());
  if (slot_.durable_length == slot_.length && slot_.length % kBlockSize != 0) crcs.back() = slot_.tail_crc;
  co_return crcs;
}

// A reopening clears the sealed generation, and a recovery raises the other one. After a failed sync, reads may show
// bytes that the disk does not have.
bool ReplicaFile::MayBecomeWhole() const {
  const bool was_sealed = slot_.sealed_generation && slot_.sealed_generation == slot_.generation;
  return slot_.state == ReplicaState::kCorrupt && was_sealed && !given_up_ && !pending() && !tail_logged();
}

Task<Status> ReplicaFile::Patch(uint64_t offset, Buffer bytes) {
  if (!MayBecomeWhole()) co_return StaysCorrupt(slot_.chunk, "it was not sealed, or its disk has failed");
  bool failed = false;
  PICKET_CO_ASSIGN(own, co_await ReadUnverified(offset, bytes.size(), &failed));
  const auto ticket = co_await slot_lock_.Lock();
  if (packed_) {
    // A damaged record of one block has nothing worth keeping, and is replaced.
    if (slot_.length <= kBlockSize || (!failed && bytes.view() == own.view())) co_return Status();
    co_return co_await PatchRecord(PutTableSize(slot_.length) + offset, std::move(bytes));
  }
  PICKET_CO_ASSIGN(data, co_await env_.fs().Open(DataPath(), OpenMode::kReadWrite));
  for (size_t at = 0; at < bytes.size(); at += kBlockSize) {
    const Buffer block = bytes.Slice(at, std::min<size_t>(kBlockSize, bytes.size() - at));
    // Zeros also stand for a block that could not be read, or that lies beyond the end of the file.
    const bool zeros = IsAllZeros(block.view());
    if (!zeros && block.view() == own.view().substr(at, block.size())) continue;
    PICKET_CO_TRY(co_await WriteWithHoles(data.get(), offset + at, block));
  }
  co_return Status();
}

Task<Status> ReplicaFile::PatchRecord(uint64_t offset, Buffer bytes) {
  const Status patched = co_await log_->Patch(packed_, offset, std::move(bytes));
  if (patched || IsResourceShortage(patched.error())) co_return patched;
  co_return GiveUp("repairing its record", patched.error());
}

Task<Result<std::vector<uint32_t>>> ReplicaFile::ComputeCrcs() {
  if (packed_) {
    PICKET_CO_ASSIGN(record, co_await log_->Read(packed_));
    co_return PieceCrcs(0, record.view());
  }
  PICKET_CO_ASSIGN(data, co_await env_.fs().Open(DataPath(), OpenMode::kReadOnly));
  std::vector<uint32_t> crcs;
  StepPacer pacer(env_, kBytesPerStep);
  for (uint64_t at = 0; at < slot_.length; at += kMaxFramePayload) {
    const size_t size = std::min<uint64_t>(kMaxFramePayload, slot_.length - at);
    const Buffer bytes = env_.Allocate(size).Slice(0, size);
    PICKET_CO_ASSIGN(read, co_await data->ReadAt(at, bytes));
    if (read < size) co_return StaysCorrupt(slot_.chunk, "its data file is cut short");
    const std::vector<uint32_t> part = co_await ComputePieceCrcs(&env_, at, bytes);
    crcs.insert(crcs.end(), part.begin(), part.end());
    if (pacer.Spend(size)) co_await pacer.Yield();
  }
  co_return crcs;
}

// A slot that is damaged or cut off may have had higher marks, and no digest can show that.
Task<Status> ReplicaFile::CheckSlots(File* meta) {
  const Buffer slots = Buffer::Allocate(2 * kSlotSize);
  PICKET_CO_ASSIGN(read, co_await meta->ReadAt(0, slots));
  std::string damage;
  const auto newest = NewestSlot(slots.view().substr(0, read), &damage);
  const auto marks_of = [](const Slot& slot) { return std::tuple(slot.version, slot.generation, slot.instance); };
  const bool intact = newest && *newest && damage.empty() && marks_of(**newest) == marks_of(slot_);
  if (intact || PICKET_MUTANT(clear_corrupt_slots)) co_return Status();
  co_return StaysCorrupt(slot_.chunk, "its version cannot be confirmed");
}

Task<Status> ReplicaFile::SealAgain(std::vector<uint32_t> crcs) {
  Slot next = slot_;
  next.state = ReplicaState::kSealed;
  next.durable_length = next.length;
  next.tail_crc = next.length % kBlockSize == 0 ? 0 : crcs.back();
  if (packed_ && crcs.size() > 1) PICKET_CO_TRY(co_await PatchRecord(0, Buffer::Copy(EncodePutTable(crcs))));
  if (packed_) co_return co_await WriteRecord(std::move(next));
  PICKET_CO_ASSIGN(meta, co_await OpenMeta());
  PICKET_CO_TRY(co_await CheckSlots(meta.get()));
  PICKET_CO_ASSIGN(data, co_await env_.fs().Open(DataPath(), OpenMode::kReadWrite));
  PICKET_CO_TRY(co_await WriteDataAgain(&env_, data.get(), slot_.durable_length, slot_.length));
  const Buffer table = Buffer::Zeros(TableBytes(slot_.chunk_size));
  std::ranges::copy(std::as_bytes(std::span(crcs)), table.data());
  PICKET_CO_TRY(co_await meta->WriteAt(kTableOffset, table));
  if (!PICKET_MUTANT(clear_corrupt_sync)) {
    Status synced = co_await data->Sync();
    if (synced) synced = co_await meta->Sync();
    if (!synced) co_return GiveUp("sync", synced.error());
  }
  co_return co_await WriteSlot(meta, std::move(next), true);
}

Task<Status> ReplicaFile::ClearCorrupt() {
  const auto ticket = co_await slot_lock_.Lock();
  if (!MayBecomeWhole()) co_return StaysCorrupt(slot_.chunk, "it was not sealed, or its disk has failed");
  PICKET_CO_ASSIGN(crcs, co_await ComputeCrcs());
  if (Crc32c(crcs.data(), crcs.size() * sizeof(uint32_t)) != slot_.digest && !PICKET_MUTANT(clear_corrupt_digest)) {
    co_return StaysCorrupt(slot_.chunk, "its bytes do not have the digest of its seal");
  }
  open_.reset();
  PICKET_CO_TRY(co_await SealAgain(std::move(crcs)));
  length_ = slot_.length;
  env_.Reached("corrupt_mark_cleared");
  PICKET_LOG(env_, kInfo, "chunk {}: the replica is whole again, and no longer marked corrupt", ToString(slot_.chunk));
  co_return Status();
}

bool ReplicaFile::MayBeRevived() const {
  return slot_.state == ReplicaState::kCorrupt && !given_up_ && !pending() && !tail_logged();
}

Task<Result<bool>> ReplicaFile::HasOnlyBadBlocks() {
  if (!packed_) {
    if (!co_await env_.fs().Exists(DataPath())) co_return false;
  }
  if (!slot_.sealed_generation) co_return static_cast<bool>(slot_.raised_in);
  bool failed = false;
  PICKET_CO_ASSIGN(crcs, co_await StoredCrcs(&failed));
  co_return !failed && Crc32c(crcs.data(), crcs.size() * sizeof(uint32_t)) == slot_.digest;
}

Task<Status> ReplicaFile::CheckRevived() {
  if (!revived_) co_return Status();
  const auto intact = co_await VerifyBlocks(0, BlocksIn(length_));
  if (!intact && IsResourceShortage(intact.error())) co_return Fail(intact.error());
  revived_ = false;
  if (intact && *intact) co_return Status();
  co_await MarkCorrupt("it still has a bad block", Damage::kBlocks);
  co_return StaysCorrupt(slot_.chunk, "it still has a bad block");
}

Error ReplicaFile::PartOfBadBlock(uint64_t block) const {
  return Error(Code::kIntegrity, "chunk " + ToString(slot_.chunk) + ": the block at " +
                                     std::to_string(block * kBlockSize) + " is damaged, so no part of it can be kept")
      .WithNextStep("overwrite that whole block of 64 KiB, or restore it with 'picket chunk mend'");
}

Task<Status> ReplicaFile::Revive(Marking marking) {
  bool failed = false;
  PICKET_CO_ASSIGN(crcs, co_await StoredCrcs(&failed));
  const auto ticket = co_await slot_lock_.Lock();
  if (!MayBeRevived()) co_return StaysCorrupt(slot_.chunk, "its disk has failed");
  PICKET_CO_TRY(co_await OwnLocked());
  PICKET_CO_ASSIGN(meta, co_await OpenMeta());
  PICKET_CO_TRY(co_await CheckSlots(meta.get()));
  Slot next = slot_;
  next.version = marking.version;
  next.generation = marking.generation;
  next.state = marking.state;
  next.raised_in = marking.raised_in;
  next.epoch = marking.epoch;
  next.revision = marking.revision;
  if (slot_.sealed_generation && slot_.durable_length < slot_.length) {
    // It was sealed without a sync. What a power cut has taken of that fails its checksums like any bad block.
    PICKET_CO_ASSIGN(data, co_await env_.fs().Open(DataPath(), OpenMode::kReadWrite));
    Status synced = co_await data->Sync();
    if (synced) synced = co_await meta->Sync();
    if (!synced) co_return GiveUp("sync", synced.error());
    next.durable_length = next.length;
    next.tail_crc = next.length % kBlockSize == 0 ? 0 : crcs.back();
  }
  next.sealed_generation = Generation();
  next.length = next.durable_length;
  ++next.lineage;
  PICKET_CO_TRY(co_await WriteSlot(meta, std::move(next), true));
  open_.reset();
  length_ = slot_.length;
  loose_ = revived_ = true;
  co_return Status();
}

}  // namespace picket::cs
