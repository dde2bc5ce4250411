// Where a parsed request says who sends it, and how the verified caller replaces that.
#pragma once

#include <cstdint>
#include <optional>

#include "common/rpc/server.h"
#include "proto/client_master.pb.h"

namespace picket {

struct Claims {
  const proto::Caller* caller = nullptr;  // null if this type of request has none
  proto::MutationId* mutation = nullptr;  // null if the request has none
  std::optional<uint64_t> server;         // the chunkserver that registers or reports
};
// The pointers lead into `request.message`.
Claims ClaimsOf(const RpcRequest& request);
// In whose turn the request runs (RpcServer::UserOf). Servers' requests and renewals go first.
std::optional<std::string_view> UserOfRequest(const RpcRequest& request);

// Sets the caller of the request and of each request inside it. An owner or group that only repeats the claimed caller
// follows it, and no group means the primary one.
void SetCaller(const RpcRequest& request, const proto::Caller& verified);
// Records in the request's caller, if it has one, from which host it came. Returns that caller, or null.
proto::Caller* SetCallerHost(const RpcRequest& request);

}  // namespace picket
