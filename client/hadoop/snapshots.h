// The snapshot operations of Hadoop. Each acts on `actor.path`. A snapshot that does not exist
// is kConflict, because HDFS keeps FileNotFoundException for the directory. Runs on one executor.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "client/core/snapshot_calls.h"
#include "client/hadoop/actor.h"

namespace picket::hadoop_rules {

inline constexpr uint32_t kSnapshotQuota = 65'536;  // the master's limit, which is for the whole cluster

template <bool kAllow>
Task<Status> AllowSnapshots(Actor& actor) {
  return AsStatus(snapshots::Mark(actor.fs, actor.path, kAllow));
}
// Returns the snapshot's path. An empty name is made from the time.
Task<Result<std::string>> CreateSnapshot(Actor& actor, std::string name);
Task<Status> DeleteSnapshot(Actor& actor, std::string name);
Task<Status> RenameSnapshot(Actor& actor, std::string name, std::string new_name);
snapshots::Answer ListSnapshots(Actor& actor);
// In the whole cluster.
snapshots::Answer ListSnapshottable(Actor& actor);

snapshots::Answer DiffPage(Actor& actor, const std::string& from, const std::string& to, std::string cursor);
// The inode under which a report lists the change.
uint64_t GroupOf(const proto::SnapshotChange& change);
// Each directory is followed by its created entries, and then by the deleted and renamed ones. kInvalidArgument if the
// changes are too many for one response.
Task<Result<std::vector<proto::SnapshotChange>>> WholeSnapshotDiff(Actor& actor, std::string from, std::string to);

// As Hadoop's reports mark it.
inline std::string_view LabelOf(const proto::SnapshotChange& change) {
  constexpr std::array kLabels = {"M", "+", "-", "R"};
  return kLabels.at(change.kind());
}

// Hadoop's IDs have 31 bits.
inline uint32_t SnapshotIdOf(const proto::SnapshotInfo& snapshot) { return snapshot.status().as_of() & INT32_MAX; }
// "" for the root.
std::string ParentPathOf(const proto::SnapshottableDirectory& directory);

}  // namespace picket::hadoop_rules
