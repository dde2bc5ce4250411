// The most recent inodes that were found to be in no snapshot. The past does not change, so that holds until the next
// snapshot is taken, and their rows change without a search for images or a walk to the root.
#pragma once

#include <cstdint>
#include <deque>
#include <unordered_set>

#include "common/base/ids.h"

namespace picket {

class UnseenInodes {
 public:
  bool Contains(InodeId id) const { return ids_.contains(id.value); }
  void Add(InodeId id) {
    if (!ids_.insert(id.value).second) return;
    by_age_.push_back(id.value);
    if (by_age_.size() <= kMaxInodes) return;
    ids_.erase(by_age_.front());
    by_age_.pop_front();
  }

 private:
  static constexpr size_t kMaxInodes = 32'768;

  std::unordered_set<uint64_t> ids_;
  std::deque<uint64_t> by_age_;
};

}  // namespace picket
