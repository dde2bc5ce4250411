// Repeating what failed for a passing reason: a policy that is a value, and a pure delay.
#pragma once

#include <algorithm>

#include "common/env/env.h"

namespace picket {

struct RetryPolicy {
  Nanos initial = 50ms;  // before the second attempt; doubles from then on
  Nanos max = 2s;        // the longest delay that is not asked for by the peer
};

// The delay after `failures` (>= 1) failed attempts: half of the doubled step is certain, the other
// half is drawn from `random`, so that many callers that failed together do not come back together.
// Never less than `asked`, the peer's Error::retry_after_ms.
inline Nanos NextDelay(const RetryPolicy& policy, int failures, uint64_t random, Nanos asked = 0ns) {
  const int doublings = std::clamp(failures - 1, 0, 30);
  const Nanos step = policy.initial > policy.max / (1 << doublings) ? policy.max : policy.initial * (1 << doublings);
  const auto half = static_cast<uint64_t>(step.count()) / 2;
  const Nanos jittered(static_cast<int64_t>(half + (half == 0 ? 0 : random % (half + 1))));
  return std::max(jittered, asked);
}

}  // namespace picket
