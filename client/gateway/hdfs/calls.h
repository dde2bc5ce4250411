// The calls of ClientProtocol and ClientDatanodeProtocol that the gateway serves. Runs on one executor.
#pragma once

#include <functional>
#include <map>
#include <string_view>
#include <type_traits>

#include "client/gateway/hadoop/gateway_actor.h"
#include "client/gateway/hdfs/hdfs_context.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

struct RpcActor : GatewayActor {
  RpcActor(HdfsContext& shared, CallContext call) : GatewayActor(shared.context, std::move(call)), hdfs(shared) {}

  HdfsContext& hdfs;
};

struct Call {
  const Message* request = nullptr;  // prototypes
  const Message* response = nullptr;
  Status (*about)(Actor& actor, const Message& request) = nullptr;  // `run` follows only if this succeeds
  std::function<Task<Status>(RpcActor& actor, const Message& request, Message* response)> run;
  bool mutates = false;
};
using Calls = std::map<std::string_view, Call, std::less<>>;

inline constexpr bool kMutates = true;
using PathRequest = hadoop::PathAndNumbers;

// A call is about the `path` of its request, if that has such a field.
template <class Request>
Status AboutRequest(Actor& actor, const Message& message) {
  const auto& request = static_cast<const Request&>(message);
  if constexpr (std::is_same_v<Request, hadoop::OpenFilesRequest>) {
    if (request.path().empty()) return actor.About("/");
  }
  if constexpr (requires { request.path(); }) return actor.About(request.path());
  return {};
}

template <class Request, class Response>
Call TypedCall(bool mutates, auto function) {
  const auto run = [function](RpcActor& actor, const Message& request, Message* response) {
    return function(actor, static_cast<const Request&>(request), static_cast<Response*>(response));
  };
  return {&Request::default_instance(), &Response::default_instance(), AboutRequest<Request>, run, mutates};
}

// `Who` is RpcActor or one of its bases.
template <class Who, class Request, class Response>
Call CallOf(Task<Status> (*function)(Who&, const Request&, Response*), bool mutates = false) {
  return TypedCall<Request, Response>(mutates, function);
}

template <class T, class Response>
Task<Status> StoreResult(Task<Result<T>> operation, [[maybe_unused]] Response* response) {
  const auto result = co_await std::move(operation);
  if (!result) co_return Fail(result.error());
  if constexpr (!std::is_void_v<T>) response->set_value(*result);
  co_return Status();
}

// Passes fields of the request to an operation of hadoop/, and responds with its result: nothing, a boolean or a text.
template <class T, class... Parameters, class Request = PathRequest, class... Fields>
Call CallTo(Task<Result<T>> (*operation)(Actor&, Parameters...), bool mutates, Fields (Request::*... fields)() const) {
  using Response = std::conditional_t<std::is_same_v<T, std::string>, hadoop::Text, hadoop::Number>;
  return TypedCall<Request, Response>(mutates, [=](Actor& actor, const Request& request, Response* response) {
    return StoreResult(operation(actor, static_cast<Parameters>((request.*fields)())...), response);
  });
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
