#include "client/gateway/http/client_origin.h"

#include <string_view>

namespace picket::gateway {
namespace {

// Each proxy appends an element, so the first is about the client. Returns it without spaces and quotes.
std::string FirstElement(std::string_view header) {
  std::string element = Lowered(header.substr(0, header.find(',')));
  std::erase_if(element, [](char c) { return c == ' ' || c == '\t' || c == '"'; });
  return element;
}

std::string ForwardedValue(const HttpRequest& request, const std::string& name) {
  const std::string pairs = ";" + FirstElement(request.Header("forwarded"));
  const std::string key = ";" + name + "=";
  const size_t at = pairs.find(key);
  if (at == std::string::npos) return FirstElement(request.Header("x-forwarded-" + name));
  const std::string rest = pairs.substr(at + key.size());
  return rest.substr(0, rest.find(';'));
}

}  // namespace

ClientOrigin ClientOrigin::Of(const HttpRequest& request, const Options& options) {
  const std::string scheme = ForwardedValue(request, "proto");
  const std::string host = ForwardedValue(request, "host");
  return {.tls = options.secure() || options.behind_tls_proxy || scheme == "https",
          .host = host.empty() ? std::string(request.Header("host")) : host,
          .proxied = options.behind_tls_proxy || !scheme.empty() || !host.empty()};
}

ClientOrigin ClientOrigin::Of(const Exchange& http, const Options& options) {
  ClientOrigin origin = Of(http.request(), options);
  if (http.peer()->role != Role::kPlaintext) origin.tls = true;
  if (ForwardedValue(http.request(), "proto") == "http" && !options.behind_tls_proxy) origin.tls = false;
  return origin;
}

}  // namespace picket::gateway
