// Why write sessions and files ended lately, for the errors of their writers and readers. In memory and bounded: when a
// reason is forgotten, or after a restart of the master, the error states no cause. Runs on the master's executor.
#pragma once

#include <deque>
#include <map>
#include <string>
#include <utility>

#include "common/base/ids.h"

namespace picket {

class EndReasons {
 public:
  void NoteSession(InodeId file, Generation generation, std::string reason) {
    const Key key(file, generation.value);
    if (!reasons_.insert_or_assign(key, std::move(reason)).second) return;
    order_.push_back(key);
    if (order_.size() <= kMaxReasons) return;
    reasons_.erase(order_.front());
    order_.pop_front();
  }
  // `reason` reads as "it was deleted".
  void NoteFile(InodeId file, std::string reason) { NoteSession(file, Generation(), std::move(reason)); }

  // "" when it is not known.
  std::string OfSession(InodeId file, Generation generation) const {
    const auto found = reasons_.find(Key(file, generation.value));
    return found == reasons_.end() ? std::string() : found->second;
  }
  // Of a file that is gone.
  std::string OfFile(InodeId file) const {
    std::string reason = OfSession(file, Generation());
    return reason.empty() ? "it was deleted or replaced" : reason;
  }

  static constexpr size_t kMaxReasons = 16384;

 private:
  using Key = std::pair<InodeId, uint64_t>;  // generation 0: the file itself

  std::map<Key, std::string> reasons_;
  std::deque<Key> order_;  // the oldest first
};

}  // namespace picket
