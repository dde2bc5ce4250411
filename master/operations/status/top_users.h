// TOP_USERS (load.proto): the master's own accounts, and the sums of those that running servers have last reported.
// Runs on the master's executor.
#pragma once

#include "common/rpc/fair_scheduler.h"
#include "common/rpc/server.h"
#include "master/operations/admin/gateway_list.h"
#include "master/operations/health/activity_service.h"
#include "proto/load.pb.h"

namespace picket {

class TopUsersService {
 public:
  static constexpr size_t kMaxRows = 50;  // of each list

  struct Sources {
    MetaStore& store;
    const Serving& serving;
    const Namespace& names;
    const ActivityService& activity;
    const GatewayList& gateways;
    FairScheduler& scheduler;
  };
  TopUsersService(Env& env, const Sources& sources) : env_(env), in_(sources) {}

  // Before server->Start.
  void Register(RpcServer* server);

 private:
  Task<Result<proto::TopUsersResponse>> Serve(proto::TopUsersRequest request);
  Task<std::vector<UserUsage>> Decode(std::vector<std::string> loads);

  Env& env_;
  const Sources in_;
};

}  // namespace picket
