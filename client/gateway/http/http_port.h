// An HTTP port of the gateway: the checks that every request passes, and the choice of its front end.
// Runs on one executor.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "client/gateway/base/context.h"
#include "client/gateway/http/exchange.h"
#include "client/gateway/http/peer_limits.h"
#include "client/gateway/http/url.h"

namespace picket::gateway {

struct HttpSite;

// A request whose Host is the gateway's.
struct RoutedRequest {
  Context& context;
  const HttpSite& site;
  Exchange& http;
  const Url& url;
  HttpPeerLimits& limits;  // the front end lifts them once it has authenticated the client
};

struct HttpRoute {
  std::string_view prefix;  // of the paths that it is offered
  // Responds and returns true, or leaves the request to the later routes.
  std::function<Task<bool>(RoutedRequest)> serve;
  // It is also offered what CheckNotFromWebPage refuses, and must make that check before it shows any data.
  bool cross_site = false;
};

// What one port serves. The texts are literals.
struct HttpSite {
  std::vector<HttpRoute> routes;  // tried in this order
  std::string_view not_found;     // the answer if no route takes the request
  // For the refusals of the port itself: their label in counters and logs, and their form.
  std::string_view protocol;
  ErrorRenderer render_error;
};

// The route for /metrics and /healthz.
Task<bool> ServeMonitor(RoutedRequest request);

// ServeRequests within HttpPeerLimits. It ties a request's changes to its client, who may give up on them. Each failure
// is counted and logged under `protocol`, a literal.
using HttpHandler = std::function<Task<Status>(Context&, Exchange&, HttpPeerLimits&)>;
Task<> ServeHttpClient(Context* context, std::shared_ptr<ByteStream> stream, std::string_view protocol,
                       HttpHandler handler, ErrorRenderer render_error);

Task<> ServeHttp(const HttpSite& site, Context* context, std::shared_ptr<ByteStream> stream);

}  // namespace picket::gateway
