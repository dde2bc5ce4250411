// Which web pages may use a bucket through a browser. Runs on one executor.
#pragma once

#include "client/gateway/s3/call.h"

namespace picket::gateway::s3 {

// Adds the CORS headers, which then go with any response. A bucket without rules is open to all pages on a secure
// gateway, since S3 has no cookies. Without security a page can sign as any user, so its request is refused unless a
// rule allows it (I190).
Task<S3Status> AdmitWebPage(Context& context, const Request& request, Exchange& http);
// For OPTIONS, which browsers never sign.
Task<S3Status> AnswerPreflight(Context& context, const Request& request, Reply& reply);

}  // namespace picket::gateway::s3
