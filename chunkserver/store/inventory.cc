#include "chunkserver/store/inventory.h"

#include <algorithm>
#include <utility>

namespace picket::cs {

Inventory::Share Inventory::ShareOf(const Slot& slot, uint64_t length) {
  static_assert(kMaxChunkSize <= UINT32_MAX);
  return {slot.inode, slot.state == ReplicaState::kTombstone ? 0 : static_cast<uint32_t>(length), slot.state};
}

void Inventory::Update(Share* share, const Slot* slot, uint64_t length) {
  const Share before = std::exchange(*share, Share());
  if (slot != nullptr) {
    *share = ShareOf(*slot, length);
    ++CountOf(share->state);
    totals_.bytes += share->bytes;
    if (const auto known = files_.Of(slot->inode); known.empty()) {
      files_.Insert({slot->inode, slot->generation, 1});
    } else {
      known.front().newest = std::max(known.front().newest, slot->generation);
      if (before.state == ReplicaState::kNone || before.inode != slot->inode) ++known.front().chunks;
    }
  }
  if (before.state == ReplicaState::kNone) return;
  --CountOf(before.state);
  totals_.bytes -= before.bytes;
  if (slot != nullptr && before.inode == slot->inode) return;
  if (OfFile& file = files_.Of(before.inode).front(); --file.chunks == 0) files_.Erase(before.inode, file);
}

Generation Inventory::NewestGeneration(InodeId inode) const {
  const auto file = files_.Of(inode);
  return file.empty() ? Generation() : file.front().newest;
}

}  // namespace picket::cs
