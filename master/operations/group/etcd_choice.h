// Which etcd cluster a group uses when its endpoints do not all belong to the same one (I239).
//
// The cluster ID alone cannot decide. etcd derives it from the initial configuration and keeps it with
// --force-new-cluster, so a member that runs on its own may have the right ID, and a restore of all members may change
// it. Nothing is stored, therefore: the endpoints are compared with each other.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>

namespace picket {

// An etcd cluster, as one of its members describes it.
struct EtcdCluster {
  uint64_t id = 0;
  bool has_journal = false;
  bool too_small = false;  // it has too few members to include most of the endpoints
  bool operator==(const EtcdCluster&) const = default;
};

struct EtcdEndpointState {
  std::optional<EtcdCluster> cluster;  // of its last response
  bool down = false;                   // a probe has failed since then
};

enum class EtcdVerdict : uint8_t {
  kUndecided,  // an endpoint that matters has neither responded nor failed yet
  kUse,
  kUseUnconfirmed,  // the group's real etcd may be among the endpoints that are down
  kIgnore,
};

EtcdVerdict JudgeEtcdEndpoint(std::span<const EtcdEndpointState> all, size_t index);
// Completes "the etcd member at ADDRESS ...". REQUIRES: the verdict is kIgnore.
std::string WhyEtcdEndpointIsIgnored(std::span<const EtcdEndpointState> all, size_t index);

}  // namespace picket
