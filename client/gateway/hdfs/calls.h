// The calls of ClientProtocol and ClientDatanodeProtocol that the gateway serves. Runs on one executor.
#pragma once

#include <map>
#include <string_view>

#include "client/gateway/hadoop/actor.h"
#include "client/gateway/hdfs/hdfs_context.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

struct RpcActor : Actor {
  RpcActor(HdfsContext& shared, CallContext call) : Actor(shared.context, std::move(call)), hdfs(shared) {}

  HdfsContext& hdfs;
};

struct Call {
  const Message* request = nullptr;  // prototypes
  const Message* response = nullptr;
  Task<Status> (*run)(RpcActor& actor, const Message& request, Message* response) = nullptr;
  bool mutates = false;
};
using Calls = std::map<std::string_view, Call, std::less<>>;

inline constexpr bool kMutates = true;

// The entry for a function `Task<Status> (Actor&, const Request&, Response*)`, which may take an RpcActor.
template <auto kFunction>
Call CallOf(bool mutates = false) {
  return []<class Who, class Request, class Response>(Task<Status> (*)(Who&, const Request&, Response*), bool changes) {
    const auto run = [](RpcActor& actor, const Message& request, Message* response) {
      return kFunction(actor, static_cast<const Request&>(request), static_cast<Response*>(response));
    };
    return Call{&Request::default_instance(), &Response::default_instance(), run, changes};
  }(kFunction, mutates);
}

void AddAclCalls(Calls* calls);        // calls_acl.cc
void AddNamespaceCalls(Calls* calls);  // calls_namespace.cc
void AddReadCalls(Calls* calls);       // calls_read.cc
void AddWriteCalls(Calls* calls);      // calls_write.cc
void AddClusterCalls(Calls* calls);    // calls_cluster.cc
void AddCodingCalls(Calls* calls);     // calls_coding.cc
void AddSnapshotCalls(Calls* calls);   // calls_snapshots.cc
void AddInotifyCalls(Calls* calls);    // calls_inotify.cc
void AddTokenCalls(Calls* calls);      // secure/calls_tokens.cc

// The feature that a method of Hadoop's belongs to, if the gateway refuses it; "" for any other name.
std::string_view RefusedFeature(std::string_view method);

}  // namespace picket::gateway
