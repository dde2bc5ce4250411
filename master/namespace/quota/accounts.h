// Makes a large tree countable at once, by giving accounts to its directories (quotas.h). Runs on the master's
// executor.
#pragma once

#include "master/namespace/namespace.h"

namespace picket {

// Gives an account to `top` and to the large directories below it, each in a batch of its own. After kDeadlineExceeded,
// another call goes on from there.
Task<Status> CountFromBelow(Env& env, MetaStore& store, Namespace& names, InodeId top, Mono deadline);

}  // namespace picket
