// The directory of a real chunkserver that has been in use: whole meta files, and data files that are one hole each.
#pragma once

#include <string>

#include "bench/fleet/metadata.h"

namespace picket::bench {

// Makes `dir` a chunkserver's, of the master in `master_dir`, with a replica of every chunk. Not synced.
Task<Status> MakeReplicas(Env* env, std::string master_dir, std::string dir, Shape shape);

}  // namespace picket::bench
