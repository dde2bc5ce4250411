// Calls on a loop that a free function has started for itself.
//
// A Cancellation stops the whole loop, so unlike those of interruptible.h, these tasks may use the caller's memory.
#pragma once

#include <optional>
#include <utility>

#include "client/blocking/error_map.h"
#include "client/blocking/interruptible.h"
#include "client/blocking/security/connect.h"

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

// RunOrStop with the library's errors.
template <class T, class Make>
Result<T> CallOrStop(LoopThread& loop, Make make) {
  return Published(RunOrStop<picket::Result<T>>(loop, std::move(make)));
}

// The same on a client that is connected for this one call.
template <class T, class Make>
Result<T> ConnectAndCall(const Options& options, Make make, Contact contact = Contact::kMaster) {
  PICKET_ASSIGN(loop, Published(StartClient(options, contact)));
  return CallOrStop<T>(*loop, std::move(make));
}

}  // namespace picket::client
