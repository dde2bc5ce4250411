// Long work on the executor is done in steps of a few milliseconds. Awaiting a read does not end a step if the
// bytes are cached, and neither does awaiting a free lock. Only Sleep does so for certain.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "common/env/env.h"

namespace picket::cs {

inline constexpr uint64_t kItemsPerStep = 1024;  // of a few microseconds each
inline constexpr uint64_t kBytesPerStep = uint64_t{8} << 20U;

class StepBudget {
 public:
  explicit StepBudget(uint64_t per_step) : per_step_(per_step) {}

  // True when the step has done enough: the caller must yield, and a new step begins.
  bool Spend(uint64_t amount = 1) {
    spent_ += amount;
    if (spent_ < per_step_) return false;
    spent_ = 0;
    return true;
  }

 private:
  uint64_t per_step_;
  uint64_t spent_ = 0;
};

// The longest step partitions all items once, at about 10 ns each. REQUIRES: nobody else uses them meanwhile.
template <class Item>
Task<> SortInSteps(Env* env, std::span<Item> items) {
  constexpr size_t kSortedAtOnce = 32'768;
  if (items.size() <= kSortedAtOnce) {
    std::ranges::sort(items);
    co_return;
  }
  const std::span<Item> lower = items.first(items.size() / 2);
  std::ranges::nth_element(items, items.begin() + std::ssize(lower));
  co_await env->Sleep(Nanos(0));
  co_await SortInSteps(env, lower);
  co_await env->Sleep(Nanos(0));
  co_await SortInSteps(env, items.subspan(lower.size()));
}

}  // namespace picket::cs
