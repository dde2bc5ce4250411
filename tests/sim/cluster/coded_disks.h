// What must be on the disks of a cluster at rest for a coded chunk.
#pragma once

#include <optional>
#include <string>

#include "proto/file_status.pb.h"
#include "tests/sim/cluster/cluster.h"

namespace picket::sim {

// The first thing that is wrong: a fragment that is not on exactly one server of its own, more than m in a rack, data
// fragments without the chunk's digest, or parity that is not theirs. The bytes on damaged disks are not looked at.
std::optional<std::string> CodedChunkComplaint(const Cluster& cluster, const proto::ChunkLocation& chunk);

}  // namespace picket::sim
