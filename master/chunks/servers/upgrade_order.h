// Keeps a master from being upgraded before its chunkservers (I1471). It registers none of an earlier release, so it
// would serve nothing, and once it has converted its metadata the previous master could not be started again.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "master/metadata/database/meta_database.h"
#include "proto/rpc.pb.h"

namespace picket {

// Also if `software` names no release.
bool IsOfEarlierRelease(std::string_view software);

// kUnsupported with kWrongRelease if the chunkserver that has sent `hello` is of an earlier release.
Status CheckChunkserverIsUpgraded(const Endpoint& at, const proto::HelloResponse& hello);

// The expected chunkservers that last registered with an earlier release. None once a master of this release has served
// from these metadata: then there is no way back, and one forgotten chunkserver must not keep the master from starting.
std::vector<Endpoint> ChunkserversToAsk(const MetaDatabase& database);

// Asks them, for at most two seconds. Those that do not answer pass, so that a stopped cluster can be started.
Task<Status> CheckChunkserversAreUpgraded(Env* env, std::string cluster, std::vector<Endpoint> servers);

}  // namespace picket
