// The checks of the chunkservers: whether they run, can be reached and have room for a write. Pure.
#pragma once

#include "master/operations/status/check_results.h"
#include "master/operations/status/cluster_facts.h"

namespace picket {

void JudgeServers(const ClusterFacts& facts, CheckResults& results);

}  // namespace picket
