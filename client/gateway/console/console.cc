#include "client/gateway/console/console.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/console/assets.h"
#include "client/gateway/console/queries.h"
#include "client/gateway/hadoop/rules.h"
#include "client/gateway/http/cross_site.h"
#include "client/gateway/http/json.h"
#include "client/gateway/webhdfs/front_end.h"

namespace picket::gateway {
namespace {

// Trusted Types make the browser refuse every way of turning a string into markup or code.
constexpr std::string_view kConsolePolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

std::string_view AssetTypeOf(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "text/javascript; charset=utf-8";
}

unsigned HttpStatusOf(Code code) {
  switch (code) {
    case Code::kNotFound:
      return 404;
    case Code::kPermissionDenied:
      return 403;
    case Code::kUnsupported:
      return 501;
    case Code::kInvalidArgument:
    case Code::kNotDirectory:
    case Code::kIsDirectory:
      return 400;
    default:
      return 503;
  }
}

Task<Status> ServeGatewayConsoleApi(Context& context, Exchange& http, Url url) {
  PICKET_CO_TRY(CheckNotFromWebPage(http.request(), context.options));
  if (Status admitted = context.admission.CheckCertificate(*http.peer(), Role::kUser); !admitted) {
    admitted.error().next_step = "run 'picket console' on your own machine, or give the browser your certificate";
    co_return admitted;
  }
  PICKET_CO_ASSIGN(caller, co_await NamedWebCaller(context, http, url));
  const auto download_url = [user = caller.user](const std::string& path) {
    return fmt::format("{}{}?op=OPEN&datanode=true&user.name={}", kWebHdfsPrefix, PercentEncoded(path),
                       PercentEncoded(user));
  };
  FileSystem fs = context.client.As(caller);
  co_return co_await ServeConsoleApi({&fs, !context.options.secure(), download_url}, http, std::move(url));
}

}  // namespace

bool ServeConsoleAsset(Exchange& http, const Url& url) {
  if (http.request().method != "GET" && !http.head_only()) return false;
  const auto assets = ConsoleAssets();
  const auto asset = std::ranges::find_if(assets, [&url](const ConsoleAsset& one) {
    return url.path() == (one.name == "index.html" ? "/" : fmt::format("/console/{}", one.name));
  });
  if (asset == assets.end()) return false;
  http.SetSecurityPolicy(kConsolePolicy);
  http.AddHeader("Cross-Origin-Opener-Policy", "same-origin");
  http.Respond(200, AssetTypeOf(asset->name), std::string(asset->content));
  return true;
}

Task<Status> ServeConsoleApi(ConsoleViewer viewer, Exchange& http, Url url) {
  if (http.request().method != "GET" && !http.head_only())
    co_return Fail(Code::kInvalidArgument, "the console only answers GET and HEAD");
  std::string name = url.path().substr(kConsoleApiPrefix.size());
  Result<std::string> json;
  if (name == "viewer") {
    json = JsonText({{"user", viewer.fs->call().user}, {"named_in_url", viewer.named_in_url}});
  } else if (name == "download") {
    PICKET_CO_TRY(CheckPath(url.Text("path")));
    json = JsonText({{"url", viewer.download_url(url.Text("path"))}});
  } else {
    json = co_await RunConsoleQuery(viewer.fs, std::move(name), std::move(url));
  }
  if (!json) co_return Fail(json.error());
  http.Respond(200, kJsonType, *json);
  co_return Status();
}

void RespondWithConsoleError(Exchange& http, const Error& error, std::optional<unsigned> status) {
  if (http.begun()) return;
  RespondWithJson(http, status.value_or(HttpStatusOf(error.code)),
                  {{"code", CodeName(error.code)}, {"message", error.message}, {"next_step", error.next_step}});
}

Task<bool> ServeGatewayConsole(RoutedRequest request) {
  Exchange& http = request.http;
  if (!request.url.path().starts_with(kConsoleApiPrefix)) co_return ServeConsoleAsset(http, request.url);
  const Status served = co_await ServeGatewayConsoleApi(request.context, http, request.url);
  if (served) co_return true;
  request.context.refusals.Add("console", {.operation = "query", .host = http.client_ip()}, served.error());
  RespondWithConsoleError(http, served.error(), std::nullopt);
  co_return true;
}

}  // namespace picket::gateway
