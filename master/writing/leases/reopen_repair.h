// Decides when the grant that reopens an under-replicated chunk also adds its missing replicas.
//
// Each reopening raises the chunk's version, which voids a copy in the background. A chunk that is reopened often would
// therefore never be re-replicated. A copy within the grant cannot be overtaken, but the writer waits for it, so the
// background gets its chance first.
#pragma once

#include <map>

#include "common/base/ids.h"
#include "common/env/env.h"

namespace picket {

class ReopenRepair {
 public:
  static constexpr Nanos kFirstAfter = 10s;  // since the chunk was first reopened with too few replicas
  static constexpr Nanos kRetryAfter = 30s;  // since a repair ended, so that failures do not delay every append
  static constexpr Nanos kForgetAfter = 1h;
  static constexpr size_t kMaxChunks = 100'000;  // further chunks wait until some are repaired or forgotten

  // Notes that a sealed chunk is being reopened. True: this grant is to add the missing replicas.
  bool OnReopen(ChunkId chunk, bool under_replicated, Mono now);
  // Notes that the repair has succeeded or failed. Until then, a grant that supersedes it starts no second one.
  void OnRepairEnded(ChunkId chunk, Mono now);

 private:
  void ForgetIdleChunks(Mono now);

  std::map<ChunkId, Mono> due_;
  ChunkId swept_;
};

}  // namespace picket
