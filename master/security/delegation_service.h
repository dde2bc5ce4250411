// Serves DELEGATION and CHECK_CREDENTIAL (I280 to I284), and purges tokens that have ended.
// Runs on the master's executor.
#pragma once

#include "common/identity/cluster_secret.h"
#include "common/rpc/server.h"
#include "master/security/principals.h"
#include "master/txn/change.h"

namespace picket {

class DelegationService {
 public:
  struct Options {
    Nanos renew_interval;
    Nanos max_lifetime;
    int64_t max_per_user;
  };
  DelegationService(Env&, MetaStore&, Changes, const ClusterSecret&, const Principals&, Options) {}

  void Register(RpcServer*) {}
  Task<> PurgeLoop() { co_return; }
};

}  // namespace picket
