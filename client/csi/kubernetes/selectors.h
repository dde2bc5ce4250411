// Kubernetes' label selectors and node selectors. Pure.
#pragma once

#include <string>

#include "client/csi/kubernetes/json.h"

namespace picket::csi {

// A missing label selector selects nothing, and an empty one everything.
bool Selects(const Json& selector, const Json& labels);
// For the labelSelector of a list. It finds at least what the selector selects.
std::string QueryOf(const Json& selector);

// A missing node selector admits every node, and an empty term none.
bool Admits(const Json& selector, const Json& node);
// By the pod's nodeSelector and its required node affinity.
bool SelectsNode(const Json& pod, const Json& node);

}  // namespace picket::csi
