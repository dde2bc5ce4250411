// Calls on a loop that a free function has started for itself.
//
// A Cancellation stops the whole loop, so unlike those of interruptible.h, these tasks may use the caller's memory.
#pragma once

#include <optional>
#include <utility>

#include "client/blocking/interruptible.h"

namespace picket::client {

template <class Value, class T>
Task<Status> StoreResult(Task<Value> task, std::optional<T>* result) {
  result->emplace(co_await std::move(task));
  co_return Status();
}

// Runs the task that `make` returns. T is its Result, or a Result of what it yields.
template <class T, class Make>
T RunOrStop(LoopThread& loop, Make make) {
  std::optional<T> result;
  const auto ended =
      RunInterruptibly<Status>(loop, [&](FileSystem& files) { return StoreResult(make(files), &result); });
  if (!ended) loop.Stop();
  if (!result) return Fail(ended.error());
  return std::move(*result);
}

}  // namespace picket::client
