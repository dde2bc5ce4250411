// Reads from the API server what DecideFailover needs.
#pragma once

#include <string>
#include <vector>

#include "client/csi/kubernetes/api.h"
#include "client/csi/kubernetes/failover.h"

namespace picket::csi {

Result<std::vector<Json>> ReadAttachments(KubernetesApi& api, const std::string& driver);
// Adds the rest to the driver, the attachments and the absences. It lists all nodes.
Status CompleteFacts(KubernetesApi& api, FailoverFacts& facts);

}  // namespace picket::csi
