// CSI's calls on snapshots. A snapshot outlives its volume, because Picket only hides a volume that has some.
#pragma once

#include "client/csi/base/capability.h"
#include "picket/client.h"

namespace picket::csi::snapshots {

Outcome<> Create(client::Client& picket, const v1::CreateSnapshotRequest& request,
                 v1::CreateSnapshotResponse& response);
// FAILED_PRECONDITION for a snapshot that the driver has not taken.
Outcome<> Delete(client::Client& picket, const v1::DeleteSnapshotRequest& request);
// Those that the driver has taken, or any one by its ID.
Outcome<> List(client::Client& picket, const v1::ListSnapshotsRequest& request, v1::ListSnapshotsResponse& response);

}  // namespace picket::csi::snapshots
