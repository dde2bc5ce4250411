// What the workload `coding` does beside the steps of `snapshots`.
#pragma once

#include <string>

#include "client/core/file_system.h"
#include "common/base/rng.h"

namespace picket::sim {

// Mostly a small code that converts at once; sometimes a delay, or replication.
Task<Status> SetSomePolicy(FileSystem* fs, std::string directory, Rng* rng);

// Reads one piece of the file's first chunk from any listed server, whichever fragment that has. False if that
// server sends bytes which are not `content`'s, or wrong checksums. An error is not wrong.
Task<bool> ReadFromAnyHolder(FileSystem* fs, std::string path, const std::string* content, Rng* rng);

}  // namespace picket::sim
