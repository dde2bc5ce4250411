// Has a chunkserver read one sealed replica in full. The server marks it corrupt if a block is bad.
#pragma once

#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"

namespace picket {

struct SealedReplica {
  ServerId server;
  ChunkId chunk;
  Version version;
  uint64_t length = 0;
};

// kCorrupt if it is damaged.
Task<Status> VerifyReplica(Orders* orders, const ServerTable* servers, SealedReplica replica);

}  // namespace picket
