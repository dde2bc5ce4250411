// Decides the checks of common/obs/health_checks.h, and the verdict that follows from them. Pure.
#pragma once

#include "master/operations/status/cluster_facts.h"
#include "proto/cluster_status.pb.h"

namespace picket {

// Everything but the list of gateways.
proto::ClusterStatusResponse JudgeCluster(const ClusterFacts& facts);

}  // namespace picket
