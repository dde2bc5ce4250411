// The checks of the standbys and of etcd. Pure.
#pragma once

#include "master/status/check_results.h"
#include "master/status/cluster_facts.h"

namespace picket {

void JudgeGroup(const ClusterFacts& facts, CheckResults& results);

}  // namespace picket
