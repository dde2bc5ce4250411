// What a master says about itself and its group.
#pragma once

#include "common/identity/cluster_secret.h"
#include "common/rpc/server.h"
#include "master/metadata/store/meta_store.h"

namespace picket {

proto::HelloResponse MasterHello(const ClusterSecret& secret, Epoch epoch);

// HELLO and the methods of group.proto, for a master that is in no group. Before server->Start.
void RegisterSingleMaster(Env& env, RpcServer* server, const MetaStore& store, const ClusterSecret& secret);

}  // namespace picket
