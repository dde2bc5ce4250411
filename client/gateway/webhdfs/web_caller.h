// Decides as whom an HTTP request runs. Each request is authenticated by itself. Runs on one executor.
#pragma once

#include <optional>

#include "client/gateway/base/context.h"
#include "client/gateway/http/exchange.h"
#include "client/gateway/http/url.h"

namespace picket::gateway {

// The caller of a WebHDFS request. If there is none, it has responded with a refusal or a challenge.
Task<std::optional<CallContext>> AuthenticateWebRequest(Context& context, Exchange& http, const Url& url);

// The user in the URL, or on a secure cluster the one in the client's certificate, which must have been checked.
Task<Result<CallContext>> NamedWebCaller(Context& context, const Exchange& http, const Url& url);

}  // namespace picket::gateway
