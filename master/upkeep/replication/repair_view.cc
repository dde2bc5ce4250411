#include "master/upkeep/replication/repair_view.h"

#include <algorithm>
#include <unordered_set>

#include "master/upkeep/replication/repair_room.h"
#include "master/writing/files/trash.h"

namespace picket {

RepairServers RepairView::Servers() const {
  RepairServers out;
  for (const auto& [id, server] : servers_.all()) {
    RepairServer& s = out[id] = {view_.AvailabilityOf(id), server.rack, server.endpoint.host};
    s.total_bytes = server.space.total_bytes();
    s.free_bytes = servers_.RoomOf(server);
    s.replica_bytes = server.space.replica_bytes();
    s.recent_creations = server.recent_creations;
    s.headroom_bytes = HeadroomOf(s);
    s.incoming_bytes = server.incoming_bytes();
    s.outgoing_bytes = server.bytes_to_delete;
  }
  for (const auto& [id, duty] : servers_.duties()) {
    if (out.contains(id)) continue;
    out[id] = {view_.AvailabilityOf(id)};
    out[id].unseen = true;
  }
  const auto distinct = [&out](std::string RepairServer::* name) {
    std::unordered_set<std::string_view> names;
    for (const auto& [id, server] : out) names.insert(server.*name);
    return names.size();
  };
  out.racks = distinct(&RepairServer::rack);
  out.hosts = distinct(&RepairServer::host);
  return out;
}

size_t RepairView::PlansPerStep() const {
  constexpr size_t kServersPerStep = 4 * ServerTable::kMaxServers;  // about 10 ms
  return kServersPerStep / std::clamp<size_t>(servers_.all().size(), 1, ServerTable::kMaxServers);
}

std::string RepairView::PathOf(const record::Chunk& record) const {
  auto path = names_.PathOf(InodeId(record.inode()));
  return path && *path ? (*path)->ToString() : std::string();
}

bool RepairView::IsInTrash(ChunkId chunk, const record::Chunk& record) const {
  auto path = names_.PathOf(InodeId(record.inode()));
  // Copies that share the chunk may be anywhere. A coded chunk is shared even if it has one file.
  return path && *path && Trash::Contains(**path) &&
         chunks_.References(chunk).value_or(2) == (record.has_coding() ? 1U : 0U);
}

}  // namespace picket
