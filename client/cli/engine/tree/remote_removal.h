// Deletion in the store, for sync.
#pragma once

#include "client/cli/engine/tree/deferred_removals.h"
#include "picket/client.h"

namespace picket::cli {

// Entries go to the trash. As with rsync, the user's own read-only directories are removed too.
RemovalSteps RemoteRemovalSteps(Context& context, client::Client& client);

}  // namespace picket::cli
