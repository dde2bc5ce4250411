// Splits a long loop into steps of the event loop (I462). An item is about as much work as a chunk's record with its
// file's path. Runs on the master's executor.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>

#include "common/env/env.h"

namespace picket {

class StepPacer {
 public:
  static constexpr size_t kItems = 256;  // in one step
  // What it costs to plan with that many servers.
  static constexpr size_t ItemsOfPlan(size_t servers) { return servers / kServersPerItem; }

  // `resumed` is called after each yield.
  explicit StepPacer(Env& env, std::function<void()> resumed = {}) : env_(env), resumed_(std::move(resumed)) {}

  // Before each item. It yields only if the step is full, and then any shared state may have changed.
  Task<> Pace(size_t items = 1) {
    if (full()) co_await Yield();
    Count(items);
  }
  void Count(size_t items) { items_ += items; }
  bool full() const { return items_ >= kItems; }
  Task<> Yield() {
    co_await env_.Sleep(Nanos(0));
    items_ = 0;
    if (resumed_) resumed_();
  }

 private:
  static constexpr size_t kServersPerItem = 32;

  Env& env_;
  const std::function<void()> resumed_;
  size_t items_ = 0;
};

}  // namespace picket
