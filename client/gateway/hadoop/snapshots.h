// The snapshot operations that Hadoop RPC and WebHDFS share. Each acts on `actor.path`. A snapshot that does not exist
// is kConflict, because HDFS keeps FileNotFoundException for the directory. Runs on one executor.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "client/core/snapshot_calls.h"
#include "client/gateway/hadoop/actor.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

inline constexpr uint32_t kSnapshotQuota = 1000;  // the master's limit, which is for the whole cluster

template <bool kAllow>
Task<Status> AllowSnapshots(Actor& actor) {
  return AsStatus(snapshots::Mark(actor.fs, actor.path, kAllow));
}
// Returns the snapshot's path. An empty name is made from the time.
Task<Result<std::string>> CreateSnapshot(Actor& actor, std::string name);
Task<Status> DeleteSnapshot(Actor& actor, std::string name);
Task<Status> RenameSnapshot(Actor& actor, std::string name, std::string new_name);

// Each directory is followed by its created entries, and then by the deleted and renamed ones. kInvalidArgument if the
// changes are too many for one response.
Task<Result<std::vector<proto::SnapshotChange>>> WholeSnapshotDiff(Actor& actor, std::string from, std::string to);

// As Hadoop's reports mark it.
inline std::string_view LabelOf(const proto::SnapshotChange& change) {
  constexpr std::array kLabels = {"M", "+", "-", "R"};
  return kLabels.at(change.kind());
}

// A page from which Hadoop's client assembles the report. It always leads from the earlier state to the later one.
using SnapshotDiffListing = hadoop::SnapshotDiffPageResponse::Page;
Task<Result<SnapshotDiffListing>> ListSnapshotDiff(Actor& actor, std::string from, std::string to, std::string cursor);

// Hadoop's IDs have 31 bits.
inline uint32_t SnapshotIdOf(const proto::SnapshotInfo& snapshot) { return snapshot.status().as_of() & INT32_MAX; }
// "" for the root.
std::string ParentPathOf(const proto::SnapshottableDirectory& directory);

}  // namespace picket::gateway
