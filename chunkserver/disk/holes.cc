#include "chunkserver/disk/holes.h"

#include <algorithm>
#include <utility>

#include "common/base/block.h"
#include "common/base/crc32c.h"
#include "common/env/zeros.h"

namespace picket::cs {
namespace {

// Where in `bytes`, which lie at `offset` of the file, the first hole begins; their size if there is none.
size_t FirstHole(uint64_t offset, std::string_view bytes) {
  for (size_t at = BlocksIn(offset) * kBlockSize - offset; at < bytes.size(); at += kBlockSize) {
    if (IsZeroBlock(bytes.substr(at, kBlockSize))) return at;
  }
  return bytes.size();
}

Task<Status> WriteRuns(File* data, uint64_t offset, Buffer bytes) {
  while (!bytes.empty()) {
    const size_t begin = FirstHole(offset, bytes.view());
    size_t end = begin;
    while (IsZeroBlock(bytes.view().substr(end, kBlockSize))) end += kBlockSize;
    if (begin > 0) PICKET_CO_TRY(co_await data->WriteAt(offset, bytes.Slice(0, begin)));
    // Skipping the range is not enough even for an append: a replica that was cut may still have old bytes there.
    if (end > begin) PICKET_CO_TRY(co_await data->PunchHole(offset + begin, end - begin));
    offset += end;
    bytes = bytes.Slice(end, bytes.size() - end);
  }
  co_return Status();
}

}  // namespace

bool IsZeroBlock(std::string_view bytes) { return bytes.size() == kBlockSize && IsAllZeros(bytes); }

uint32_t ZeroBlockCrc() {
  static const uint32_t crc = Crc32c(Buffer::Zeros(kBlockSize).view());
  return crc;
}

bool MayHaveHoles(std::span<const uint32_t> block_crcs) {
  return std::ranges::find(block_crcs, ZeroBlockCrc()) != block_crcs.end();
}

Task<Status> WriteWithHoles(File* data, uint64_t offset, Buffer bytes) {
  if (FirstHole(offset, bytes.view()) == bytes.size()) return data->WriteAt(offset, std::move(bytes));
  return WriteRuns(data, offset, std::move(bytes));
}

}  // namespace picket::cs
