// What a heartbeat says about this server's traffic and refusals. Runs on the chunkserver's executor.
#pragma once

#include <string>

#include "chunkserver/fence/refusal_log.h"
#include "chunkserver/store/replica_store.h"
#include "common/rpc/stats.h"

namespace picket::cs {

// A serialised ServerActivity. It offers the entries of `refusals`.
std::string DescribeActivity(const RpcStats& stats, ReplicaStore& store, RefusalLog* refusals, Mono now,
                             int64_t clock_offset_ms);

}  // namespace picket::cs
