#include "common/security/network.h"

#include <fmt/format.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <optional>

#include "common/base/number.h"
#include "common/base/printable.h"

namespace picket {
namespace {

using IpBytes = std::array<uint8_t, 16>;

constexpr uint32_t kIpv6Bits = 128;
constexpr uint32_t kIpv4Bits = 32;

std::optional<IpBytes> ParseIp(const std::string& text) {
  if (text.find_first_not_of("0123456789abcdefABCDEF.:") != std::string::npos) return std::nullopt;
  ASN1_OCTET_STRING* const parsed = a2i_IPADDRESS(text.c_str());
  if (parsed == nullptr) return std::nullopt;
  IpBytes bytes{};
  bytes[10] = bytes[11] = 0xff;
  std::copy_n(ASN1_STRING_get0_data(parsed), ASN1_STRING_length(parsed), bytes.end() - ASN1_STRING_length(parsed));
  ASN1_OCTET_STRING_free(parsed);
  return bytes;
}

IpBytes FirstBits(IpBytes bytes, uint32_t bits) {
  for (uint32_t bit = bits; bit < kIpv6Bits; ++bit) bytes[bit / 8] &= static_cast<uint8_t>(~(0x80u >> bit % 8));
  return bytes;
}

}  // namespace

Result<Network> Network::Parse(std::string_view text) {
  const size_t slash = text.find('/');
  const std::string address(text.substr(0, slash));
  const auto bytes = ParseIp(address);
  const uint32_t most = address.contains(':') ? kIpv6Bits : kIpv4Bits;
  uint32_t bits = most;
  bool valid = true;
  if (slash != std::string_view::npos && most == kIpv4Bits && text.substr(slash).contains('.')) {
    const auto netmask = ParseIp(std::string(text.substr(slash + 1)));
    const IpBytes ones = ParseIp("255.255.255.255").value();
    // 0.0.0.0 is refused: as a wildcard mask it would mean one host, not all.
    while (bits > 0 && FirstBits(ones, kIpv6Bits - most + bits) != netmask) --bits;
    valid = bits > 0;
  } else if (slash != std::string_view::npos) {
    bits = ParseNumber<uint32_t>(text.substr(slash + 1)).value_or(UINT32_MAX);
    valid = bits <= most;
  }
  const auto invalid = [text](const char* why) {
    return Fail(Code::kInvalidArgument, fmt::format("'{}' {}", Printable(Abbreviated(text)), why));
  };
  if (!bytes || !valid) return invalid("is not a network; write it as 10.1.0.0/16 or fd00::/8");
  bits += kIpv6Bits - most;
  if (FirstBits(*bytes, bits) != *bytes)
    return invalid("has bits beyond its prefix; write the network's first address");
  return Network{*bytes, bits};
}

bool Network::Contains(const std::string& address) const {
  const auto bytes = ParseIp(address.substr(0, address.find('%')));
  return bytes && FirstBits(*bytes, bits) == prefix;
}

}  // namespace picket
