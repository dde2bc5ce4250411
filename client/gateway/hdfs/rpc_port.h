// Hadoop RPC: the gateway in the role of a NameNode. Calls of one connection run concurrently and are answered in any
// order. Runs on one executor.
#pragma once

#include <memory>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/hdfs/hdfs_context.h"

namespace picket::gateway {

// A connection is not read while it has this many calls in progress, or this many bytes of requests or responses.
inline constexpr size_t kMaxCallsInProgress = 64;
inline constexpr size_t kMaxRpcBacklogBytes = 1 << 20;

Task<> ServeRpc(HdfsContext* hdfs, std::shared_ptr<ByteStream> stream);

}  // namespace picket::gateway
