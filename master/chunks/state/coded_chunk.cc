#include "master/chunks/state/coded_chunk.h"

#include <algorithm>

#include "common/base/check.h"
#include "master/chunks/state/chunk_table.h"

namespace picket {

const proto::Coding::Fragment& FragmentOf(const record::Chunk& record, uint32_t index) {
  const auto& fragments = record.coding().fragments();
  const auto found = std::ranges::find(fragments, index, &proto::Coding::Fragment::index);
  PICKET_CHECK(found != fragments.end());
  return *found;
}

record::Chunk FragmentRecord(ChunkId chunk, const record::Chunk& record, uint32_t index) {
  return FragmentRecord(chunk, record, FragmentOf(record, index));
}

}  // namespace picket
