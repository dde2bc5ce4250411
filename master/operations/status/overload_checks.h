// The checks `slow_disks` and `takeovers`. Pure.
#pragma once

#include <fmt/format.h>

#include <algorithm>

#include "master/operations/status/check_results.h"
#include "master/operations/status/cluster_facts.h"

namespace picket {

inline void JudgeOverload(const ClusterFacts& facts, CheckResults& results) {
  for (const std::string& finding : facts.slow_disks) results.Report("slow_disks", finding);

  constexpr int kRepeated = 3;
  const auto& times = facts.group.takeover().failures_ns();
  const auto recent = std::ranges::count_if(times, [&](int64_t at) { return at > facts.now_ns - Nanos(1h).count(); });
  if (recent < kRepeated) return;
  results.Report("takeovers",
                 fmt::format("the active master went silent and was replaced {} times in the last hour", recent));
}

}  // namespace picket
