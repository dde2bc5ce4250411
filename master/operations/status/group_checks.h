// The checks of the standbys and of etcd. Pure.
#pragma once

#include "master/operations/status/check_results.h"
#include "master/operations/status/cluster_facts.h"

namespace picket {

void JudgeGroup(const ClusterFacts& facts, CheckResults& results);

}  // namespace picket
