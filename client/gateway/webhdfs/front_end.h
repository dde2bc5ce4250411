// WebHDFS as a front end of an HTTP port. Runs on one executor.
#pragma once

#include <optional>
#include <string_view>

#include "client/gateway/http/http_port.h"

namespace picket::gateway {

inline constexpr std::string_view kWebHdfsPrefix = "/webhdfs/v1";

// The route for kWebHdfsPrefix.
Task<bool> ServeWebHdfs(RoutedRequest request);
// An ErrorRenderer that responds with a Java exception.
void RenderWebHdfsError(Exchange& http, const Error& error, std::optional<unsigned> status);

}  // namespace picket::gateway
