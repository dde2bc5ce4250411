// A snapshot diff in the pages of Hadoop RPC and WebHDFS. Runs on one executor.
#pragma once

#include <string>

#include "client/gateway/hadoop/rules.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

// A page from which Hadoop's client assembles the report. It always leads from the earlier state to the later one.
using SnapshotDiffListing = hadoop::SnapshotDiffPageResponse::Page;
Task<Result<SnapshotDiffListing>> ListSnapshotDiff(Actor& actor, std::string from, std::string to, std::string cursor);

}  // namespace picket::gateway
