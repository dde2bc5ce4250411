// An ordered set of chunk IDs at about 10 bytes each, where std::set takes 48. After a mass deletion they are millions.
#pragma once

#include <set>

#include "common/base/ids.h"
#include "common/base/sorted_blocks.h"

namespace picket::cs {

class ChunkIds {
 public:
  size_t size() const { return ids_.size(); }
  bool Contains(ChunkId chunk) const { return !ids_.Of(chunk).empty(); }

  // False if it was there already.
  bool Insert(ChunkId chunk) {
    if (Contains(chunk)) return false;
    ids_.Insert({chunk});
    return true;
  }

  void Erase(ChunkId chunk) {
    if (const auto found = ids_.Of(chunk); !found.empty()) ids_.Erase(chunk, found.front());
  }

  // Removes and returns the lowest ones.
  std::set<ChunkId> Take(size_t limit) {
    std::set<ChunkId> taken;
    ids_.From(ChunkId(), [&](const Item& item) {
      if (taken.size() == limit) return false;
      taken.insert(taken.end(), item.chunk);
      return true;
    });
    for (const ChunkId chunk : taken) Erase(chunk);
    return taken;
  }

  // Adds those above `after`, up to and including `last`.
  void CopyRange(ChunkId after, ChunkId last, std::set<ChunkId>* out) const {
    ids_.Above(after, [&](const Item& item) {
      if (item.chunk > last) return false;
      out->insert(item.chunk);
      return true;
    });
  }

 private:
  struct Item {
    ChunkId chunk;
    friend ChunkId KeyOf(const Item& item) { return item.chunk; }
  };

  SortedBlocks<Item> ids_;
};

}  // namespace picket::cs
