// This server's replicas as the source of a copy or the input of a coding, for other servers and for itself. The
// replica must have exactly the version that is asked for. Damage that is found marks it corrupt, and is reported.
// Runs on the chunkserver's executor.
#pragma once

#include <string>
#include <vector>

#include "chunkserver/coding/blocks.h"
#include "chunkserver/store/change_log.h"
#include "chunkserver/store/replica_store.h"

namespace picket::cs {

class ReplicaSource {
 public:
  ReplicaSource(Env& env, ReplicaStore& store, ChangeLog& changes) : env_(env), store_(store), changes_(changes) {}

  // Takes the user's turn and the chunk's lock, and opens the replica.
  Task<Result<LockedReplica>> Open(ChunkId chunk, Version version, DiskUser user = {});
  // Reads and verifies up to `size` bytes from `offset`, a block boundary within the replica. REQUIRES: Open.
  Task<Result<Blocks>> Read(ReplicaPtr replica, uint64_t offset, uint64_t size);
  // Marks the replica, and returns the error for its reader. REQUIRES: Open.
  Task<Error> FoundCorrupt(ReplicaPtr replica, std::string why);
  // kConflict unless the replica is sealed.
  Task<Result<std::vector<uint32_t>>> CrcTable(ChunkId chunk, Version version);
  // For a salvage, also of a replica that is marked corrupt: its CRC table if `size` is 0, or else exactly `size` bytes
  // from `offset`, a block boundary. Takes the chunk's lock, and marks nothing.
  Task<Result<Unverified>> ReadUnverified(ChunkId chunk, Version version, uint64_t offset, uint64_t size);

 private:
  Env& env_;
  ReplicaStore& store_;
  ChangeLog& changes_;
};

}  // namespace picket::cs
