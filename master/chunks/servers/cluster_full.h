// Tells a full cluster from one that lacks servers or has failing disks. Runs on the master's executor.
#pragma once

#include <optional>

#include "master/chunks/servers/server_table.h"

namespace picket {

// kNotEnoughReplicas with ErrorDetail::kClusterFull, if `needed` servers are live but too many of them report less
// free space than one chunk takes.
std::optional<Error> ClusterFull(const ServerTable& servers, size_t needed, uint64_t chunk_bytes);

}  // namespace picket
