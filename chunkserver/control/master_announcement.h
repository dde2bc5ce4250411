// ANNOUNCE_MASTER: a master has changed its address. The address is only a further one to try: whoever answers there
// must still prove the cluster's secret and pass the epoch fence. Runs on the chunkserver's executor.
#pragma once

#include <string>

#include "common/env/env.h"
#include "proto/chunkserver_master.pb.h"

namespace picket::cs {

// Adds the address to the Env's KnownMasters, and waits a short while until they are stored.
Task<Result<proto::AnnounceMasterResponse>> TakeAnnouncement(Env* env, std::string cluster,
                                                             proto::AnnounceMasterRequest request, Mono deadline);

}  // namespace picket::cs
