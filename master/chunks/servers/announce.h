// ANNOUNCE_MASTER. Only `move` and a master that `restore-cluster` has made send it. Any other master that did, such as
// a backup restored for a test, would draw the chunkservers away whenever their own master restarts.
#pragma once

#include "common/env/env.h"
#include "common/identity/cluster_secret.h"

namespace picket {

Task<Status> AnnounceMaster(Env* env, const ClusterSecret* secret, Endpoint server, Endpoint master);

}  // namespace picket
