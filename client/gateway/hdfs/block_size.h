// The size of the blocks that a writer is told to make. It is fixed when the file is opened. Runs on one executor.
#pragma once

#include <string>

#include "client/gateway/hadoop/rules.h"

namespace picket::gateway {

// For `file`, which `client` has just opened at `actor.path`. `requested` is the size that it has asked for, or the
// file's chunk size.
Task<uint64_t> WriterBlockSize(Actor& actor, const std::string& client, const proto::FileStatus& file,
                               uint64_t requested);

}  // namespace picket::gateway
