#include "client/csi/base/ids.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "common/base/hex.h"
#include "common/security/pki.h"

namespace picket::csi {
namespace {

constexpr std::string_view kNamePrefix = "csi-";
constexpr std::string_view kHashPrefix = "csi.";
constexpr std::string_view kGrantPrefix = "csi/";
constexpr std::string_view kReadOnlySuffix = "/ro";
constexpr size_t kMaxIdBytes = 128;
constexpr size_t kNameHashBytes = 20;
constexpr size_t kDirectoryHashBytes = 8;

bool IsWord(std::string_view text, size_t max_bytes) {
  const auto is_alphanumeric = [](unsigned char c) { return std::isalnum(c) != 0; };
  const auto allowed = [&](char c) { return is_alphanumeric(c) || c == '-' || c == '_' || c == '.'; };
  return !text.empty() && text.size() <= max_bytes && is_alphanumeric(text.front()) &&
         std::ranges::all_of(text, allowed);
}

std::string HashOf(std::string_view text, size_t bytes) { return BytesToHex(pki::Sha256(text).substr(0, bytes)); }

}  // namespace

std::string OwnName(std::string_view name) {
  std::string plain = std::string(kNamePrefix).append(name);
  return IsVolumeId(plain) ? plain : std::string(kHashPrefix) + HashOf(name, kNameHashBytes);
}

bool IsOwnName(std::string_view name) { return name.starts_with(kNamePrefix) || name.starts_with(kHashPrefix); }

bool IsVolumeId(std::string_view id) { return IsWord(id, kMaxIdBytes); }

bool IsNodeName(std::string_view name) { return IsWord(name, kMaxNodeNameBytes); }

std::optional<SnapshotId> SnapshotId::Parse(std::string_view id) {
  const size_t at = id.find('@');
  if (at == std::string_view::npos || at + 1 == id.size() || !IsVolumeId(id.substr(0, at))) return std::nullopt;
  return SnapshotId{std::string(id.substr(0, at)), std::string(id.substr(at + 1))};
}

std::optional<NodeId> NodeId::Parse(std::string_view id) {
  const size_t at = id.find('/');
  if (at == std::string_view::npos || at + 1 == id.size() || !IsNodeName(id.substr(0, at))) return std::nullopt;
  return NodeId{std::string(id.substr(0, at)), std::string(id.substr(at + 1))};
}

std::string GrantId(std::string_view node, uint64_t random, bool read_only) {
  return fmt::format("{}{}/{:016x}{}", kGrantPrefix, node, random, read_only ? kReadOnlySuffix : "");
}

bool IsReadOnlyGrant(std::string_view grant) { return grant.ends_with(kReadOnlySuffix); }

std::string NodeOfGrant(std::string_view grant) {
  if (!grant.starts_with(kGrantPrefix)) return "";
  const auto parts = NodeId::Parse(grant.substr(kGrantPrefix.size()));
  return parts ? parts->name : "";
}

std::string DirectoryOfGrant(std::string_view grant) { return HashOf(grant, kDirectoryHashBytes); }

}  // namespace picket::csi
