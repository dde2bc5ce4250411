// An ordered collection for tens of millions of small items: sorted blocks of them, where a tree would have a node for
// each.
//
// 1. Items of one key stand together, in one block, in the order in which they came.
// 2. What comes in the order of keys leaves full blocks behind; blocks that have become small are joined.
// 3. Of(), Insert() and Erase() are of logarithmic time and move at most a block's items. They end every span.
// KeyOf(item) returns its key, a number or an ID.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <span>
#include <utility>
#include <vector>

namespace picket {

template <class Item>
class SortedBlocks {
 public:
  using Key = decltype(KeyOf(std::declval<const Item&>()));
  static constexpr size_t kMost = 256;  // items in a block, unless they are all of one key

  SortedBlocks() { blocks_[Key()]; }

  size_t size() const { return size_; }

  // Those of that key.
  std::span<const Item> Of(Key key) const { return Range(BlockOf(blocks_, key)->second, key); }
  std::span<Item> Of(Key key) { return Range(BlockOf(blocks_, key)->second, key); }

  void Insert(Item item) {
    const Key key = KeyOf(item);
    auto at = BlockOf(blocks_, key);
    if (at->second.size() >= kMost) at = Divide(at, key);
    std::vector<Item>& items = at->second;
    if (items.size() == items.capacity()) items.reserve(items.size() + items.size() / 8 + 4);
    const bool last = items.empty() || !(key < KeyOf(items.back()));
    items.insert(last ? items.end() : std::ranges::upper_bound(items, key, {}, KeyOfItem), std::move(item));
    ++size_;
  }

  // REQUIRES: it is one of Of(key).
  void Erase(Key key, const Item& item) {
    const auto at = BlockOf(blocks_, key);
    std::vector<Item>& items = at->second;
    items.erase(items.begin() + (&item - items.data()));
    --size_;
    if (items.size() < items.capacity() / 2) items.shrink_to_fit();
    if (items.size() >= kMost / 4 || at == blocks_.begin()) return;
    std::vector<Item>& before = std::prev(at)->second;
    if (!items.empty() && before.size() + items.size() > kMost / 2) return;
    std::ranges::move(items, std::back_inserter(before));
    before.shrink_to_fit();
    blocks_.erase(at);
  }

  // Every item of a key above `after`, in order, until `visit` returns false.
  template <class Visit>
  void Above(Key after, Visit visit) const {
    const auto at = BlockOf(blocks_, after);
    VisitFrom(at, std::ranges::upper_bound(at->second, after, {}, KeyOfItem), visit);
  }
  // The same, and those of `first` itself.
  template <class Visit>
  void From(Key first, Visit visit) const {
    const auto at = BlockOf(blocks_, first);
    VisitFrom(at, std::ranges::lower_bound(at->second, first, {}, KeyOfItem), visit);
  }

 private:
  // By a lower bound of their keys, above every key of the block before.
  using Blocks = std::map<Key, std::vector<Item>>;
  static constexpr auto KeyOfItem = [](const Item& item) { return KeyOf(item); };

  template <class Map>
  static auto BlockOf(Map& blocks, Key key) {
    const auto last = std::prev(blocks.end());
    return key < last->first ? std::prev(blocks.upper_bound(key)) : last;
  }
  template <class Items>
  static auto Range(Items& items, Key key) {
    const auto range = std::ranges::equal_range(items, key, {}, KeyOfItem);
    return std::span(range.begin(), range.end());
  }

  template <class Visit>
  void VisitFrom(typename Blocks::const_iterator at, typename std::vector<Item>::const_iterator item, Visit& visit) const {
    for (; at != blocks_.end(); ++at, item = at == blocks_.end() ? item : at->second.begin()) {
      for (; item != at->second.end(); ++item) {
        if (!visit(*item)) return;
      }
    }
  }

  // Makes room in a full block; the block where the key belongs then.
  typename Blocks::iterator Divide(typename Blocks::iterator at, Key key) {
    std::vector<Item>& items = at->second;
    if (KeyOf(items.back()) < key) return blocks_.emplace_hint(std::next(at), key, std::vector<Item>());
    // Between two keys, as near to the middle as there is such a place.
    const Key middle = KeyOf(items[items.size() / 2]);
    auto cut = std::ranges::lower_bound(items, middle, {}, KeyOfItem);
    if (cut == items.begin()) cut = std::ranges::upper_bound(items, middle, {}, KeyOfItem);
    if (cut == items.end()) return at;
    const auto right = blocks_.emplace_hint(std::next(at), KeyOf(*cut), std::vector<Item>());
    right->second.assign(std::make_move_iterator(cut), std::make_move_iterator(items.end()));
    items.erase(cut, items.end());
    items.shrink_to_fit();
    return key < right->first ? at : right;
  }

  Blocks blocks_;
  size_t size_ = 0;
};

}  // namespace picket
