// Which nodes could run a pod's successor. Pure.
//
// It applies those filters of Kubernetes' scheduler that do not pass by themselves: cordons, taints, the node selector,
// required node affinity, the volumes' node affinity, the node's size, and the rules of topology.h. A node that is
// merely full counts, because preemption or an autoscaler makes room only for a pod that is pending.
#pragma once

#include <string>
#include <vector>

#include "client/csi/kubernetes/json.h"

namespace picket::csi {

// The node's condition Ready, or null. Its status is "True" or "False" if the kubelet has reported it, and "Unknown" if
// Kubernetes has not heard from the kubelet.
const Json& ReadinessOf(const Json& node);
bool IsSilent(const Json& node);

struct Surroundings {
  std::vector<Json> nodes;
  std::vector<Json> csi_nodes;
  std::vector<Json> neighbours;  // see QueriesForNeighbours
};

// The nodes that suit a pod, apart from its own.
struct OtherNodes {
  size_t ready = 0;
  size_t silent = 0;
};

// `volumes` are the PersistentVolumes of its claims.
OtherNodes CountOtherNodes(const Json& pod, const std::vector<const Json*>& volumes, const std::string& driver,
                           const Surroundings& around);

}  // namespace picket::csi
