// Tests this gateway's way to the chunkservers, on new connections. The master names the servers and judges the results
// (master/operations/admin/gateway_reach.h). Runs on the gateway's first loop.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "common/env/env.h"
#include "proto/gateways.pb.h"

namespace picket::gateway {

class ServerProbe {
 public:
  static constexpr Nanos kPeriod = 15s;
  static constexpr Nanos kPeriodAfterFailure = 5s;
  static constexpr Nanos kTimeout = 5s;
  // A server that is stopping may still send a heartbeat after it has closed its port.
  static constexpr Nanos kHeardAfterFailure = 2s;

  explicit ServerProbe(Env& env) : env_(env) {}

  // Adds the last results to an announcement, and asks for servers if a test is due.
  void Fill(proto::GatewaysRequest* request) const;
  // Starts the test, given the response to an announcement that asked for servers and was sent at `asked`.
  void Begin(const proto::GatewaysResponse& response, Mono asked);

 private:
  using Servers = google::protobuf::RepeatedPtrField<proto::GatewaysResponse::TestServer>;
  using Process = std::pair<uint64_t, uint64_t>;  // a server's ID and incarnation

  Task<> Test(Servers servers, Mono asked);
  // Returns the error, or an empty string.
  Task<std::string> Greet(proto::Hop server);

  Env& env_;
  Mono due_ = Mono::min();
  uint64_t after_ = 0;  // it moves on only when all servers have passed
  std::map<Process, Mono> failing_since_;
  proto::ServerReach reach_;
};

}  // namespace picket::gateway
