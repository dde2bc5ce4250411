#include "common/env/peer.h"

#include <fmt/format.h>

#include <charconv>

namespace picket {
namespace {

constexpr std::string_view kIdentityScheme = "picket://";

bool IsUnreserved(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
         std::string_view("-._~").contains(c);
}

}  // namespace

std::string_view RoleName(Role role) {
  switch (role) {
    case Role::kPlaintext:
      return "plaintext";
    case Role::kUser:
      return "user";
    case Role::kHost:
      return "host";
    case Role::kMonitor:
      return "monitor";
    case Role::kChunkserver:
      return "chunkserver";
    case Role::kMaster:
      return "master";
    case Role::kUnverified:
      break;
  }
  return "unverified";
}

std::string PeerIdentity::Uri() const {
  std::string uri = fmt::format("{}{}/{}/", kIdentityScheme, cluster, RoleName(role));
  for (const char c : name)
    uri += IsUnreserved(c) ? std::string(1, c) : fmt::format("%{:02X}", static_cast<uint8_t>(c));
  return uri;
}

std::string PeerIdentity::FingerprintUri() const {
  return fmt::format("{}{}/{}", kIdentityScheme, cluster, fingerprint);
}

void PeerIdentity::SetFingerprint(const std::vector<std::string>& uris, std::string_view key_id) {
  if (role != Role::kHost) return;
  fingerprint = fmt::format("{}{}", kFingerprintPrefix, key_id);
  const std::string own = fmt::format("{}{}/", kIdentityScheme, cluster);
  for (const std::string& uri : uris) {
    if (uri.starts_with(own) && IsFingerprint(uri.substr(own.size()))) fingerprint = uri.substr(own.size());
  }
}

bool IsFingerprint(std::string_view text) {
  constexpr size_t kDigits = 64;
  return text.starts_with(kFingerprintPrefix) && text.size() == kFingerprintPrefix.size() + kDigits &&
         text.find_first_not_of("0123456789abcdef", kFingerprintPrefix.size()) == std::string_view::npos;
}

std::optional<PeerIdentity> ParseIdentityUri(std::string_view uri) {
  const size_t role_at = uri.find('/', kIdentityScheme.size()) + 1;
  const size_t name_at = uri.find('/', role_at) + 1;
  if (!uri.starts_with(kIdentityScheme) || role_at == 0 || name_at == 0) return std::nullopt;
  PeerIdentity identity;
  identity.cluster = uri.substr(kIdentityScheme.size(), role_at - kIdentityScheme.size() - 1);
  for (const Role role : {Role::kUser, Role::kHost, Role::kMonitor, Role::kChunkserver, Role::kMaster}) {
    if (RoleName(role) == uri.substr(role_at, name_at - role_at - 1)) identity.role = role;
  }
  for (size_t i = name_at; i < uri.size(); ++i) {
    auto byte = static_cast<uint8_t>(uri[i]);
    if (byte == '%' && i + 2 < uri.size()) {
      std::from_chars(&uri[i + 1], &uri[i + 1] + 2, byte, 16);
      i += 2;
    }
    identity.name += static_cast<char>(byte);
  }
  // Each identity has one spelling.
  if (identity.role == Role::kPlaintext || identity.name.empty() || identity.Uri() != uri) return std::nullopt;
  return identity;
}

}  // namespace picket
