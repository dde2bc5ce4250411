// Keeps web pages from using the gateway through a browser. Pure.
#pragma once

#include <string_view>

#include "client/gateway/base/options.h"
#include "client/gateway/http/http_parser.h"

namespace picket::gateway {

// Whether the value of a Host header is an IP address, localhost, or a name in `options`.
bool IsOwnHost(std::string_view header, const Options& options);

// I190. A web page can make a browser send requests to any address, also under a name that the page's author controls
// (DNS rebinding). kPermissionDenied for a Host that is not this gateway's, and for a request that another site caused.
Status CheckNotFromWebPage(const HttpRequest& request, const Options& options);
// Only the first of these two checks.
Status CheckOwnHost(const HttpRequest& request, const Options& options);

}  // namespace picket::gateway
