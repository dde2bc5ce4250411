// Publishing a volume to a node is a grant. Neither call ever contacts the node.
#pragma once

#include <string>

#include "client/csi/base/capability.h"
#include "picket/client.h"

namespace picket::csi::grants {

// What the two calls change, whichever key the node has.
std::string Subject(const std::string& volume_id, const std::string& node_id);

// A repetition gives the same grant, or ALREADY_EXISTS if that does not serve it. FAILED_PRECONDITION while another
// node has the volume, unless it is shared.
Outcome<> Publish(client::Client& picket, const v1::ControllerPublishVolumeRequest& request,
                  v1::ControllerPublishVolumeResponse& response);
// Returns when no write of that node can land any more.
Outcome<> Unpublish(client::Client& picket, const v1::ControllerUnpublishVolumeRequest& request);

}  // namespace picket::csi::grants
