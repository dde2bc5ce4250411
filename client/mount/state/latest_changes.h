// Remembers when each key last changed, as a number that only rises, such as a revision. The mount uses it to tell
// whether a response became outdated while it was in flight. Once old changes have been dropped to save memory, all
// keys count as changed at that time. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <unordered_map>
#include <utility>

namespace picket::mount {

class LatestChanges {
 public:
  void Note(uint64_t key, uint64_t number) {
    if (number == 0 || ChangedAfter(key, number - 1)) return;
    latest_[key] = number;
    order_.emplace_back(key, number);
    if (order_.size() <= kMaxChanges) return;
    const auto [oldest, its_number] = order_.front();
    order_.pop_front();
    NoteAll(its_number);
    if (latest_.at(oldest) == its_number) latest_.erase(oldest);
  }
  void NoteAll(uint64_t number) { all_ = std::max(all_, number); }
  bool ChangedAfter(uint64_t key, uint64_t number) const {
    const auto found = latest_.find(key);
    return all_ > number || (found != latest_.end() && found->second > number);
  }

 private:
  static constexpr size_t kMaxChanges = 4096;

  uint64_t all_ = 0;
  std::unordered_map<uint64_t, uint64_t> latest_;
  std::deque<std::pair<uint64_t, uint64_t>> order_;
};

}  // namespace picket::mount
