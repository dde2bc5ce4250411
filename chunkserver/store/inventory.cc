#include "chunkserver/store/inventory.h"

#include <algorithm>
#include <utility>

namespace picket::cs {

void Inventory::Update(Share* share, const Slot* slot, uint64_t length) {
  static_assert(kMaxChunkSize <= UINT32_MAX);
  const Share before = std::exchange(*share, Share());
  if (slot != nullptr) {
    *share = {slot->inode, slot->state == ReplicaState::kTombstone ? 0 : static_cast<uint32_t>(length), slot->state};
    ++CountOf(share->state);
    totals_.bytes += share->bytes;
    OfFile& file = files_[slot->inode];
    ++file.chunks;
    file.newest = std::max(file.newest, slot->generation);
  }
  if (before.state == ReplicaState::kNone) return;
  --CountOf(before.state);
  totals_.bytes -= before.bytes;
  if (--files_[before.inode].chunks == 0) files_.erase(before.inode);
}

Generation Inventory::NewestGeneration(InodeId inode) const {
  const auto file = files_.find(inode);
  return file == files_.end() ? Generation() : file->second.newest;
}

}  // namespace picket::cs
