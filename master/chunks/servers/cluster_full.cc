#include "master/chunks/servers/cluster_full.h"

#include <fmt/format.h>

#include "common/obs/units.h"

namespace picket {

std::optional<Error> ClusterFull(const ServerTable& servers, size_t needed, uint64_t chunk_bytes) {
  size_t live = 0;
  size_t down = 0;
  size_t full = 0;
  size_t fit = 0;
  for (const auto& [id, server] : servers.all()) {
    if (server.forgotten || servers.DutyOf(id) != Duty::kInService) continue;
    if (servers.LivenessOf(server) != Liveness::kLive) {
      ++down;
      continue;
    }
    ++live;
    if (server.free_for_replicas() >= chunk_bytes) {
      ++fit;
    } else if (server.no_room.empty() && !server.unencrypted && server.space.total_bytes() > 0) {
      ++full;
    }
  }
  if (live < needed || live - full >= needed) return std::nullopt;
  std::string message = fmt::format(
      "the cluster is full: {} of {} live chunkservers can store another chunk of {}, and a write needs {} "
      "(min_write_replicas)",
      fit, live, FormatSize(chunk_bytes), needed);
  if (down > 0) message += fmt::format("; {} more {} down", down, down == 1 ? "is" : "are");
  return Error(Code::kNotEnoughReplicas, std::move(message))
      .WithDetail(ErrorDetail::kClusterFull)
      .WithNextStep(
          "delete files and run 'picket trash empty', add disks or chunkservers, or lower their `reserve`, "
          "which does not count as free (see 'picket disk ls SERVER')");
}

}  // namespace picket
