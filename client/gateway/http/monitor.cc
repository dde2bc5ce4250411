#include "client/gateway/http/monitor.h"

#include <optional>
#include <string>

namespace picket::gateway {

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

}  // namespace picket::gateway
