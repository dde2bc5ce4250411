// The calls about chunks: ADD_CHUNK, GRANT, COMMIT_SEAL (each a duty of its own), GET_FILE and
// DESCRIBE_CHUNK. Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/files/session_table.h"
#include "master/writing/leases/grant.h"
#include "master/writing/leases/standing_grant.h"
#include "master/writing/write/add_chunk.h"
#include "master/writing/write/chunk_copier.h"
#include "master/writing/write/commit_seal.h"
#include "proto/client_master.pb.h"

namespace picket {

class ChunkService {
 public:
  ChunkService(MetaStore& store, Changes changes, Namespace& names, SessionTable& sessions,
               ChunkTable& chunks, ChunkView& view, AddChunk& add, Granter& granter,
               StandingGrants& standing, CommitSeal& seal, ChunkCopier* copier = nullptr,
               const TokenKeys* keys = nullptr)
      : store_(store),
        changes_(changes),
        names_(names),
        sessions_(sessions),
        chunks_(chunks),
        view_(view),
        add_(add),
        granter_(granter),
        standing_(standing),
        seal_(seal),
        copier_(copier),
        keys_(keys) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // Sees each location that GetFile is about to give to a reader, and may add replicas to it or refuse.
  using LocationHook = std::function<Status(const ChunkRow&, proto::ChunkLocation*)>;
  void SetLocationHook(LocationHook hook) { location_hook_ = std::move(hook); }
  // GetFile tells it to readers, which time their OPEN_FILE_REPORT by it.
  void set_read_grace(Nanos period) { read_grace_ = period; }

  Task<Result<proto::WriteGrant>> Grant(proto::GrantRequest request, Deadline deadline);
  // kNotFound, kIsDirectory. Sees only what is durable. Issues read tokens to a verified caller who may read.
  Task<Result<proto::GetFileResponse>> GetFile(proto::GetFileRequest request);
  // kNotFound: no such chunk.
  Task<Result<proto::DescribeChunkResponse>> Describe(proto::DescribeChunkRequest request);

  static constexpr uint32_t kChunksPage = 1000;

 private:
  MetaStore& store_;
  const Changes changes_;
  Namespace& names_;
  SessionTable& sessions_;
  ChunkTable& chunks_;
  ChunkView& view_;
  AddChunk& add_;
  Granter& granter_;
  StandingGrants& standing_;
  CommitSeal& seal_;
  ChunkCopier* const copier_;
  const TokenKeys* const keys_;
  LocationHook location_hook_;
  Nanos read_grace_{};
};

}  // namespace picket
