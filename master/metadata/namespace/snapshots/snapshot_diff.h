// The changes in a tree between two snapshots, or between one and the present state, as HDFS reports them.
//
// 1. The walk follows the earlier state, so directories have their earlier names in every path but a rename's target.
// 2. A created or deleted directory is one change. What left a deleted directory counts as created where it is now.
// 3. The caller must be allowed to list every directory whose entries are compared or named, in that state (I257).
// 4. The work for a page is bounded, and its cursor is all that the next one needs. Only names that may have changed
//    are compared (changed_names.h).
// Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/snapshots/changed_names.h"
#include "proto/snapshot.pb.h"

namespace picket {

// A page of a SNAPSHOT response ends once it has this size.
inline constexpr size_t kSnapshotPageBytes = 32 << 10;

// kNotFound, with the command that lists the snapshots.
Error NoSuchSnapshot(const Path& path, std::string_view name);

// One page of a DIFF. The snapshots are of the request's path, or of a directory above it. kConflict: the cursor is of
// other snapshots.
Task<Result<proto::SnapshotResponse>> DiffSnapshots(Env* env, MetaStore* store, const Namespace* names,
                                                    ChangeFinder* finder, proto::SnapshotRequest request);

}  // namespace picket
