// How the IDs of CSI name things in Picket. Pure. Kubernetes stores these IDs, so their forms must stay.
//
//   volume     its name in Picket
//   snapshot   VOLUME@NAME
//   node       NODE/HOST, where HOST is the fingerprint of the node's key, or its name on a cluster without security
//   grant      csi/NODE/RANDOM, so a late revocation cannot end the next grant, and a node's new key finds the old one
//              A grant for reading only ends with /ro.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace picket::csi {

// The key of the grant's ID in the publish context.
inline constexpr const char* kGrantKey = "grant";
// With a fingerprint, a node's ID then has the 256 bytes that CSI allows.
inline constexpr size_t kMaxNodeNameBytes = 187;

// The name in Picket of a volume or snapshot that the driver is asked to create under any `name`.
std::string OwnName(std::string_view name);
bool IsOwnName(std::string_view name);
// Whether it can be a volume's ID, and thus a part of a path. The master has the exact rule.
bool IsVolumeId(std::string_view id);
bool IsNodeName(std::string_view name);

struct SnapshotId {
  static std::optional<SnapshotId> Parse(std::string_view id);
  std::string ToString() const { return volume + "@" + name; }

  std::string volume;
  std::string name;
};

struct NodeId {
  static std::optional<NodeId> Parse(std::string_view id);
  std::string ToString() const { return name + "/" + host; }

  std::string name;
  std::string host;
};

std::string GrantId(std::string_view node, uint64_t random, bool read_only);
bool IsReadOnlyGrant(std::string_view grant);
// Empty if the driver has not made that grant.
std::string NodeOfGrant(std::string_view grant);
// The name of a grant's mount point within the staging directory.
std::string DirectoryOfGrant(std::string_view grant);

}  // namespace picket::csi
