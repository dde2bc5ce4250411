#include "chunkserver/coding/replica_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/crc32c.h"
#include "common/env/compute.h"

namespace picket::cs {

Task<Result<LockedReplica>> ReplicaSource::Open(ChunkId chunk, Version version, DiskUser user) {
  LockedReplica locked = co_await store_.LockedInTurn(chunk, std::move(user));
  PICKET_CO_TRY(FenceSource(locked.marks, version));
  Status ready = co_await store_.Use(locked.replica);
  if (ready) co_return std::move(locked);
  if (ready.error().code == Code::kCorrupt) changes_.Changed(chunk);
  co_return Fail(std::move(ready).error());
}

Task<Result<Blocks>> ReplicaSource::Read(ReplicaPtr replica, uint64_t offset, uint64_t size) {
  const auto file = replica->file;
  PICKET_CHECK(offset % kBlockSize == 0 && offset <= file->length());
  size = std::min(size, file->length() - offset);
  if (size == 0) co_return Blocks();
  // Only whole blocks can be verified.
  const uint64_t whole = std::min(BlocksIn(size) * kBlockSize, file->length() - offset);
  auto bytes = co_await file->Read(offset, whole);
  if (!bytes) {
    if (bytes.error().code != Code::kCorrupt) co_return Fail(std::move(bytes).error());
    co_return Fail(co_await FoundCorrupt(replica, bytes.error().message));
  }
  Blocks blocks;
  blocks.crcs = co_await ComputePieceCrcs(&env_, offset, *bytes);
  for (size_t i = 0; i < blocks.crcs.size(); ++i) {
    const uint64_t at = offset + (i * kBlockSize);
    if (blocks.crcs[i] == file->BlockCrc(at / kBlockSize)) continue;
    co_return Fail(co_await FoundCorrupt(replica, fmt::format("the bytes at {} do not match their checksum", at)));
  }
  blocks.bytes = bytes->Slice(0, size);
  if (size < whole) blocks.crcs.back() = Crc32c(blocks.bytes.view().substr((blocks.crcs.size() - 1) * kBlockSize));
  blocks.cost.bytes = size;
  co_return blocks;
}

Task<Error> ReplicaSource::FoundCorrupt(ReplicaPtr replica, std::string why) {
  co_await replica->file->NoteBadBlock(why);
  changes_.Changed(replica->chunk);
  co_return Error(Code::kCorrupt, fmt::format("chunk {}: {}", ToString(replica->chunk), why))
      .WithNextStep("read another replica");
}

Task<Result<std::vector<uint32_t>>> ReplicaSource::CrcTable(ChunkId chunk, Version version) {
  PICKET_CO_ASSIGN(locked, co_await Open(chunk, version));
  if (locked.marks.state != ReplicaState::kSealed) {
    co_return Fail(Code::kConflict, fmt::format("chunk {}: the replica is not sealed", ToString(chunk)));
  }
  co_return locked.replica->file->BlockCrcs();
}

Task<Result<Unverified>> ReplicaSource::ReadUnverified(ChunkId chunk, Version version, uint64_t offset, uint64_t size) {
  const LockedReplica locked = co_await store_.Locked(chunk);
  PICKET_CO_TRY(FenceSalvage(locked.marks, version));
  if (!locked.replica || locked.replica->unconfirmed()) {
    co_return Fail(Code::kUnavailable, fmt::format("chunk {}: the replica's marks cannot be read", ToString(chunk)));
  }
  const auto file = locked.replica->file;
  if (offset % kBlockSize != 0 || size > kMaxFramePayload || offset > kMaxChunkSize) {
    co_return Fail(Code::kInvalidArgument,
                   fmt::format("chunk {}: {} bytes at {} cannot be read at once", ToString(chunk), size, offset));
  }
  Unverified found;
  found.digest = locked.marks.digest;
  found.cost.bytes = size;
  if (size == 0) {
    PICKET_CO_ASSIGN(table, co_await file->StoredCrcs(&found.read_failed));
    found.table = std::move(table);
  } else {
    PICKET_CO_ASSIGN(bytes, co_await file->ReadUnverified(offset, size, &found.read_failed));
    found.bytes = std::move(bytes);
  }
  if (locked.marks.state == ReplicaState::kCorrupt) found.read_failed = false;
  co_return found;
}

}  // namespace picket::cs
