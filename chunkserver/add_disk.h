// `picket-chunkserver add-disk`: a further data directory for a server that is not running.
#pragma once

#include <string>

#include "common/env/env.h"

namespace picket {

// Gives the empty directory `disk` the identity, the secret and the state of the server in `dir`. Durable on return,
// and repeatable after an interruption. The errors of DataDir::Open and InitDataDir.
Task<Result<std::string>> AddDiskOffline(Env* env, std::string dir, std::string disk);

}  // namespace picket
