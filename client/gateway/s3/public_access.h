// Requests for what a bucket's owner has made public. The master decides what that is (I862). Runs on one executor.
#pragma once

#include <memory>
#include <string>

#include "client/gateway/s3/call.h"
#include "client/gateway/s3/routes.h"

namespace picket::gateway::s3 {

// The caller of a request without a signature. `bucket` is a name, which need not be valid.
CallContext AnonymousCaller(const Context& context, const std::string& bucket, std::string address);
inline bool IsAnonymous(const CallContext& caller) { return caller.authentication == proto::Caller::ANONYMOUS; }

// Not cached. ErrorDetail::kNoBucket.
Task<Result<proto::BucketResponse>> AskForBucketRules(Context& context, std::string bucket,
                                                      std::optional<Mono> deadline = {});
// AccessDenied if the gateway has s3_public = false.
S3Status CheckPublicAllowed(const Context& context);
// The same request without its signature, for reading in `bucket`. Null if nothing can be public.
std::unique_ptr<Call> WithoutSignature(Call& call, const std::string& bucket);

// Refuses an anonymous call, before its body is read, unless the operation can be public.
Task<S3Status> AdmitAnonymous(Call& call, const Operation& operation);
// Runs the operation. A user who is refused a read still gets what is public.
Task<S3Status> RunOrReadPublicly(Call& call, const Operation& operation);

}  // namespace picket::gateway::s3
