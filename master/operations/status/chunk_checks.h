// The checks of the stored data, and its margin. Pure.
#pragma once

#include "master/operations/status/check_results.h"
#include "master/operations/status/cluster_facts.h"

namespace picket {

void JudgeData(const ClusterFacts& facts, CheckResults& results);

// Sets `margin`, if it is known, and `margin_text`.
void StateMargin(const ClusterFacts& facts, proto::ClusterStatusResponse* response);

}  // namespace picket
