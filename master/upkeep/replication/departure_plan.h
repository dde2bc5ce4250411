// What a server that is to go, or to be away, is needed for still. Pure: values in, values out.
//
// 1. Of a sealed chunk, a server that leaves is needed until the goal is met elsewhere by replicas that are there and
//    in service, or on servers in maintenance; one that is to be away until so many are there as a write needs.
// 2. Of an unsealed chunk it is needed while it is a member (F1).
// 3. A server whose replicas are not reported may have any of them: it is needed for every chunk that lacks some.
// 4. Of a coded chunk, the goal is all k + m fragments, and k + 1 are enough for a server that is to be away.
#pragma once

#include <string>
#include <vector>

#include "common/base/ids.h"
#include "master/upkeep/replication/repair_plan.h"

namespace picket {

// Why the chunk needs the server; empty: it does not. REQUIRES: chunk.servers has the server.
std::string NeededFor(const RepairCase& chunk, ServerId server);

}  // namespace picket
