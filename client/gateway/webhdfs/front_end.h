// WebHDFS as a front end of an HTTP port. Each request is authenticated by itself. Runs on one executor.
#pragma once

#include <optional>
#include <string_view>

#include "client/gateway/http/http_port.h"

namespace picket::gateway {

inline constexpr std::string_view kWebHdfsPrefix = "/webhdfs/v1";

// The route for kWebHdfsPrefix.
Task<bool> ServeWebHdfs(RoutedRequest request);
// The user in the URL, or on a secure cluster the one in the client's certificate, which must have been checked.
Task<Result<CallContext>> NamedWebCaller(Context& context, const Exchange& http, const Url& url);
// An ErrorRenderer that responds with a Java exception.
void RenderWebHdfsError(Exchange& http, const Error& error, std::optional<unsigned> status);

}  // namespace picket::gateway
