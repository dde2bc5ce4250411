// An ordered collection for tens of millions of small items, by chunk: sorted blocks of them, where a tree would have a
// node for each.
//
// 1. Items of one chunk stand together, in one block, in the order in which they came.
// 2. What comes in the order of chunks leaves full blocks behind; blocks that have become small are joined.
// 3. Of(), Insert() and Erase() are of logarithmic time and move at most a block's items. They end every span.
// KeyOf(item) says its chunk.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "common/base/ids.h"

namespace picket {

inline ChunkId KeyOf(ChunkId chunk) { return chunk; }

template <class Item>
class SortedBlocks {
 public:
  static constexpr size_t kMost = 256;  // items in a block, unless they are all of one chunk

  size_t size() const { return size_; }

  // Those of that chunk.
  std::span<const Item> Of(ChunkId chunk) const { return Range(BlockOf(blocks_, chunk)->second, chunk); }
  std::span<Item> Of(ChunkId chunk) { return Range(BlockOf(blocks_, chunk)->second, chunk); }

  void Insert(Item item) {
    const ChunkId chunk = KeyOf(item);
    auto at = BlockOf(blocks_, chunk);
    if (at->second.size() >= kMost) at = Divide(at, chunk);
    std::vector<Item>& items = at->second;
    if (items.size() == items.capacity()) items.reserve(items.size() + items.size() / 8 + 4);
    items.insert(std::ranges::upper_bound(items, chunk, {}, KeyOfItem), std::move(item));
    ++size_;
  }

  // REQUIRES: it is one of Of(chunk).
  void Erase(ChunkId chunk, const Item& item) {
    const auto at = BlockOf(blocks_, chunk);
    std::vector<Item>& items = at->second;
    items.erase(items.begin() + (&item - items.data()));
    --size_;
    if (items.size() >= kMost / 4 || at == blocks_.begin()) return;
    std::vector<Item>& before = std::prev(at)->second;
    if (!items.empty() && before.size() + items.size() > kMost / 2) return;
    before.insert(before.end(), items.begin(), items.end());
    before.shrink_to_fit();
    blocks_.erase(at);
  }

  // Every item of a chunk above `after`, in order, until `visit` returns false.
  template <class Visit>
  void Above(ChunkId after, Visit visit) const {
    auto at = BlockOf(blocks_, after);
    auto item = std::ranges::upper_bound(at->second, after, {}, KeyOfItem);
    for (; at != blocks_.end(); ++at, item = at == blocks_.end() ? item : at->second.begin()) {
      for (; item != at->second.end(); ++item) {
        if (!visit(*item)) return;
      }
    }
  }

 private:
  // By a lower bound of their chunks, above every chunk of the block before.
  using Blocks = std::map<ChunkId, std::vector<Item>>;
  static constexpr auto KeyOfItem = [](const Item& item) { return KeyOf(item); };

  template <class Map>
  static auto BlockOf(Map& blocks, ChunkId chunk) {
    return std::prev(blocks.upper_bound(chunk));
  }
  template <class Items>
  static auto Range(Items& items, ChunkId chunk) {
    const auto range = std::ranges::equal_range(items, chunk, {}, KeyOfItem);
    return std::span(range.begin(), range.end());
  }

  // Makes room in a full block; the block where the chunk belongs then.
  typename Blocks::iterator Divide(typename Blocks::iterator at, ChunkId chunk) {
    std::vector<Item>& items = at->second;
    if (KeyOf(items.back()) < chunk) return blocks_.emplace_hint(std::next(at), chunk, std::vector<Item>());
    // Between two chunks, as near to the middle as there is such a place.
    const ChunkId middle = KeyOf(items[items.size() / 2]);
    auto cut = std::ranges::lower_bound(items, middle, {}, KeyOfItem);
    if (cut == items.begin()) cut = std::ranges::upper_bound(items, middle, {}, KeyOfItem);
    if (cut == items.end()) return at;
    const auto right = blocks_.emplace_hint(std::next(at), KeyOf(*cut), std::vector<Item>(cut, items.end()));
    items.erase(cut, items.end());
    items.shrink_to_fit();
    return chunk < right->first ? at : right;
  }

  Blocks blocks_{{ChunkId(), {}}};
  size_t size_ = 0;
};

}  // namespace picket
