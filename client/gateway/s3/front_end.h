// The S3 port of the gateway (docs/protocol/gateway.md). Runs on one executor.
#pragma once

#include <memory>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/base/context.h"

namespace picket::gateway::s3 {

// Serves the requests of one connection.
Task<> Serve(Context* context, std::shared_ptr<ByteStream> stream);

}  // namespace picket::gateway::s3
