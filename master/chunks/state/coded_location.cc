#include "master/chunks/state/coded_location.h"

#include <algorithm>
#include <bit>
#include <vector>

#include "master/chunks/state/coded_chunk.h"

namespace picket {
namespace {

uint32_t ReadableIndexes(const proto::ChunkLocation& location) {
  uint32_t indexes = 0;
  for (const proto::ReplicaLocation& replica : location.replicas()) {
    if (replica.readable() && replica.fragment() != 0) indexes |= 1U << replica.fragment_index();
  }
  return static_cast<uint32_t>(std::popcount(indexes));
}

void ListEachServerOnce(proto::ChunkLocation* location) {
  auto& replicas = *location->mutable_replicas();
  std::vector<uint64_t> listed;
  for (int i = 0; i < replicas.size();) {
    const uint64_t server = replicas.Get(i).hop().server();
    if (std::ranges::count(listed, server) > 0) {
      replicas.DeleteSubrange(i, 1);
    } else {
      listed.push_back(server);
      ++i;
    }
  }
}

}  // namespace

void ShowAsFragment(const record::Chunk& record, ChunkId fragment, uint32_t index, proto::ReplicaLocation* location) {
  location->set_fragment(fragment.value);
  location->set_fragment_index(index);
  location->set_version(record.current());
  location->set_generation(record.generation());
  location->set_length(record.length());
}

bool HasEnoughToRead(const proto::ChunkLocation& location) {
  const bool whole = std::ranges::any_of(location.replicas(), [](const proto::ReplicaLocation& replica) {
    return replica.readable() && replica.fragment() == 0;
  });
  return whole || (location.has_coding() && ReadableIndexes(location) >= location.coding().code().data());
}

void ArrangeCodedLocation(const record::Chunk& record, bool all_replicas, proto::ChunkLocation* location) {
  const bool complete = ReadableIndexes(*location) == CodeOf(record).fragments();
  uint32_t to_count = complete ? record.replication() : std::max(record.replication(), 2U) - 1;
  if (!HasEnoughToRead(*location)) to_count = 0;
  auto& replicas = *location->mutable_replicas();
  auto front = replicas.pointer_begin();
  for (auto at = front; at != replicas.pointer_end(); ++at) {
    if ((*at)->readable() && ((*at)->fragment() != 0) == complete) std::rotate(front++, at, at + 1);
  }
  if (!all_replicas) ListEachServerOnce(location);
  for (proto::ReplicaLocation& replica : replicas) {
    if (!replica.readable()) continue;
    // A released fsck takes an entry that is worth "counted", and is not marked so, for one on a dead server.
    replica.set_worth(replica.fragment() != 0 ? "fragment" : "whole replica");
    replica.set_counted(to_count > 0);
    if (to_count > 0) --to_count;
  }
}

}  // namespace picket
