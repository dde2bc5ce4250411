// A chunk as clients see it: record, replicas with what they are worth, primary. Pure reading of the tables.
// Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/location_map.h"
#include "master/chunks/state/redundancy.h"
#include "master/metadata/store/meta_store.h"
#include "proto/client_master.pb.h"

namespace picket {

class ChunkView {
 public:
  ChunkView(Env& env, MetaStore& store, ServerTable& servers, LocationMap& locations, LeaseTable& leases, Nanos grace)
      : env_(env), store_(store), servers_(servers), locations_(locations), leases_(leases), grace_(grace) {}

  // The replicas that readers may be sent to: the primary first, then live servers, then suspect ones, each by
  // id, and those that are not in service after the others. With `all_replicas` also those that nobody may read and
  // those of dead servers, last. Of a coded chunk, the fragments' servers are listed as replicas (coded_location.h).
  proto::ChunkLocation Describe(const ChunkRow& chunk, bool all_replicas) const;
  // Of an unsealed chunk: the server of a member lives, which may say what the chunk holds.
  bool HasLiveMember(const ChunkRow& chunk) const;
  Redundancy RedundancyOf(ChunkId chunk, const record::Chunk& record) const;
  // What servers have reported, and members that have not reported yet, as they were granted. `record` may be null.
  // Of a coded chunk: its whole replicas, and then those of its fragments.
  std::vector<JudgedReplica> Replicas(ChunkId chunk, const record::Chunk* record) const;
  // It is open, no replica can be read or recovered, and a running member has one that is marked corrupt.
  bool HasOnlyDamagedMembers(const ChunkRow& chunk) const;
  // What a salvage may read: the readable and the damaged copies on servers that are not dead. REQUIRES: it is sealed.
  proto::ChunkCopies CopiesOf(ChunkId chunk, const record::Chunk& record) const;
  // The chunk that a fragment belongs to, or any other chunk itself. Nothing if it has no record.
  Result<std::optional<ChunkRow>> OwnerOf(ChunkId chunk) const;
  ServerAvailability AvailabilityOf(ServerId id) const;
  Worth Judge(ChunkId chunk, const record::Chunk* record, const Replica& replica) const;

 private:
  JudgedReplica Judged(ChunkId chunk, const record::Chunk* record, const Replica& replica) const;

  Env& env_;
  MetaStore& store_;
  ServerTable& servers_;
  LocationMap& locations_;
  LeaseTable& leases_;
  const Nanos grace_;  // repair_grace
};

}  // namespace picket
