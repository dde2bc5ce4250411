// CSI's calls on volumes.
#pragma once

#include "client/csi/base/capability.h"
#include "picket/client.h"

namespace picket::csi::volumes {

// Completes a clone that was interrupted. ALREADY_EXISTS if the name has another size, access, source or parameter.
Outcome<> Create(client::Client& picket, const v1::CreateVolumeRequest& request, v1::CreateVolumeResponse& response);
// FAILED_PRECONDITION for a volume that this driver has not created, or that is in use.
Outcome<> Delete(client::Client& picket, const v1::DeleteVolumeRequest& request);
// Never shrinks it.
Outcome<> Expand(client::Client& picket, const v1::ControllerExpandVolumeRequest& request,
                 v1::ControllerExpandVolumeResponse& response);
Outcome<> Validate(client::Client& picket, const v1::ValidateVolumeCapabilitiesRequest& request,
                   v1::ValidateVolumeCapabilitiesResponse& response);
// Also those that were made by hand, which a PersistentVolume may name.
Outcome<> List(client::Client& picket, const v1::ListVolumesRequest& request, v1::ListVolumesResponse& response);

}  // namespace picket::csi::volumes
