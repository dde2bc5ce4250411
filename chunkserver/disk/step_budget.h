// How much a chunkserver does in one step of a few milliseconds (StepPacer), and a sort in such steps.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>

#include "common/env/env.h"

namespace picket::cs {

inline constexpr uint64_t kItemsPerStep = 1024;  // of a few microseconds each
inline constexpr uint64_t kBytesPerStep = uint64_t{8} << 20U;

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
