// Splits a long loop into steps of the event loop (I462). Awaiting a cached read or a free lock does not end a step;
// only Yield does for certain. Any shared state may have changed after it.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "common/base/rows_touched.h"
#include "common/env/cache_misses.h"
#include "common/env/env.h"

namespace picket {

class StepPacer {
 public:
  // The master's step. An item is about as much work as a chunk's record with a short path.
  static constexpr uint64_t kItems = 256;

  // `resumed` is called after each yield.
  explicit StepPacer(Env& env, std::function<void()> resumed = {}) : env_(env), resumed_(std::move(resumed)) {}
  // `per_step` is in any unit, such as bytes.
  StepPacer(Env& env, uint64_t per_step) : env_(env), per_step_(per_step) {}

  // Before each item. It yields only if the step is full.
  Task<> Pace(uint64_t amount = 1) {
    if (full()) co_await Yield();
    Count(amount);
  }
  void Count(uint64_t amount) { spent_ += amount; }
  // A step that was parked for the disk has taken long enough.
  bool full() const { return spent_ >= per_step_ || (spent_ > 0 && (rows_.spent() || parked_ != cache_misses.parked)); }
  // Counts, and returns whether the caller must Yield. Unlike Pace, it allocates no coroutine frame.
  bool Spend(uint64_t amount = 1) {
    Count(amount);
    return full();
  }
  Task<> Yield() {
    co_await env_.Sleep(Nanos(0));
    Reset();
    if (resumed_) resumed_();
  }
  // For a caller that has ended the step with a wait of its own.
  void Reset() {
    spent_ = 0;
    rows_ = {};
    parked_ = cache_misses.parked;
  }

 private:
  Env& env_;
  const uint64_t per_step_ = kItems;
  const std::function<void()> resumed_;
  uint64_t spent_ = 0;
  RowBudget rows_;
  uint64_t parked_ = cache_misses.parked;
};

}  // namespace picket
