// The view of snapshots that Hadoop's tools expect: snapshottable directories, and the snapshots of each.
// Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "proto/snapshot.pb.h"

namespace picket {

// ALLOW and DISALLOW. kQuotaExceeded: too many are marked; kConflict: the directory has snapshots.
Result<proto::SnapshotResponse> MarkSnapshottable(Namespace& names, const proto::SnapshotRequest& request,
                                                  Batch* batch);
// One page of LIST_DIRECTORIES. A superuser gets those of all users.
Result<proto::SnapshotResponse> ListSnapshottable(const Namespace& names, const proto::SnapshotRequest& request);
// One page of LIST_OWN, the oldest first.
Result<proto::SnapshotResponse> ListOwnSnapshots(const Namespace& names, const proto::SnapshotRequest& request);

proto::SnapshotInfo DescribeSnapshot(const Path& directory, const record::Snapshot& snapshot);

}  // namespace picket
