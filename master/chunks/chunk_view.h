// A chunk as clients see it: record, replicas with what they are worth, primary. Pure reading of the tables.
// Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "master/chunks/chunk_table.h"
#include "master/chunks/location_map.h"
#include "master/chunks/replica_judge.h"
#include "master/servers/lease_table.h"
#include "master/servers/server_table.h"
#include "master/store/meta_store.h"
#include "proto/client_master.pb.h"

namespace picket {

class ChunkView {
 public:
  ChunkView(Env& env, MetaStore& store, ServerTable& servers, LocationMap& locations, LeaseTable& leases)
      : env_(env), store_(store), servers_(servers), locations_(locations), leases_(leases) {}

  // The replicas that readers may be sent to: the primary first, then live servers, then suspect ones, each by
  // id, and those that are not in service after the others. With `all_replicas` also those that nobody may read and
  // those of dead servers, last.
  proto::ChunkLocation Describe(const ChunkRow& chunk, bool all_replicas) const;
  // Readers may be sent to one of its replicas at least.
  bool CanBeRead(const ChunkRow& chunk) const;
  // Of an unsealed chunk: the server of a member lives, which may say what the chunk holds.
  bool HasLiveMember(const ChunkRow& chunk) const;
  // Replicas that count and whose server is not dead.
  size_t CountGood(const ChunkRow& chunk) const;
  // The same, but only of what their servers have said in their present sessions: a member that has not reported
  // since its server or this master started vouches for nothing.
  size_t CountReported(const ChunkRow& chunk) const;
  Worth Judge(const record::Chunk* record, const Replica& replica) const;

 private:
  std::vector<proto::ReplicaLocation> Replicas(const ChunkRow& chunk) const;

  Env& env_;
  MetaStore& store_;
  ServerTable& servers_;
  LocationMap& locations_;
  LeaseTable& leases_;
};

}  // namespace picket
