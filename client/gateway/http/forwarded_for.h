// The address of a client behind reverse proxies. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "common/security/network.h"

namespace picket::gateway {

inline constexpr int kMaxProxyHops = 16;

// Empty unless `peer` is in `proxies` (I850). Each proxy appends its own peer to `header`, the X-Forwarded-For, so this
// is the last address there that is no proxy's. If the list ends or is malformed before one, it is the last proxy read.
std::string ForwardedClient(const std::string& peer, std::string_view header, std::span<const Network> proxies);

}  // namespace picket::gateway
