#include "client/core/read/local_replica.h"

#include <algorithm>

#include "common/base/block.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"

namespace picket {

bool LocalReplica::Covers(uint64_t offset, uint64_t size, Mono now) const {
  return size > 0 && offset < length && size <= length - offset && now < valid_until;
}

size_t LocalReplica::BlockBytes(uint64_t offset, uint64_t size) const {
  return std::min(BlocksIn(offset + size) * kBlockSize, length) - (offset / kBlockSize * kBlockSize);
}

std::expected<Buffer, LocalReplica::Failure> LocalReplica::Read(uint64_t offset, uint64_t size,
                                                                const Buffer& blocks) const {
  // The bytes of one step are still in the processor's cache when they are verified.
  constexpr size_t kStepBytes = 4 * kBlockSize;
  if (file->ChangeStamp() != change_stamp) return std::unexpected(Failure::kChanged);
  const uint64_t begin = offset / kBlockSize * kBlockSize;
  for (size_t at = 0; at < blocks.size(); at += kBlockSize) {
    if (at % kStepBytes == 0) {
      const size_t step = std::min(kStepBytes, blocks.size() - at);
      const CacheRead read = file->ReadCached(begin + at, blocks.span().subspan(at, step));
      if (read == CacheRead::kMiss) return std::unexpected(Failure::kNotCached);
      if (read == CacheRead::kFailed) return std::unexpected(Failure::kUnusable);
    }
    const bool matches = Crc32c(blocks.view().substr(at, kBlockSize)) == block_crcs[(begin + at) / kBlockSize];
    if (!matches && !PICKET_MUTANT(descriptor_checksum)) return std::unexpected(Failure::kUnusable);
  }
  return blocks.Slice(offset - begin, size);
}

}  // namespace picket
