// The web console (docs/operations/status.md): static pages, and queries that their scripts make as the viewer.
// The gateway and `picket console` share it, and differ in who the viewer is. Runs on one executor.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "client/gateway/base/context.h"
#include "client/gateway/http/exchange.h"
#include "client/gateway/http/http_port.h"
#include "client/gateway/http/url.h"

namespace picket::gateway {

inline constexpr std::string_view kConsoleApiPrefix = "/console/api/";

struct ConsoleViewer {
  FileSystem* fs = nullptr;
  bool named_in_url = false;  // by `user.name`, so the page may offer to be somebody else
  std::function<std::string(const std::string& path)> download_url;
};

// Responds and returns true if the request is for a page, script or style. These contain nothing about the cluster, so
// a link from another site may lead to them.
bool ServeConsoleAsset(Exchange& http, const Url& url);
// Responds to a request below kConsoleApiPrefix, unless it fails. REQUIRES: the viewer is authenticated.
Task<Status> ServeConsoleApi(ConsoleViewer viewer, Exchange& http, Url url);
// An ErrorRenderer that responds with a JSON object that has `code`, `message` and `next_step`.
void RespondWithConsoleError(Exchange& http, const Error& error, std::optional<unsigned> status);

// The console's route on the gateway's HTTP port, where the user is the same as for WebHDFS. It may be `cross_site`.
Task<bool> ServeGatewayConsole(RoutedRequest request);

}  // namespace picket::gateway
