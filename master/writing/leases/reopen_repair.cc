#include "master/writing/leases/reopen_repair.h"

#include "common/base/mutation.h"

namespace picket {

bool ReopenRepair::OnReopen(ChunkId chunk, bool under_replicated, Mono now) {
  ForgetIdleChunks(now);
  if (!under_replicated || PICKET_MUTANT(reopen_repairs)) {
    due_.erase(chunk);
    return false;
  }
  const auto found = due_.find(chunk);
  if (found == due_.end()) {
    if (due_.size() < kMaxChunks) due_.emplace(chunk, now + kFirstAfter);
    return false;
  }
  if (now < found->second) return false;
  found->second = now + (PICKET_MUTANT(reopen_repair_pauses) ? kRetryAfter : kForgetAfter);
  return true;
}

void ReopenRepair::OnRepairEnded(ChunkId chunk, Mono now) {
  const auto found = due_.find(chunk);
  if (found != due_.end() && !PICKET_MUTANT(reopen_repair_pauses)) found->second = now + kRetryAfter;
}

void ReopenRepair::ForgetIdleChunks(Mono now) {
  constexpr int kPerCall = 2;  // more than a call can add
  for (int i = 0; i < kPerCall && !due_.empty(); ++i) {
    auto next = due_.upper_bound(swept_);
    if (next == due_.end()) next = due_.begin();
    swept_ = next->first;
    if (now >= next->second + kForgetAfter) due_.erase(next);
  }
}

}  // namespace picket
