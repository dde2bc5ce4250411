// A range of IP addresses in CIDR notation. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace picket {

struct Network {
  std::array<uint8_t, 16> prefix{};  // IPv4 is mapped into IPv6
  uint32_t bits = 0;

  // "10.1.0.0/16", "fd00::/8", or one address. kInvalidArgument, also if a bit beyond the prefix is set.
  static Result<Network> Parse(std::string_view text);
  // False for a text that is not an IP address.
  bool Contains(const std::string& address) const;
};

}  // namespace picket
