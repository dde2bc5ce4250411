// REPAIR_STATUS: what waits for a copy, what is being copied, what cannot be and why, and how far erasure coding is.
// Pure reading. Runs on the master's executor.
#pragma once

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/metadata/store/meta_store.h"
#include "master/operations/health/chunk_census.h"
#include "master/upkeep/coding/conversion_status.h"
#include "master/upkeep/replication/repair_view.h"
#include "master/upkeep/replication/repairer.h"
#include "proto/client_master.pb.h"
#include "proto/repair.pb.h"

namespace picket {

class RepairService {
 public:
  RepairService(Env& env, MetaStore& store, const RepairView& view, const ServerTable& servers,
                const Repairer& repairer, const CloneOrders& clones, const ExcessRemover& excess, ChunkCensus& census,
                const ConversionStatus& conversion)
      : env_(env),
        store_(store),
        view_(view),
        servers_(servers),
        repairer_(repairer),
        clones_(clones),
        excess_(excess),
        census_(census),
        conversion_(conversion) {}

  // Before server->Start.
  void Register(RpcServer* server);

  static constexpr size_t kMaxBlocked = 100;  // that are named
  static constexpr Nanos kCensusPatience = 50ms;

 private:
  Task<Result<proto::RepairStatusResponse>> Make(proto::Caller caller);
  std::string PathOf(ChunkId chunk) const;
  void SetHop(ServerId id, Incarnation incarnation, proto::Hop* hop) const;

  Env& env_;
  MetaStore& store_;
  const RepairView& view_;
  const ServerTable& servers_;
  const Repairer& repairer_;
  const CloneOrders& clones_;
  const ExcessRemover& excess_;
  ChunkCensus& census_;
  const ConversionStatus& conversion_;
};

}  // namespace picket
