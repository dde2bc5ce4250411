#include "client/gateway/s3/health.h"

#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {

bool IsHealthCheck(const Request& request) {
  return request.name.bucket == "minio" && request.reads() && !request.virtual_host && !IsSigned(request) &&
         ListContains("health/live health/ready health/cluster health/cluster/read", ' ', request.name.key);
}

S3Status AnswerHealthCheck(const Context& context, const Request& request, Reply& reply) {
  const bool ready = context.roster.state() && context.roster.reach() && context.admission.CheckInformed();
  return reply.SendEmpty(ready || request.name.key == "health/live" ? 200 : 503);
}

}  // namespace picket::gateway::s3
