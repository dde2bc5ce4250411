#include "chunkserver/store/inventory.h"

#include <algorithm>
#include <utility>

namespace picket::cs {

Inventory::Share Inventory::ShareOf(const Slot& slot, uint64_t length) {
  static_assert(kMaxChunkSize <= UINT32_MAX);
  if (slot.state == ReplicaState::kTombstone) return {slot.inode, 0, slot.state, !slot.sealed_generation};
  return {slot.inode, static_cast<uint32_t>(length), slot.state, true};
}

void Inventory::Update(Share* share, const Slot* slot, uint64_t length) {
  const Share before = std::exchange(*share, slot != nullptr ? ShareOf(*slot, length) : Share());
  const bool stays_of_file = before.of_file && share->of_file && before.inode == share->inode;
  if (slot != nullptr) {
    ++CountOf(share->state);
    totals_.bytes += share->bytes;
  }
  if (slot != nullptr && share->of_file) {
    if (const auto known = files_.Of(slot->inode); known.empty()) {
      files_.Insert({slot->inode, slot->generation, 1});
    } else {
      known.front().newest = std::max(known.front().newest, slot->generation);
      if (!stays_of_file) ++known.front().chunks;
    }
  }
  if (before.state == ReplicaState::kNone) return;
  --CountOf(before.state);
  totals_.bytes -= before.bytes;
  if (!before.of_file || stays_of_file) return;
  if (OfFile& file = files_.Of(before.inode).front(); --file.chunks == 0) files_.Erase(before.inode, file);
}

Generation Inventory::NewestGeneration(InodeId inode) const {
  const auto file = files_.Of(inode);
  return file.empty() ? Generation() : file.front().newest;
}

}  // namespace picket::cs
