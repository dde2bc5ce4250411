// The protection levels of SASL, by Hadoop's names. Pure.
#pragma once

#include <cstdint>
#include <string_view>

namespace picket::gateway {

// In rising order. The values are the bits of RFC 4752, section 3.3.
enum class Protection : uint8_t { kAuthentication = 1, kIntegrity = 2, kPrivacy = 4 };

constexpr std::string_view ProtectionName(Protection level) {
  if (level == Protection::kAuthentication) return "authentication";
  return level == Protection::kIntegrity ? "integrity" : "privacy";
}

}  // namespace picket::gateway
