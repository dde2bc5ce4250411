#include "client/gateway/http/http_port.h"

#include <optional>
#include <string>

#include "client/gateway/base/waiting_client.h"
#include "client/gateway/http/cross_site.h"

namespace picket::gateway {
namespace {

Task<Status> AnswerRequest(const HttpSite& site, Context& context, Exchange& http, HttpPeerLimits& limits) {
  limits.Apply(http);
  const HttpRequest& request = http.request();
  if (request.http11 && request.Header("host").empty())
    co_return Fail(Code::kInvalidArgument, "the request has no Host header");
  PICKET_CO_TRY(CheckOwnHost(request, context.options));
  PICKET_CO_ASSIGN(url, Url::Parse(request.target));
  const Status same_site = CheckNotFromWebPage(request, context.options);
  for (const HttpRoute& route : site.routes) {
    if (!url.path().starts_with(route.prefix) || (!same_site && !route.cross_site)) continue;
    const bool responded = co_await route.serve({context, site, http, url, limits});
    if (responded) co_return Status();
  }
  if (same_site) http.Respond(404, "text/plain; charset=utf-8", std::string(site.not_found));
  co_return same_site;
}

}  // namespace

Task<bool> ServeMonitor(RoutedRequest request) {
  Context& context = request.context;
  Exchange& http = request.http;
  const std::string& path = request.url.path();
  const bool reads = http.request().method == "GET" || http.head_only();
  if (!reads || (path != "/metrics" && path != "/healthz") || !context.options.monitor) co_return false;
  const Status admitted = context.admission.CheckCertificate(*http.peer(), Role::kMonitor);
  if (path == "/metrics" && !admitted) {
    context.counters.Count(request.site.protocol, "refused", false);
    context.refusals.Add(request.site.protocol, {.operation = "metrics", .host = http.client_ip()}, admitted.error());
    request.site.render_error(http, admitted.error(), std::nullopt);
    co_return true;
  }
  const MonitorAnswer answer = co_await context.options.monitor(path);
  http.Respond(answer.status, answer.type, admitted ? answer.body : "");
  co_return true;
}

Task<> ServeHttpClient(Context* context, std::shared_ptr<ByteStream> stream, std::string_view protocol,
                       HttpHandler handler, ErrorRenderer render_error) {
  HttpPeerLimits limits(*context, *stream);
  stream->patience = context->options.client_patience;
  const auto answer = [&](Exchange& http) {
    const bool reads = http.request().method == "GET" || http.head_only();
    if (reads) return handler(*context, http, limits);
    return WaitingClient::Serve(context, stream, std::nullopt, handler(*context, http, limits));
  };
  const auto refuse = [&](Exchange& http, const Error& error, std::optional<unsigned> status) {
    context->counters.Count(protocol, "malformed", false);
    context->refusals.Add(protocol, {.operation = "request", .host = http.client_ip()}, error);
    render_error(http, error, status);
  };
  co_await ServeRequests(stream, context->options.idle_timeout, answer, refuse);
}

Task<> ServeHttp(const HttpSite& site, Context* context, std::shared_ptr<ByteStream> stream) {
  return ServeHttpClient(context, std::move(stream), site.protocol, std::bind_front(AnswerRequest, site),
                         site.render_error);
}

}  // namespace picket::gateway
