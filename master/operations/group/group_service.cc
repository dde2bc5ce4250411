#include "master/operations/group/group_service.h"

#include "common/rpc/previous_release.h"
#include "proto/group.pb.h"

namespace picket {

proto::HelloResponse MasterHello(const ClusterSecret& secret, Epoch epoch) {
  proto::HelloResponse response;
  response.set_role("master");
  response.set_software(PICKET_VERSION);
  response.set_cluster(secret.cluster);
  response.mutable_epoch()->set_number(epoch.number);
  response.mutable_epoch()->set_nonce(epoch.nonce);
  previous_release::AddFeatures(&response);
  return response;
}

void RegisterSingleMaster(Env& env, RpcServer* server, const MetaStore& store, const ClusterSecret& secret) {
  const auto greet = [&](const auto&) {
    proto::HelloResponse hello = MasterHello(secret, store.epoch());
    hello.set_timeline(store.activations().back().timeline());
    return hello;
  };
  server->HandleAtOnce<proto::HELLO>(greet);
  server->HandleAtOnce<proto::AWAIT_ACTIVE>(greet);
  server->HandleAtOnce<proto::GROUP_STATUS>([&](const auto&) {
    Result<proto::GroupStatusResponse> status;
    status->set_cluster(secret.cluster);
    status->set_wall_ns(env.WallNanos());
    status->mutable_self()->set_role("active");
    status->mutable_self()->set_epoch(store.epoch().number);
    status->mutable_self()->set_applied(store.durable_revision());
    status->mutable_self()->set_software(PICKET_VERSION);
    return status;
  });
  server->HandleOrdered<proto::FAILOVER, proto::MEMBER_COPY>([](const RpcRequest&, Responder responder) {
    responder.Reply(
        Result<RpcReply>(Fail(Error(Code::kInvalidArgument, "this is a single master, not a member of a group")
                                  .WithNextStep("stop it, and run 'picket-master group create'"))));
  });
}

}  // namespace picket
