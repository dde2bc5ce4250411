// What the loops need to know about a pod.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/csi/kubernetes/api.h"

namespace picket::csi {

// Without those that have finished.
Result<std::vector<Json>> PodsOfNode(KubernetesApi& api, const std::string& node);
std::string PathOfPod(const Json& pod);
bool IsTerminating(const Json& pod);
// The kind of the controller that would replace it; empty if there is none.
std::string ControllerOf(const Json& pod);
// It has asked to stay on an unreachable node without a limit, as the pods of a DaemonSet do.
bool StaysOnLostNode(const Json& pod);
// The API paths of its PersistentVolumeClaims.
std::vector<std::string> ClaimsOf(const Json& pod);
// Whether it names storage without a claim that another node could reach too, such as an iSCSI disk.
bool HasInlineStorage(const Json& pod);

}  // namespace picket::csi
