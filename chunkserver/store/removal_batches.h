// Runs many removals from the disk in concurrent batches, so that they share syncs. A batch is sized to take about
// kRemovalBatchTime, which bounds how long other disk work waits behind it.
// Runs on the chunkserver's executor.
#pragma once

#include <functional>

#include "common/env/sync.h"

namespace picket::cs {

inline constexpr Nanos kRemovalBatchTime = 250ms;

struct Removals {
  size_t done = 0;
  size_t failed = 0;
  Status status;  // the first failure
};

// Runs `remove(0)` to `remove(count - 1)`, also after a failure. Asks `proceed`, if given, before each batch.
Task<Removals> RemoveInBatches(Env* env, size_t count, std::function<Task<Status>(size_t)> remove,
                               std::function<bool()> proceed = {});

}  // namespace picket::cs
