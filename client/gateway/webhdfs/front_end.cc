#include "client/gateway/webhdfs/front_end.h"

#include <string>
#include <utility>

#include "client/gateway/webhdfs/json.h"
#include "client/gateway/webhdfs/web_call.h"
#include "client/gateway/webhdfs/web_caller.h"

namespace picket::gateway {

Task<bool> ServeWebHdfs(RoutedRequest request) {
  const std::string& path = request.url.path();
  if (path != kWebHdfsPrefix && path[kWebHdfsPrefix.size()] != '/') co_return false;
  auto caller = co_await AuthenticateWebRequest(request.context, request.http, request.url);
  if (!caller) co_return true;
  request.limits.Lift(request.http);
  co_await RunWebCall(request.context, request.http, request.url, std::move(*caller));
  co_return true;
}

void RenderWebHdfsError(Exchange& http, const Error& error, std::optional<unsigned> status) {
  if (!status) return RespondWithError(http, error);
  RespondWithJson(http, *status, ExceptionJson({"java.lang.IllegalArgumentException", error.message}));
}

}  // namespace picket::gateway
