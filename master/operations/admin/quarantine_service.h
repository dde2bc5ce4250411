// QUARANTINE: what waits in a chunkserver's quarantine, for an operator to see, to bring back, or to let go.
//
// 1. Everything goes through this master, by order: a server restores and purges for nobody else.
// 2. What is the last hope of a chunk is named; without force only what nobody will miss is purged (D16).
// 3. In safe mode nothing is purged, with force or without; what is restored may end it.
// 4. A restored replica is judged as any other that is reported: it may count, or be collected again.
// Runs on the master's executor.
#pragma once

#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/consent.h"
#include "master/chunks/state/location_map.h"
#include "master/chunks/state/safe_mode.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "master/writing/leases/fenced_orders.h"
#include "proto/client_master.pb.h"
#include "proto/quarantine.pb.h"

namespace picket {

class QuarantineService {
 public:
  QuarantineService(FencedOrders& fenced, Env& env, Changes changes, MetaStore& store, Namespace& names,
                    ChunkTable& chunks, ChunkView& view, ServerTable& servers, LocationMap& locations, Orders& orders,
                    const SafeMode& safe_mode)
      : fenced_(fenced),
        env_(env),
        changes_(changes),
        store_(store),
        names_(names),
        chunks_(chunks),
        view_(view),
        servers_(servers),
        locations_(locations),
        orders_(orders),
        safe_mode_(safe_mode) {}

  // Before server->Start.
  void Register(RpcServer* server);
  void SetArchiveBarrier(ArchiveBarrier barrier) { archived_ = std::move(barrier); }
  // Has the server take that entry out of its quarantine.
  Task<Status> BringBack(Actor actor, ServerId server, ChunkId chunk, std::string name);
  // kNotFound: no such server has registered; what the server answers. An entry that the action did not touch
  // says why; one that is gone already counts as purged.
  Task<Result<proto::QuarantineResponse>> Serve(proto::QuarantineRequest request);

  static constexpr int kMaxPerCall = 1000;  // entries that one request names or purges
  static constexpr uint32_t kListPage = 5000;
  static constexpr size_t kMaxPageBytes = 1 << 20;  // and one entry more
  static constexpr Nanos kOrderTimeout = 30s;

 private:
  // One page of the server's entries, with what this master knows of their chunks.
  Task<Result<proto::QuarantineResponse>> ListPage(ServerId server, proto::ListQuarantineRequest order);
  // The entries that the request is about: those it names, or one page of all.
  Task<Result<proto::QuarantineResponse>> Select(proto::QuarantineRequest request);
  Status Annotate(proto::QuarantineEntry* entry) const;
  Task<Result<proto::QuarantineResponse>> Act(Actor actor, proto::QuarantineRequest request);
  Task<Status> Restore(Actor actor, ServerId server, std::vector<proto::QuarantineEntry*> entries);
  Task<Status> Purge(Actor actor, ServerId server, std::vector<proto::QuarantineEntry*> entries, bool force);
  Result<Incarnation> BootOf(ServerId server) const;

  FencedOrders& fenced_;
  Env& env_;
  Changes changes_;
  MetaStore& store_;
  Namespace& names_;
  ChunkTable& chunks_;
  ChunkView& view_;
  ServerTable& servers_;
  LocationMap& locations_;
  Orders& orders_;
  const SafeMode& safe_mode_;
  ArchiveBarrier archived_;
};

}  // namespace picket
