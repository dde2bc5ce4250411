#include "tests/sim/checkers/linearizable.h"

#include <algorithm>
#include <unordered_set>

#include "common/base/check.h"

namespace picket::sim {
namespace {

using Mask = uint64_t;  // of calls that have taken effect

class Search {
 public:
  explicit Search(std::span<const Call> calls) : calls_(calls) {
    for (size_t i = 0; i < calls.size(); ++i) {
      PICKET_CHECK(!calls[i].certain || calls[i].end != Call::kNever);
      if (calls[i].certain) certain_ |= Mask{1} << i;
    }
  }

  bool From(Mask done, const SequentialState& state) {
    if ((certain_ & ~done) == 0) return true;
    if (seen_.size() >= kMaxStates || !seen_.insert(std::to_string(done) + ' ' + state.Key()).second) return false;
    const uint64_t first_end = FirstEnd(done);
    for (size_t i = 0; i < calls_.size(); ++i) {
      if ((done >> i & 1) != 0 || calls_[i].begin > first_end || calls_[i].end < last_begin_) continue;
      const auto next = state.After(i);
      if (!next) continue;
      const uint64_t before = last_begin_;
      last_begin_ = std::max(last_begin_, calls_[i].begin);
      order_.push_back(i);
      if (order_.size() > longest_.size()) longest_ = order_;
      if (From(done | Mask{1} << i, *next)) return true;
      order_.pop_back();
      last_begin_ = before;
    }
    return false;
  }

  bool gave_up() const { return seen_.size() >= kMaxStates; }
  const std::vector<size_t>& longest() const { return longest_; }

 private:
  // Nothing that was called after this may take effect yet.
  uint64_t FirstEnd(Mask done) const {
    uint64_t first = Call::kNever;
    for (size_t i = 0; i < calls_.size(); ++i) {
      if (calls_[i].certain && (done >> i & 1) == 0) first = std::min(first, calls_[i].end);
    }
    return first;
  }

  const std::span<const Call> calls_;
  Mask certain_ = 0;
  uint64_t last_begin_ = 0;  // of those in order_: what ended before it is too late
  std::unordered_set<std::string> seen_;
  std::vector<size_t> order_;
  std::vector<size_t> longest_;
};

}  // namespace

LinearizableResult CheckLinearizable(std::span<const Call> calls, const SequentialState& initial) {
  PICKET_CHECK(calls.size() <= kMaxCalls);
  Search search(calls);
  const bool found = search.From(0, initial);
  return {found ? Linearizable::kYes : search.gave_up() ? Linearizable::kUnknown : Linearizable::kNo, search.longest()};
}

}  // namespace picket::sim
