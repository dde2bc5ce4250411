// A bucket's settings as the gateway reads, changes and caches them. Runs on one executor.
#pragma once

#include <memory>
#include <string>

#include "client/gateway/s3/call.h"
#include "proto/buckets.pb.h"

namespace picket::gateway::s3 {

// Asks the master. For the bucket's owner and superusers.
Task<S3Result<proto::BucketSettings>> GetBucketSettings(Call& call);
// Replaces the one field that `action` names, or removes it if `settings` does not have it. On return the change is
// durable, and in force on all loops of this gateway.
Task<S3Status> SetBucketSettings(Call& call, proto::BucketRequest::Action action, proto::BucketSettings settings);
// The operation that removes that field.
template <proto::BucketRequest::Action kAction>
Task<S3Status> DeleteBucketSetting(Call& call) {
  PICKET_CO_TRY(co_await SetBucketSettings(call, kAction, {}));
  co_return call.reply.SendEmpty(204);
}

// The CORS and expiry rules, for any request. They are at most 5 s old, unless the master does not answer. A bucket
// that does not exist has none.
Task<Result<std::shared_ptr<const proto::BucketSettings>>> CachedBucketRules(Context& context, std::string bucket);
// From the same cache.
Task<Result<bool>> CachedBucketExists(Context& context, std::string bucket);
Task<> ForgetBucketRules(Context& context, std::string bucket);

}  // namespace picket::gateway::s3
