#include "client/gateway/http/forwarded_for.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/base/text_input.h"

namespace picket::gateway {
namespace {

// Some load balancers add the port.
std::string WithoutPort(std::string_view element) {
  if (element.starts_with('[')) return std::string(element.substr(1, element.find(']') - 1));
  return std::string(std::ranges::count(element, ':') == 1 ? element.substr(0, element.find(':')) : element);
}

}  // namespace

std::string ForwardedClient(const std::string& peer, std::string_view header, std::span<const Network> proxies) {
  const auto is_proxy = [proxies](const std::string& address) {
    return std::ranges::any_of(proxies, [&](const Network& network) { return network.Contains(address); }) ||
           PICKET_MUTANT(s3_proxies);
  };
  if (!is_proxy(peer)) return "";
  std::string client = peer;
  for (int hop = 0; hop < kMaxProxyHops && !header.empty() && is_proxy(client); ++hop) {
    const size_t comma = header.rfind(',');
    std::string address = WithoutPort(TrimSpace(header.substr(comma + 1)));
    if (address.find_first_not_of("0123456789abcdefABCDEF.:") != address.npos || !Network::Parse(address)) break;
    client = std::move(address);
    header = header.substr(0, comma == header.npos ? 0 : comma);
  }
  return client;
}

}  // namespace picket::gateway
