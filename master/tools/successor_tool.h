// `picket-master group check`: asks running masters whether a master's directory still belongs to the cluster.
#pragma once

#include <string>

#include "common/env/env.h"
#include "common/env/net.h"

namespace picket {

// Changes nothing, and the master may run. `others` must not include the master's own address.
// The result begins with "current:" if one of them is in the directory's group, and otherwise with "replaced:" if one
// of them is the cluster's active master. kUnavailable: none could tell.
Task<Result<std::string>> CheckForSuccessor(Env* env, std::string dir, MasterList others);

}  // namespace picket
