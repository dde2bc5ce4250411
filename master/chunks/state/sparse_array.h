// An array of 64 places, which takes memory only for those that are filled.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace picket {

// Insert and Erase move the items.
template <class Item>
class SparseArray {
 public:
  static constexpr unsigned kIndexBits = 6;
  static constexpr uint64_t kPlaces = uint64_t{1} << kIndexBits;

  bool empty() const { return filled_ == 0; }
  const Item* Find(uint64_t index) const { return Has(index) ? &items_[Rank(index)] : nullptr; }
  Item* Find(uint64_t index) { return Has(index) ? &items_[Rank(index)] : nullptr; }

  Item& FindOrInsert(uint64_t index) {
    if (Has(index)) return items_[Rank(index)];
    items_.reserve(CapacityFor(items_.size() + 1));
    filled_ |= Bit(index);
    return *items_.emplace(items_.begin() + static_cast<ptrdiff_t>(Rank(index)));
  }

  // REQUIRES: the place is filled.
  void Erase(uint64_t index) {
    items_.erase(items_.begin() + static_cast<ptrdiff_t>(Rank(index)));
    filled_ &= ~Bit(index);
    if (CapacityFor(items_.size()) < items_.capacity()) items_.shrink_to_fit();
  }

  // Calls `visit(index, item)` for the filled places from `first` on. Returns false as soon as it does.
  template <class Visit>
  bool From(uint64_t first, Visit visit) const {
    size_t rank = Rank(first);
    for (uint64_t left = filled_ & ~(Bit(first) - 1); left != 0; left &= left - 1) {
      if (!visit(static_cast<uint64_t>(std::countr_zero(left)), items_[rank++])) return false;
    }
    return true;
  }

 private:
  static uint64_t Bit(uint64_t index) { return uint64_t{1} << index; }
  // Four steps for each power of two, which are the sizes that allocators have.
  static size_t CapacityFor(size_t count) {
    const size_t step = count <= 8 ? 1 : std::bit_floor(count - 1) / 4;
    return (count + step - 1) / step * step;
  }
  bool Has(uint64_t index) const { return (filled_ & Bit(index)) != 0; }
  size_t Rank(uint64_t index) const { return static_cast<size_t>(std::popcount(filled_ & (Bit(index) - 1))); }

  uint64_t filled_ = 0;
  std::vector<Item> items_;
};

}  // namespace picket
