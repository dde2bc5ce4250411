// The gateway's HTTP port: WebHDFS, the console, /metrics and /healthz. Runs on one executor.
#pragma once

#include <functional>
#include <memory>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/base/context.h"
#include "client/gateway/http/exchange.h"
#include "client/gateway/http/url.h"

namespace picket::gateway {

// I190. A web page can make a browser send requests to any address, also under a name that the page's author controls
// (DNS rebinding). kPermissionDenied for a Host that is not this gateway's, and for a request that another site caused.
Status CheckNotFromWebPage(const HttpRequest& request, const Options& options);
// Only the first of these two checks.
Status CheckOwnHost(const HttpRequest& request, const Options& options);

// Passes each request of a connection to `answer`, which responds unless it fails. `on_error`, if set, is called for
// each failure, and for each request that does not parse.
Task<> ServeRequests(std::shared_ptr<ByteStream> stream, Nanos idle_timeout,
                     std::function<Task<Status>(Exchange&)> answer, std::function<void(const Error&)> on_error);

// `console` is offered each request whose Host is the gateway's, and returns whether it has responded.
using ConsoleHandler = Task<bool> (*)(Context& context, Exchange& http, Url url);
Task<> ServeHttp(Context* context, std::shared_ptr<ByteStream> stream, ConsoleHandler console);

}  // namespace picket::gateway
