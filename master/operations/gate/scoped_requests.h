// The requests that a caller with a scope may make at all. Any other method or form is refused (I860, I862).
// Runs on the master's executor.
#pragma once

#include "common/rpc/server.h"
#include "master/metadata/namespace/access/scope.h"

namespace picket {

// Also judges the path, except for reads and writes of objects. Those depend on what has the name, so CheckAccess
// judges them in the step that serves them.
Status CheckScopedRequest(const CallerScope& scope, const RpcRequest& request);

}  // namespace picket
