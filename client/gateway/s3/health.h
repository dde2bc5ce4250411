// The health checks that load balancers and scripts know from MinIO. Runs on one executor.
#pragma once

#include "client/gateway/s3/call.h"

namespace picket::gateway::s3 {

// A signed request is none, so a bucket may have the name "minio".
bool IsHealthCheck(const Request& request);
// 200 or 503, without a body: anybody may ask, also without TLS.
S3Status AnswerHealthCheck(const Context& context, const Request& request, Reply& reply);

}  // namespace picket::gateway::s3
