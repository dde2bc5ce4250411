// MEND_CHUNK: a superuser gives a chunk that cannot be read new replicas, from another chunk with the recorded length
// and digest. The chunk keeps its ID and version, so every file, snapshot and copy that shares it is whole again. A
// coded chunk gets whole replicas, from which repair rebuilds its fragments. An open chunk whose replicas are all
// damaged or gone is first sealed by a lease recovery. No guard applies, because the request supplies no new bytes, and
// fences only a writer whose chunk has no usable replica. Runs on the master's executor.
#pragma once

#include <set>

#include "common/rpc/server.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/recovery/recovery.h"
#include "master/writing/write/chunk_copier.h"
#include "proto/quarantine.pb.h"

namespace picket {

class MendService {
 public:
  MendService(Changes changes, Env& env, const Namespace& names, const ChunkTable& chunks, const ChunkView& view,
              ChunkCopier& copier, Recoverer& recoverer)
      : changes_(changes),
        env_(env),
        names_(names),
        chunks_(chunks),
        view_(view),
        copier_(copier),
        recoverer_(recoverer) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  Task<Result<proto::MendChunkResponse>> Serve(proto::MendChunkRequest request);
  Result<proto::MendChunkResponse> BeginRecovery(ChunkId id);
  // kNotFound or kConflict unless it is a sealed chunk that is still in use.
  Result<ChunkRow> SealedChunk(ChunkId id) const;

  const Changes changes_;
  Env& env_;
  const Namespace& names_;
  const ChunkTable& chunks_;
  const ChunkView& view_;
  ChunkCopier& copier_;
  Recoverer& recoverer_;
  std::set<ChunkId> under_way_;  // at most one for each request in flight
};

}  // namespace picket
