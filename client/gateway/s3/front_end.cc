#include "client/gateway/s3/front_end.h"

#include "client/gateway/http/on_behalf.h"
#include "client/gateway/http/peer_limits.h"
#include "client/gateway/s3/authentication.h"
#include "client/gateway/s3/content.h"
#include "client/gateway/s3/routes.h"

namespace picket::gateway::s3 {
namespace {

S3Status CheckNames(const Request& request, const Operation& operation) {
  if (operation.scope == Scope::kService) return {};
  if (!IsBucketName(request.name.bucket))
    return Refuse(kInvalidBucketName, Quote(request.name.bucket) + " cannot be a bucket's name");
  if (request.parameters.contains("versionId")) S3_TRY(CheckVersionId(request.Parameter("versionId")));
  // The other operations look the key up with FindObject, or delete it, and treat a bad one as missing.
  const bool writes = request.method == "PUT" || request.method == "POST" || request.parameters.contains("uploadId");
  return operation.scope == Scope::kObject && writes ? CheckKey(request.name.key) : S3Status();
}

Task<S3Status> RunOperation(Call& call, const Operation& operation) {
  S3_CO_ASSIGN(conditions, Preconditions::Of(call.request.headers));
  if (!conditions.empty() && !operation.conditional)
    co_return Refuse(kNotImplemented, std::string(operation.name) + " takes no conditions");
  call.conditions = std::move(conditions);
  if (operation.body != Body::kContent) S3_CO_TRY(co_await ReadDocument(call, operation.body == Body::kDocument));
  co_return co_await operation.run(call);
}

Task<S3Status> Handle(Context& context, Reply& reply, HttpPeerLimits& limits, RequestInfo* info) {
  Exchange& http = reply.http;
  S3_CO_ASSIGN(request, Request::Parse(http.request(), context.options.s3_domain));
  info->operation = "refused";
  S3_CO_ASSIGN(client, co_await Authenticate(context, http, request));
  limits.Lift(http);
  *info = {"unsupported", client.caller.user, "/" + request.name.bucket + "/" + request.name.key, http.client_ip()};
  S3_CO_ASSIGN(operation, Route(request));
  info->operation = operation->name;
  S3_CO_TRY(CheckNames(request, *operation));
  const bool changes = request.method != "GET" && request.method != "HEAD";
  if (changes) S3_CO_TRY(co_await AddSequencers(context, request, &client));
  Call call{context, reply, request, std::move(client.chain), context.client.As(std::move(client.caller))};
  S3Status done = co_await RunOperation(call, *operation);
  if (done || !changes || client.fenced_key.empty()) co_return done;
  co_return std::unexpected(co_await ExplainByFencedKey(context, client.fenced_key, std::move(done).error()));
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
  Reply reply(context.env, http);
  RequestInfo info{.operation = "malformed", .host = http.client_ip()};
  const S3Status done = co_await Handle(context, reply, limits, &info);
  context.counters.Count("s3", info.operation, done.has_value());
  if (done) co_return Status();
  const bool logged = info.operation == "refused" && context.options.secure();  // by Authenticate
  const bool left = http.begun() && done.error().cause.code == Code::kConnectionLost;
  if (info.user.empty()) info.operation = "request";
  if (!logged && !left) context.refusals.Add("s3", info, done.error().cause);
  if (!http.begun() && (!info.user.empty() || http.request_read())) co_await DiscardSmallBody(http);
  co_await reply.SendError(done.error());
  co_return Status();
}

}  // namespace

Task<> Serve(Context* context, std::shared_ptr<ByteStream> stream) {
  HttpPeerLimits limits(*context, *stream);
  const auto answer = [context, &limits](Exchange& http) { return AnswerS3Request(*context, http, limits); };
  co_await ServeRequests(stream, context->options.idle_timeout, OnBehalfOfClient(context, stream, answer),
                         [context](Exchange& http, const Error& error, std::optional<unsigned> status) {
                           context->counters.Count("s3", "malformed", false);
                           context->refusals.Add("s3", {.operation = "request", .host = http.client_ip()}, error);
                           const S3Error refusal(status ? kHeadersTooLarge : kInvalidRequest, error.message);
                           http.Respond(refusal.kind.status, kXmlType,
                                        Reply(context->env, http).ErrorDocument(refusal));
                         });
}

}  // namespace picket::gateway::s3
