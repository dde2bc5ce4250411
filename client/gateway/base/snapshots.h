#pragma once

#include "client/gateway/base/operations.h"

namespace picket::gateway {
// Returns the snapshot's path. An empty name is made from the time.
Task<Result<std::string>> CreateSnapshot(Actor& actor, std::string name);
Task<Status> DeleteSnapshot(Actor& actor, std::string name);

}  // namespace picket::gateway
