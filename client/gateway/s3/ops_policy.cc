// A bucket's policy, which says what may be read without a key.
#include "client/gateway/s3/bucket_settings.h"
#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/public_access.h"
#include "client/gateway/s3/wire/bucket_policy.h"

namespace picket::gateway::s3 {

Task<S3Status> GetBucketPolicy(Call& call) {
  PICKET_CO_ASSIGN(settings, co_await GetBucketSettings(call));
  if (!settings.has_policy()) co_return Refuse(kNoSuchBucketPolicy, "the bucket has no policy");
  call.http.Respond(200, "application/json", settings.policy().document());
  co_return S3Status();
}

Task<S3Status> PutBucketPolicy(Call& call) {
  PICKET_CO_ASSIGN(policy, ParseBucketPolicy(call.document, call.name.bucket));
  if (!policy.keys().empty() || !policy.prefixes().empty() || policy.location())
    PICKET_CO_TRY(CheckPublicAllowed(call.context));
  proto::BucketSettings settings;
  *settings.mutable_policy() = std::move(policy);
  PICKET_CO_TRY(co_await SetBucketSettings(call, proto::BucketRequest::SET_POLICY, std::move(settings)));
  co_return call.reply.SendEmpty(204);
}

Task<S3Status> GetBucketPolicyStatus(Call& call) {
  PICKET_CO_TRY(co_await FindBucket(call));
  PICKET_CO_ASSIGN(is_public, co_await call.bucket.IsPublic());
  XmlWriter xml("PolicyStatus");
  co_return co_await call.reply.SendXml(xml.AddFlag("IsPublic", is_public));
}

}  // namespace picket::gateway::s3
