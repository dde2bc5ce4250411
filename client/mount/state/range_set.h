// A set of byte offsets, kept as disjoint ranges. Ranges are half-open: [begin, end).
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>

namespace picket::mount {

class RangeSet {
 public:
  bool empty() const { return ends_.empty(); }
  size_t size() const { return ends_.size(); }
  // The lowest range. REQUIRES: !empty().
  std::pair<uint64_t, uint64_t> front() const { return *ends_.begin(); }
  void Clear() { ends_.clear(); }

  bool Overlaps(uint64_t begin, uint64_t end) const {
    const auto after = ends_.lower_bound(end);
    return after != ends_.begin() && std::prev(after)->second > begin;
  }

  void Add(uint64_t begin, uint64_t end) {
    auto after = ends_.upper_bound(end);
    while (after != ends_.begin() && std::prev(after)->second >= begin) {
      const auto touching = std::prev(after);
      begin = std::min(begin, touching->first);
      end = std::max(end, touching->second);
      ends_.erase(touching);
    }
    ends_.emplace_hint(after, begin, end);
  }

  void Remove(uint64_t begin, uint64_t end) {
    while (Overlaps(begin, end)) {
      const auto last = std::prev(ends_.lower_bound(end));
      const auto [from, to] = *last;
      ends_.erase(last);
      if (from < begin) ends_[from] = begin;
      if (to > end) ends_[end] = to;
    }
  }

 private:
  std::map<uint64_t, uint64_t> ends_;  // by begin
};

}  // namespace picket::mount
