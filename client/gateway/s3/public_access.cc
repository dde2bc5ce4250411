#include "client/gateway/s3/public_access.h"

#include <algorithm>
#include <utility>

#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

bool CanBePublic(const Operation& operation) {
  return ListContains("GetObject HeadObject ListObjects ListObjectsV2 HeadBucket GetBucketLocation", ' ',
                      operation.name);
}

// With such a parameter, a link could turn any public object into a web page.
bool OverridesHeaders(const Request& request) {
  return std::ranges::any_of(request.parameters,
                             [](const auto& field) { return field.first.starts_with("response-"); });
}

std::unexpected<S3Error> RefuseUnsigned() {
  return Refuse(kAccessDenied,
                "the request is not signed, and what it asks for is not public; sign it with an access key");
}

}  // namespace

CallContext AnonymousCaller(const Context& context, const std::string& bucket, std::string address) {
  const std::string& root = context.options.s3_root;
  // Under this name all of them share one turn, here and at the master.
  return {.user = "(anonymous)",
          .client_address = std::move(address),
          .authentication = proto::Caller::ANONYMOUS,
          .public_bucket = IsBucketName(bucket) ? (root == "/" ? root : root + "/") + bucket : ""};
}

Task<Result<proto::BucketResponse>> AskForBucketRules(Context& context, std::string bucket,
                                                      std::optional<Mono> deadline) {
  CallContext caller = AnonymousCaller(context, bucket, "");
  caller.deadline = deadline;
  FileSystem fs = context.client.As(std::move(caller));
  proto::BucketRequest request;
  request.set_action(proto::BucketRequest::GET_RULES);
  request.set_path(fs.call().public_bucket);
  co_return co_await CallBucket(&fs, std::move(request));
}

S3Status CheckPublicAllowed(const Context& context) {
  if (context.options.s3_public) return {};
  return Refuse(kAccessDenied,
                "nothing can be made public, because the gateway has s3_public = false; use presigned URLs");
}

std::unique_ptr<Call> WithoutSignature(Call& call, const std::string& bucket) {
  Context& context = call.context;
  if (!context.options.s3_public) return nullptr;
  std::unique_ptr<Call> anonymous(
      new Call{context, call.reply, call.request, std::nullopt,
               context.client.As(AnonymousCaller(context, bucket, call.fs.call().client_address))});
  anonymous->conditions = call.conditions;
  return anonymous;
}

Task<S3Status> AdmitAnonymous(Call& call, const Operation& operation) {
  if (!IsAnonymous(call.fs.call())) co_return S3Status();
  if (!call.context.options.s3_public) co_return RefuseUnsigned();
  if (!CanBePublic(operation)) {
    if (operation.scope != Scope::kObject) co_return RefuseUnsigned();
    const auto bucket = co_await AskForBucketRules(call.context, call.name.bucket);
    if (!bucket && bucket.error().detail == ErrorDetail::kNoBucket) co_return Fail(bucket.error());
    co_return RefuseUnsigned();
  }
  if (OverridesHeaders(call.request))
    co_return Refuse(kInvalidRequest, "only a signed request may have response- parameters");
  co_return S3Status();
}

Task<S3Status> RunOrReadPublicly(Call& call, const Operation& operation) {
  S3Status done = co_await operation.run(call);
  if (!FailedWith(done, kAccessDenied) || call.http.begun()) co_return done;
  if (IsAnonymous(call.fs.call())) co_return RefuseUnsigned();  // the cause may name users and paths
  if (!CanBePublic(operation) || OverridesHeaders(call.request)) co_return done;
  const auto anonymous = WithoutSignature(call, call.name.bucket);
  if (!anonymous) co_return done;
  anonymous->slot = std::move(call.slot);
  S3Status again = co_await operation.run(*anonymous);
  co_return FailedWith(again, kAccessDenied) || FailedWith(again, kNoSuchBucket) ? std::move(done) : std::move(again);
}

}  // namespace picket::gateway::s3
