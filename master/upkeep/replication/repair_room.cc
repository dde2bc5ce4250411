#include "master/upkeep/replication/repair_room.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "common/base/mutation.h"

namespace picket {

uint64_t HeadroomOf(const RepairServer& server) {
  constexpr uint64_t kMaxHeadroomBytes = uint64_t{256} << 20;
  constexpr uint64_t kShare = 16;
  if (PICKET_MUTANT(repair_headroom)) return 0;
  return std::min((server.replica_bytes + server.free_bytes) / kShare, kMaxHeadroomBytes);
}

uint64_t RoomForCopy(const RepairServer& server, RepairPriority priority) {
  const uint64_t kept = priority < RepairPriority::kBelowGoal ? server.headroom_bytes / 2 : server.headroom_bytes;
  return server.free_bytes - std::min(server.free_bytes, kept);
}

bool AwaitsSpaceReport(const RepairServer& server, uint64_t bytes) {
  return server.incoming_bytes > 0 && server.incoming_bytes + bytes + server.headroom_bytes > server.free_bytes;
}

double FillOf(const RepairServer& server) {
  const uint64_t going = PICKET_MUTANT(excess_evenly) ? 0 : std::min(server.outgoing_bytes, server.replica_bytes);
  const uint64_t space = std::max<uint64_t>(server.replica_bytes + server.free_bytes, 1);
  return static_cast<double>(server.replica_bytes - going) / static_cast<double>(space);
}

RoomNeed RoomForRepair(const RepairServers& servers, size_t min_write_replicas, uint64_t bytes) {
  uint64_t headroom = 0;
  for (const auto& [id, server] : servers) headroom = std::max(headroom, server.headroom_bytes);
  return {min_write_replicas, bytes + headroom};
}

bool LacksRoom(const RepairCase& chunk, RepairPriority priority) {
  return std::ranges::any_of(chunk.servers, [&](const auto& server) {
    return server.second.is_there() && server.second.in_service() &&
           RoomForCopy(server.second, priority) < chunk.record.length() &&
           std::ranges::count(chunk.replicas, server.first, &JudgedReplica::server) == 0;
  });
}

std::string DescribeNoRoom(const RepairServers& servers, uint64_t bytes, RepairPriority priority) {
  std::vector<PlacementCandidate> unfit;
  for (const auto& [id, server] : servers) {
    const uint64_t room = RoomForCopy(server, priority);
    if (room >= bytes) continue;
    PlacementCandidate& candidate = unfit.emplace_back(AsCandidate(id, server));
    if (server.free_bytes < bytes) continue;
    candidate.free_bytes = room;
    candidate.no_room = fmt::format("{} bytes free, of which repair leaves {} for writes and erasure coding",
                                    server.free_bytes, server.free_bytes - room);
  }
  return DescribeUnfit(bytes, unfit);
}

}  // namespace picket
