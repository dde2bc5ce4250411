// The chunks whose salvage has found a block that is intact in no copy. Soft state: a new master tries each once more.
// A salvage reads much, so it is repeated only when the copies have changed, or after kRetryAfter in case the reads
// were at fault. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>

#include "common/base/ids.h"
#include "common/env/env.h"
#include "master/upkeep/replication/repair_queue.h"

namespace picket {

class FailedSalvages {
 public:
  static constexpr Nanos kRetryAfter = 1h;
  static constexpr size_t kMaxChunks = RepairQueue::kMaxEntries;

  // `key`: the SalvageKey of the copies that were read.
  void Note(ChunkId chunk, uint64_t key, Mono now) {
    if (failures_.size() < kMaxChunks || Contains(chunk)) failures_[chunk] = {.key = key, .at = now};
  }
  void ForgetUnless(ChunkId chunk, uint64_t key) {
    if (const auto found = failures_.find(chunk); found != failures_.end() && found->second.key != key) {
      failures_.erase(found);
    }
  }
  bool Contains(ChunkId chunk) const { return failures_.contains(chunk); }
  // For RepairRules::failed_salvage.
  uint64_t KeyToSkip(ChunkId chunk, Mono now) const {
    const auto found = failures_.find(chunk);
    return found != failures_.end() && now < found->second.at + kRetryAfter ? found->second.key : 0;
  }

 private:
  struct Failure {
    uint64_t key = 0;
    Mono at;
  };
  std::map<ChunkId, Failure> failures_;
};

}  // namespace picket
