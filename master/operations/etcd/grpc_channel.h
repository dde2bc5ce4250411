// Unary gRPC calls to one address. Calls share a connection, which the first of them opens, and a later one replaces
// when it has failed. A call is never repeated.
#pragma once

#include <memory>
#include <string>

#include "common/env/env.h"
#include "master/operations/etcd/grpc_call.h"

namespace picket {

class GrpcChannel {
 public:
  // Without TLS if `tls` is null.
  GrpcChannel(Env& env, const Endpoint& peer, std::shared_ptr<const TlsCredentials> tls = nullptr);
  // Closes the connections. Calls that have not ended fail with kConnectionLost.
  ~GrpcChannel();
  GrpcChannel(const GrpcChannel&) = delete;
  GrpcChannel& operator=(const GrpcChannel&) = delete;

  // `path` is a literal, "/package.Service/Method". Any status from the server is a response. Errors are
  // kUnavailable, kDeadlineExceeded and kConnectionLost.
  Task<Result<GrpcResponse>> Call(const char* path, std::string request, Nanos timeout);

 private:
  struct State;  // shared with the calls

  const std::shared_ptr<State> state_;
};

}  // namespace picket
