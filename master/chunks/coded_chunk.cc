#include "master/chunks/coded_chunk.h"

#include <algorithm>

#include "common/base/check.h"

namespace picket {

const proto::Coding::Fragment& FragmentOf(const record::Chunk& record, uint32_t index) {
  const auto& fragments = record.coding().fragments();
  const auto found = std::ranges::find(fragments, index, &proto::Coding::Fragment::index);
  PICKET_CHECK(found != fragments.end());
  return *found;
}

record::Chunk FragmentRecord(ChunkId chunk, const record::Chunk& record, uint32_t index) {
  record::Chunk out;
  out.set_inode(kFragmentInode.value);
  out.set_index(index);
  out.set_fragment_of(chunk.value);
  out.set_minted(record.coding().version());
  out.set_current(record.coding().version());
  out.set_generation(record.generation());
  out.set_sealed(true);
  out.set_length(FragmentLayout(CodeOf(record), record.length()).FragmentLength(index));
  out.set_digest(FragmentOf(record, index).digest());
  out.set_chunk_size(record.chunk_size());
  out.set_replication(1);
  return out;
}

}  // namespace picket
