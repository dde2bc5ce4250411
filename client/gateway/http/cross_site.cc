#include "client/gateway/http/cross_site.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/client_origin.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

bool ConsistsOf(std::string_view text, std::string_view characters) {
  return text.find_first_not_of(characters) == text.npos;
}

}  // namespace

bool IsOwnHost(std::string_view header, const Options& options) {
  std::string host = Lowered(header);
  if (const size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
    if (!ConsistsOf(std::string_view(host).substr(colon + 1), "0123456789")) return false;
    host.resize(colon);
  }
  // An address cannot be rebound.
  if (host.starts_with('[') && host.ends_with(']'))
    return ConsistsOf(host.substr(1, host.size() - 2), "0123456789abcdef:.");
  if (std::ranges::count(host, '.') == 3 && ConsistsOf(host, "0123456789.")) return true;
  const auto same = [&](const std::string& name) { return Lowered(name) == host; };
  if (!options.s3_domain.empty() && ("." + host).ends_with("." + options.s3_domain))
    return ConsistsOf(host, "abcdefghijklmnopqrstuvwxyz0123456789.-_");
  return host == "localhost" || same(options.host) || same(options.http.host) ||
         std::ranges::any_of(options.allowed_hosts, same);
}

Status CheckOwnHost(const HttpRequest& request, const Options& options) {
  const ClientOrigin origin = ClientOrigin::Of(request, options);
  for (const std::string_view host : {request.Header("host"), std::string_view(origin.host)}) {
    if (host.empty() || IsOwnHost(host, options) || PICKET_MUTANT(gateway_host)) continue;
    return Fail(Error(Code::kPermissionDenied,
                      fmt::format("the Host '{}' is not a name of this gateway", Printable(Abbreviated(host))))
                    .WithNextStep("use its address, or add the name to its allowed_hosts"));
  }
  return {};
}

Status CheckNotFromWebPage(const HttpRequest& request, const Options& options) {
  PICKET_TRY(CheckOwnHost(request, options));
  // Browsers send no Origin with an image or a link, but they do say which site caused the request.
  const std::string_view site = request.Header("sec-fetch-site");
  const bool own_origin = !request.headers.contains("origin") ||
                          Lowered(request.Header("origin")) == Lowered(ClientOrigin::Of(request, options).ToString());
  if ((own_origin && (site.empty() || site == "none" || site == "same-origin")) || PICKET_MUTANT(gateway_origin))
    return {};
  return Fail(Error(Code::kPermissionDenied, "the gateway does not serve requests that another web site has caused")
                  .WithNextStep("type the URL into the address bar, or use curl"));
}

}  // namespace picket::gateway
