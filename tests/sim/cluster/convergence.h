// What must be true of a cluster that has been left alone: every chunk is sealed and has as many equal replicas as it
// is to have, nothing is being written, recovered or copied, and no disk keeps anything else. The master's word is
// compared with the disks.
#pragma once

#include <optional>
#include <string>

#include "client/core/file_system.h"
#include "tests/sim/cluster/cluster.h"

namespace picket::sim {

// The first thing that is not so yet; nothing when all is. What cannot heal since every server that had it lost it
// is not counted. REQUIRES: `fs` is the observer's.
Task<std::optional<std::string>> FirstNotConverged(const Cluster* cluster, FileSystem* fs);

// What an operator does when the master goes on waiting for chunks that nobody has any more: looks which they are, and
// ends its safe mode; and accepts what is left of chunks that are stopped after such a loss. Returns what is missing
// although some server must have it; nothing when all is in order.
Task<std::optional<std::string>> GiveUpWhatIsLost(const Cluster* cluster, FileSystem* fs);

}  // namespace picket::sim
