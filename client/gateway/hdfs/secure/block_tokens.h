// The tokens that come with blocks, and as whom an operation on a block runs (I286, I288).
//
// Every token holds the revision of the metadata that the client saw. No gateway serves it older locations. For an
// unauthenticated client it holds nothing else, and the user is the one in the block's pool. Runs on one executor.
#pragma once

#include "client/gateway/auth/authenticator.h"
#include "client/gateway/base/byte_stream.h"
#include "client/gateway/hadoop/gateway_actor.h"
#include "client/gateway/hdfs/mapping.h"

namespace picket::gateway {

// For all blocks of the pool.
hadoop::Token IssueBlockToken(const GatewayActor& actor, const std::string& pool, AccessMode mode, uint64_t revision);

struct BlockAccess {
  Pool pool;
  CallContext caller;
  uint64_t revision = UINT64_MAX;
};
// For an operation of the data port. An encrypted connection needs a valid token.
Task<Result<BlockAccess>> AuthorizeBlock(Context& context, const ByteStream& stream, const hadoop::BaseHeader& header,
                                         AccessMode mode);
// For a reader's call of ClientDatanodeProtocol.
Task<Result<BlockAccess>> AuthorizeBlock(const GatewayActor& actor, const hadoop::Block& block);

}  // namespace picket::gateway
