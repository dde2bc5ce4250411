#include "client/core/read/coded_chunk.h"

#include <algorithm>

namespace picket {

bool StoresPiece(const ChunkPlace& chunk, const ReplicaPlace& replica, uint64_t offset) {
  if (!replica.fragment || !chunk.code) return true;
  return FragmentLayout(*chunk.code, chunk.length).FragmentAt(offset) == replica.fragment_index;
}

void KeepOneEntryPerServer(ChunkPlace* chunk, uint64_t offset) {
  std::vector<ReplicaPlace> kept;
  kept.reserve(chunk->replicas.size());
  for (ReplicaPlace& replica : chunk->replicas) {
    const auto other = std::ranges::find(kept, replica.server, &ReplicaPlace::server);
    if (other == kept.end()) {
      kept.push_back(std::move(replica));
    } else if (replica.fragment && (!other->fragment || StoresPiece(*chunk, replica, offset))) {
      *other = std::move(replica);  // a whole replica is about to be deleted
    }
  }
  chunk->replicas = std::move(kept);
}

}  // namespace picket
