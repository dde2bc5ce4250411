#include "master/chunks/servers/cluster_space.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/identity/shared_space.h"

namespace picket {
namespace {

// Servers report the lengths of their replicas, but holes take no space.
uint64_t WithoutHoles(uint64_t replica_bytes, uint64_t total, uint64_t free) {
  return total > free ? std::min(replica_bytes, total - free) : replica_bytes;
}

}  // namespace

proto::ClusterSpace MeasureClusterSpace(const ServerTable& servers,
                                        const std::function<bool(const Server&)>& left_out) {
  SharedSpace shared;
  uint64_t replica_bytes = 0;
  for (const auto& [id, server] : servers.all()) {
    const bool in_service = servers.DutyOf(id) == Duty::kInService || PICKET_MUTANT(space_in_service);
    if (server.forgotten || !in_service || servers.LivenessOf(server) != Liveness::kLive) continue;
    if (left_out && left_out(server)) continue;
    const proto::Space& space = server.space;
    if (space.directories().empty()) {
      shared.Add(space.total_bytes(), server.free_for_replicas());
    } else {
      shared.Add(space.directories(), space.total_bytes(), server.free_for_replicas());
    }
    replica_bytes += WithoutHoles(space.replica_bytes(), space.total_bytes(), space.free_bytes());
  }
  proto::ClusterSpace sum;
  sum.set_total_bytes(shared.total_bytes());
  sum.set_free_bytes(shared.free_bytes());
  sum.set_replica_bytes(WithoutHoles(replica_bytes, sum.total_bytes(), sum.free_bytes()));
  return sum;
}

}  // namespace picket
