#include "client/gateway/http/http_port.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "client/gateway/auth/pending_peers.h"
#include "client/gateway/http/client_origin.h"
#include "client/gateway/webhdfs/json.h"
#include "client/gateway/webhdfs/web_call.h"
#include "client/gateway/webhdfs/web_caller.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

bool ConsistsOf(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == text.npos;
}

bool IsOwnHost(std::string_view header, const Options& options) {
  std::string host = Lowered(header);
  if (const size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
    if (!ConsistsOf(std::string_view(host).substr(colon + 1), "0123456789")) return false;
    host.resize(colon);
  }
  // An address cannot be rebound.
  if (host.starts_with('[') && host.ends_with(']'))
    return ConsistsOf(host.substr(1, host.size() - 2), "0123456789abcdef:.");
  if (std::ranges::count(host, '.') == 3 && ConsistsOf(host, "0123456789.")) return true;
  const auto same = [&](const std::string& name) { return Lowered(name) == host; };
  return host == "localhost" || same(options.host) || same(options.http.host) ||
         std::ranges::any_of(options.allowed_hosts, same);
}

// Limits a connection of a secure gateway until one of its requests has authenticated (I290).
class HttpPeerLimits {
 public:
  HttpPeerLimits(Context& context, ByteStream& stream) : context_(context) {
    if (context.options.secure()) pending_.emplace(*context.pending_peers, stream);
  }

  void Apply(Exchange& http) {
    if (pending_ && context_.admission.CheckCertificate(*http.peer(), http.peer()->role)) pending_.reset();
    if (pending_) http.LimitConnection(std::min(kRequestTimeout, http.idle_timeout()), ++requests_ >= kMaxRequests);
  }
  void Lift(Exchange& http) {
    pending_.reset();
    http.LimitConnection(context_.options.idle_timeout, false);
  }

 private:
  static constexpr int kMaxRequests = 2;  // curl answers a challenge only on the same connection

  Context& context_;
  std::optional<PendingPeer> pending_;
  int requests_ = 0;
};

Task<> ServeMonitor(Context& context, Exchange& http, std::string path) {
  const Status admitted = context.admission.CheckCertificate(*http.peer(), Role::kMonitor);
  if (path == "/metrics" && !admitted) {
    context.counters.Count("webhdfs", "refused", false);
    context.refusals.Add("webhdfs", {.operation = "metrics", .host = http.client_ip()}, admitted.error());
    RespondWithError(http, admitted.error());
    co_return;
  }
  const MonitorAnswer answer = co_await context.options.monitor(std::move(path));
  http.Respond(answer.status, answer.type, admitted ? answer.body : "");
}

Task<Status> AnswerRequest(Context& context, Exchange& http, ConsoleHandler console, HttpPeerLimits& limits) {
  limits.Apply(http);
  const HttpRequest& request = http.request();
  if (request.http11 && request.Header("host").empty())
    co_return Fail(Code::kInvalidArgument, "the request has no Host header");
  PICKET_CO_TRY(CheckOwnHost(request, context.options));
  auto url = Url::Parse(request.target);
  if (!url) co_return Fail(url.error());
  const std::string path = url->path();
  if (!path.starts_with(kWebHdfsPrefix)) {
    const bool responded = co_await console(context, http, *url);
    if (responded) co_return Status();
  }
  PICKET_CO_TRY(CheckNotFromWebPage(request, context.options));
  const bool reads = request.method == "GET" || http.head_only();
  if (path.starts_with(kWebHdfsPrefix) && (path == kWebHdfsPrefix || path[kWebHdfsPrefix.size()] == '/')) {
    auto caller = co_await AuthenticateWebRequest(context, http, *url);
    if (!caller) co_return Status();
    limits.Lift(http);
    co_await ServeWebHdfs(context, http, std::move(*url), std::move(*caller));
  } else if (reads && (path == "/metrics" || path == "/healthz") && context.options.monitor) {
    co_await ServeMonitor(context, http, path);
  } else {
    http.Respond(404, "text/plain; charset=utf-8",
                 "here are the console at /, /webhdfs/v1/PATH?op=..., /metrics and /healthz\n");
  }
  co_return Status();
}

}  // namespace

Status CheckOwnHost(const HttpRequest& request, const Options& options) {
  const ClientOrigin origin = ClientOrigin::Of(request, options);
  for (const std::string_view host : {request.Header("host"), std::string_view(origin.host)}) {
    if (host.empty() || IsOwnHost(host, options) || PICKET_MUTANT(gateway_host)) continue;
    return Fail(Error(Code::kPermissionDenied,
                      fmt::format("the Host '{}' is not a name of this gateway", Printable(Abbreviated(host))))
                    .WithNextStep("use its address, or add the name to its allowed_hosts"));
  }
  return {};
}

Status CheckNotFromWebPage(const HttpRequest& request, const Options& options) {
  PICKET_TRY(CheckOwnHost(request, options));
  // Browsers send no Origin with an image or a link, but they do say which site caused the request.
  const std::string_view site = request.Header("sec-fetch-site");
  const bool own_origin = !request.headers.contains("origin") ||
                          Lowered(request.Header("origin")) == Lowered(ClientOrigin::Of(request, options).ToString());
  if ((own_origin && (site.empty() || site == "none" || site == "same-origin")) || PICKET_MUTANT(gateway_origin))
    return {};
  return Fail(Error(Code::kPermissionDenied, "the gateway does not serve requests that another web site has caused")
                  .WithNextStep("type the URL into the address bar, or use curl"));
}

Task<> ServeHttp(Context* context, std::shared_ptr<ByteStream> stream, ConsoleHandler console) {
  HttpPeerLimits limits(*context, *stream);
  co_await ServeRequests(
      stream, context->options.idle_timeout,
      [context, console, &limits](Exchange& http) { return AnswerRequest(*context, http, console, limits); },
      [context, stream](const Error& error) {
        context->counters.Count("webhdfs", "malformed", false);
        context->refusals.Add("webhdfs", {.operation = "request", .host = stream->peer_host()}, error);
      });
}

Task<> ServeRequests(std::shared_ptr<ByteStream> stream, Nanos idle_timeout,
                     std::function<Task<Status>(Exchange&)> answer, std::function<void(const Error&)> on_error) {
  for (Nanos timeout = kRequestTimeout; co_await stream->AwaitRequest(timeout);) {
    Exchange http(*stream, idle_timeout);
    Status answered = co_await http.ReadHead();
    if (!answered && answered.error().code == Code::kConnectionLost) co_return;
    if (!answered && answered.error().code == Code::kQuotaExceeded) {
      http.Respond(431, kJsonType, ExceptionJson({"java.lang.IllegalArgumentException", answered.error().message}));
    }
    if (answered) answered = co_await answer(http);
    if (!answered) {
      if (on_error) on_error(answered.error());
      RespondWithError(http, answered.error());
    }
    if (!http.complete()) co_return;  // the client sees that the body is too short
    timeout = http.idle_timeout();
    stream->ExpireAfter(timeout);
    co_await stream->Drained(0);
    if (http.reusable()) continue;
    if (!http.request_read()) co_await stream->Linger();
    co_return;
  }
}

}  // namespace picket::gateway
