#include "client/gateway/s3/cors.h"

#include <fmt/format.h>

#include "client/gateway/http/cross_site.h"
#include "client/gateway/s3/bucket_settings.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/cors_rules.h"

namespace picket::gateway::s3 {
namespace {

// Returns whether the request is allowed.
Task<S3Result<bool>> AddCorsHeaders(Context& context, const Request& request, Exchange& http) {
  // As in S3, these two headers count outside a preflight too. A page cannot set them.
  CorsQuestion question{request.Header("origin"), request.Header("access-control-request-method"),
                        request.Header("access-control-request-headers")};
  if (question.method.empty()) question.method = request.method;
  PICKET_CO_ASSIGN(settings, co_await CachedBucketRules(context, request.name.bucket));
  const bool open = settings->cors().rules().empty() && context.options.secure();
  const Fields headers = open ? AnswerCors(OpenCors(), question) : AnswerCors(settings->cors(), question);
  for (const auto& [name, value] : headers) http.AddHeader(name, value);
  co_return !headers.empty();
}

bool StaysInItsBucket(const Request& request) {
  if (!request.headers.contains("x-amz-copy-source")) return true;
  const auto source = ParseCopySource(request.Header("x-amz-copy-source"));
  return source && source->bucket == request.name.bucket;
}

}  // namespace

Task<S3Status> AdmitWebPage(Context& context, const Request& request, Exchange& http) {
  // Also without an Origin, or a cache would give a script the response that an <img> got.
  http.AddHeader("Vary", "Origin");
  if (!request.Header("origin").empty()) {
    PICKET_CO_ASSIGN(allowed, co_await AddCorsHeaders(context, request, http));
    if (allowed && StaysInItsBucket(request)) co_return S3Status();
  }
  if (context.options.secure()) co_return S3Status();
  Status own = CheckNotFromWebPage(request, context.options);
  if (!own)
    own.error().next_step = "allow the page in the bucket's CORS rules, and give an <img> the attribute crossorigin";
  co_return own;
}

Task<S3Status> AnswerPreflight(Context& context, const Request& request, Reply& reply) {
  const std::string_view origin = request.Header("origin");
  const std::string_view method = request.Header("access-control-request-method");
  if (origin.empty() || method.empty())
    co_return Refuse({"BadRequest"}, "OPTIONS needs the headers Origin and Access-Control-Request-Method");
  reply.http.AddHeader("Vary", "Origin, Access-Control-Request-Method, Access-Control-Request-Headers");
  PICKET_CO_ASSIGN(allowed, co_await AddCorsHeaders(context, request, reply.http));
  if (allowed) co_return reply.SendEmpty(200);
  co_return Refuse(
      kAccessForbidden,
      fmt::format("no CORS rule of the bucket {} allows {} from {} with the headers {}; add one with PutBucketCors",
                  Quote(request.name.bucket), Quote(method), Quote(origin),
                  Quote(request.Header("access-control-request-headers"))));
}

Task<S3Status> GetBucketCors(Call& call) {
  PICKET_CO_ASSIGN(settings, co_await GetBucketSettings(call));
  if (settings.cors().rules().empty()) co_return Refuse(kNoSuchCors, "the bucket has no CORS rules");
  XmlWriter xml = CorsXml(settings.cors());
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> PutBucketCors(Call& call) {
  PICKET_CO_ASSIGN(cors, ParseCors(call.document));
  proto::BucketSettings settings;
  *settings.mutable_cors() = std::move(cors);
  PICKET_CO_TRY(co_await SetBucketSettings(call, proto::BucketRequest::SET_CORS, std::move(settings)));
  co_return call.reply.SendEmpty(200);
}

}  // namespace picket::gateway::s3
