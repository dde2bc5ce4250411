// CSI's calls on snapshots. A snapshot outlives its volume, because Picket only hides a volume that has some.
#pragma once

#include <mutex>

#include "client/csi/base/capability.h"
#include "client/csi/base/ids.h"
#include "picket/client.h"

namespace picket::csi::snapshots {

// All calls share `sizes_mutex`.
Outcome<> Create(client::Client& picket, const v1::CreateSnapshotRequest& request, v1::CreateSnapshotResponse& response,
                 std::mutex& sizes_mutex);
// FAILED_PRECONDITION for a snapshot that the driver has not taken.
Outcome<> Delete(client::Client& picket, const v1::DeleteSnapshotRequest& request);
// Of all volumes, whoever has taken them.
Outcome<> List(client::Client& picket, const v1::ListSnapshotsRequest& request, v1::ListSnapshotsResponse& response);

// The least size of a volume that is restored from it, or 0 if that is not known.
Outcome<uint64_t> SizeOf(client::Client& picket, const SnapshotId& id);

}  // namespace picket::csi::snapshots
