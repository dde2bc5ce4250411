// Which chunkservers a gateway tests, and when it should leave its load balancer (I1062).
#pragma once

#include <string>
#include <vector>

#include "master/chunks/servers/server_table.h"
#include "proto/gateways.pb.h"

namespace picket {

struct GatewayReach {
  static constexpr int kMaxTested = 64;  // in one round

  // Leaves out the failures at servers that the master does not count as live either.
  static GatewayReach From(const proto::ServerReach& report, const ServerTable& servers);
  bool ReachesMost() const { return reached > 0 && reached >= failures.size(); }
  // A loss that all gateways share is no reason to take them out, unless none can serve any data.
  bool IsCutOff(bool another_reaches_most) const;
  // "cannot reach 2 of 3 chunkservers that are live, such as ..."; empty if it reaches all.
  std::string Describe() const;

  size_t reached = 0;
  std::vector<std::string> failures;  // the address of a server, and the error
};

// The next kMaxTested live servers after that ID. The order wraps around.
void ListTestServers(const ServerTable& servers, ServerId after, Mono now, proto::GatewaysResponse* response);

}  // namespace picket
