// USER_LIMIT (load.proto). All limits are one row, which chunkservers and gateways get with their next heartbeat.
// Runs on the master's executor.
#pragma once

#include "common/rpc/fair_scheduler.h"
#include "common/rpc/server.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/txn/change.h"
#include "proto/load.pb.h"

namespace picket {

class UserLimitService {
 public:
  static constexpr int kMaxUsers = 1000;

  UserLimitService(MetaStore& store, Changes changes, Serving& serving, const Namespace& names,
                   FairScheduler& scheduler);

  // Puts the stored limits into force.
  Status Load();
  // Before server->Start.
  void Register(RpcServer* server);

 private:
  Task<Result<proto::UserLimitResponse>> Serve(proto::UserLimitRequest request);
  Result<proto::UserLimitResponse> Change(const proto::UserLimitRequest& request, Batch* batch);

  MetaStore& store_;
  const Changes changes_;
  Serving& serving_;
  const Namespace& names_;
  FairScheduler& scheduler_;
};

}  // namespace picket
