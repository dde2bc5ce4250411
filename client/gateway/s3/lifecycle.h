// The operations on a bucket's expiry rules, and the headers that announce an expiry. Runs on one executor.
#pragma once

#include <string_view>

#include "client/gateway/s3/call.h"

namespace picket::gateway::s3 {

Task<S3Status> GetBucketLifecycle(Call& call);
Task<S3Status> PutBucketLifecycle(Call& call);

// For the call's key. They add nothing if no rule applies, or if the rules cannot be read.
Task<> AddExpirationHeader(Call& call, const proto::FileStatus& status, std::string_view stored_tags);
Task<> AddAbortHeaders(Call& call, const proto::Upload& upload);

}  // namespace picket::gateway::s3
