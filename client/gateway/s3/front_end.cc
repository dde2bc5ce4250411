#include "client/gateway/s3/front_end.h"

#include "client/gateway/http/forwarded_for.h"
#include "client/gateway/http/http_port.h"
#include "client/gateway/s3/addressing.h"
#include "client/gateway/s3/authentication.h"
#include "client/gateway/s3/content.h"
#include "client/gateway/s3/cors.h"
#include "client/gateway/s3/form_upload.h"
#include "client/gateway/s3/health.h"
#include "client/gateway/s3/public_access.h"
#include "client/gateway/s3/routes.h"
#include "client/gateway/s3/wire/text.h"

namespace picket::gateway::s3 {
namespace {

S3Status CheckNames(const Request& request, const Operation& operation) {
  if (operation.scope == Scope::kService) return {};
  if (!IsBucketName(request.name.bucket))
    return Refuse(kInvalidBucketName, Quote(request.name.bucket) + " cannot be a bucket's name");
  if (request.parameters.contains("versionId")) PICKET_TRY(CheckVersionId(request.Parameter("versionId")));
  // The other operations look the key up with FindObject, or delete it, and treat a bad one as missing.
  const bool writes = request.method == "PUT" || request.method == "POST" || request.parameters.contains("uploadId");
  return operation.scope == Scope::kObject && writes ? CheckKey(request.name.key) : S3Status();
}

// A user's name stands for AWS's account ID, as it does in ACLs and listings.
Task<S3Status> CheckBucketOwner(Call& call, std::string bucket, std::string_view expected) {
  if (!IsBucketName(bucket)) co_return Refuse(kNoSuchBucket, Quote(bucket) + " cannot be a bucket's name");
  const auto status = co_await call.fs.Stat(call.PathOfBucket(bucket));
  if (!status && status.error().code == Code::kNotFound) co_return Refuse(kNoSuchBucket, status.error().message);
  if (!status) co_return Fail(status.error());
  if (status->owner() == expected) co_return S3Status();
  co_return Refuse(kAccessDenied,
                   "the bucket " + Quote(bucket) + " does not belong to the expected user " + Quote(expected));
}

Task<S3Status> RunOperation(Call& call, const Operation& operation) {
  const Request& request = call.request;
  PICKET_CO_TRY(co_await AdmitAnonymous(call, operation));
  PICKET_CO_ASSIGN(conditions, request.reads() ? Preconditions::OfRead(request.headers, operation.conditional)
                                               : Preconditions::Of(request.headers));
  if (!conditions.empty() && !operation.conditional)
    co_return Refuse(kNotImplemented, std::string(operation.name) + " takes no conditions");
  call.conditions = std::move(conditions);
  if (const auto owner = request.Header("x-amz-expected-bucket-owner"); !owner.empty())
    PICKET_CO_TRY(co_await CheckBucketOwner(call, call.name.bucket, owner));
  if (const auto owner = request.Header("x-amz-source-expected-bucket-owner"); !owner.empty()) {
    PICKET_CO_ASSIGN(source, ParseCopySource(request.Header("x-amz-copy-source")));
    PICKET_CO_TRY(co_await CheckBucketOwner(call, source.bucket, owner));
  }
  if (operation.body == Body::kDocument || operation.body == Body::kPartList)
    PICKET_CO_TRY(co_await ReadDocument(call, operation.body == Body::kDocument));
  if (operation.copies && !call.document.empty())
    co_return Refuse(kInvalidRequest, "a copy takes no body; send either x-amz-copy-source or content");
  co_return co_await RunOrReadPublicly(call, operation);
}

Task<S3Status> HandleOperation(Context& context, Reply& reply, Request& request, HttpPeerLimits& limits,
                               RequestInfo* info) {
  Exchange& http = reply.http;
  auto routed = Route(request);  // its refusal comes after that of the signature
  std::unique_ptr<FormUpload> form;
  if (routed && (*routed)->body == Body::kForm) {
    info->operation = (*routed)->name;
    PICKET_CO_ASSIGN(begun, co_await FormUpload::ReadFields(context.env, http));
    form = std::move(begun);
  }
  info->operation = "refused";
  const auto* const fields = form ? &form->fields() : nullptr;
  PICKET_CO_ASSIGN(client, co_await Authenticate(context, http, request, fields));
  *info = {"unsupported", client.caller.user, "/" + request.name.bucket + "/" + request.name.key, http.client_ip()};
  const bool anonymous = IsAnonymous(client.caller);
  if (!form && (!anonymous || http.proxied())) limits.Lift(http);
  if (anonymous && request.reads()) limits.AllowNextRequest(http);
  PICKET_CO_TRY(co_await CheckNoBucketInHost(context, request, anonymous));
  PICKET_CO_ASSIGN(operation, std::move(routed));
  info->operation = operation->name;
  PICKET_CO_TRY(CheckNames(request, *operation));
  if (form) {
    PICKET_CO_ASSIGN(put, form->Admit(request, SecondsOf(context.env.WallNanos())));
    limits.Lift(http);
    request = std::move(put);
    info->path += request.name.key;
    PICKET_CO_ASSIGN(as_put, Route(request));
    PICKET_CO_TRY(CheckNames(request, *as_put));
  }
  const bool changes = !request.reads() && !anonymous;
  if (changes) PICKET_CO_TRY(co_await AddSequencers(context, request, &client));
  Call call{context, reply, request, std::move(client.chain), context.client.As(std::move(client.caller))};
  call.form = form.get();
  S3Status done = co_await RunOperation(call, *operation);
  if (done || !changes || client.fenced_key.empty()) co_return done;
  co_return std::unexpected(co_await ExplainByFencedKey(context, client.fenced_key, std::move(done).error()));
}

Task<S3Status> Handle(Context& context, Reply& reply, HttpPeerLimits& limits, RequestInfo* info) {
  Exchange& http = reply.http;
  PICKET_CO_ASSIGN(request, Request::Parse(http.request(), context.options.s3_domain));
  reply.resource = request.path;
  if (IsHealthCheck(request)) {
    info->operation = "HealthCheck";
    co_return AnswerHealthCheck(context, request, reply);
  }
  info->operation = "refused";
  PICKET_CO_TRY(CheckConnection(context, http, request));
  info->operation = "CORS";
  if (request.method == "OPTIONS") {
    limits.AllowNextRequest(http);
    co_return co_await AnswerPreflight(context, request, reply);
  }
  PICKET_CO_TRY(co_await AdmitWebPage(context, request, http));
  co_return co_await HandleOperation(context, reply, request, limits, info);
}

// Keeps the connection usable after a refusal, if the client is sending a small body anyway.
Task<> DiscardSmallBody(Exchange& http) {
  constexpr uint64_t kMaxBytes = 1 << 20;
  const uint64_t length = http.request().length.value_or(UINT64_MAX);
  if (length > (http.request().headers.contains("expect") ? 0 : kMaxBytes)) co_return;
  for (;;) {
    const auto piece = co_await http.ReadBody();
    if (!piece || piece->empty()) co_return;
  }
}

Task<Status> AnswerS3Request(Context& context, Exchange& http, HttpPeerLimits& limits) {
  limits.Apply(http);
  http.SetForwardedFor(
      ForwardedClient(http.client_ip(), http.request().Header("x-forwarded-for"), context.options.s3_proxies));
  Reply reply(context.env, http);
  RequestInfo info{.operation = "malformed", .host = http.client_ip()};
  const S3Status done = co_await Handle(context, reply, limits, &info);
  context.counters.Count("s3", info.operation, done.has_value());
  if (done) co_return Status();
  const bool logged = info.operation == "refused" && context.options.secure();  // by Authenticate
  const bool left = http.begun() && done.error().cause.code == Code::kConnectionLost;
  if (info.path.empty()) info.operation = "request";
  if (!logged && !left) context.refusals.Add("s3", info, done.error().cause);
  if (!http.begun() && ((!info.user.empty() && limits.lifted()) || http.request_read()))
    co_await DiscardSmallBody(http);
  co_await reply.SendError(done.error());
  co_return Status();
}

}  // namespace

Task<> Serve(Context* context, std::shared_ptr<ByteStream> stream) {
  const auto render_error = [context](Exchange& http, const Error& error, std::optional<unsigned> status) {
    const S3Error refusal(status ? kHeadersTooLarge : kInvalidRequest, error.message);
    http.Respond(refusal.kind.status, kXmlType, Reply(context->env, http).ErrorDocument(refusal));
  };
  return ServeHttpClient(context, std::move(stream), "s3", AnswerS3Request, render_error);
}

}  // namespace picket::gateway::s3
