#include "chunkserver/store/removal_batches.h"

#include <algorithm>
#include <vector>

#include "chunkserver/replica/put_log.h"

namespace picket::cs {

Task<Removals> RemoveInBatches(Env* env, size_t count, std::function<Task<Status>(size_t)> remove,
                               std::function<bool()> proceed) {
  constexpr size_t kSmallestBatch = 32;
  Removals removals;
  for (size_t next = 0, size = kSmallestBatch; next < count && (!proceed || proceed());) {
    std::vector<Task<Status>> batch;
    while (next < count && batch.size() < size) batch.push_back(remove(next++));
    const Mono begun = env->Now();
    const auto outcomes = co_await WhenAll(env, std::move(batch));
    for (const Status& removed : outcomes) {
      ++(removed ? removals.done : removals.failed);
      if (removals.status) removals.status = removed;
    }
    const bool quick = env->Now() - begun < kRemovalBatchTime;
    size = std::clamp(quick ? 2 * size : size / 2, kSmallestBatch, PutLog::kMaxChanges);
  }
  co_return removals;
}

}  // namespace picket::cs
