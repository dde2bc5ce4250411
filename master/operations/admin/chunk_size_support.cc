#include "master/operations/admin/chunk_size_support.h"

#include <string>

#include "common/base/mutation.h"

namespace picket {

Status CheckServersTakeWholeMib(const ServerTable& servers, const KnownServers& known, const GatewayList& gateways) {
  if (PICKET_MUTANT(s3_servers_upgraded)) return {};
  const auto too_old = [](const std::string& server) {
    return Fail(Error(Code::kInvalidArgument, server + " supports only chunk sizes that are a power of two")
                    .WithNextStep("choose such a size, or upgrade every server"));
  };
  for (const auto& [id, server] : servers.all()) {
    if (server.takes_whole_mib || server.forgotten || servers.LivenessOf(server) == Liveness::kDead) continue;
    return too_old("chunkserver " + ToString(id));
  }
  for (const auto& [id, row] : known.all()) {
    if (!row.takes_whole_mib() && !servers.all().contains(id)) return too_old("chunkserver " + ToString(id));
  }
  for (const auto& [address, gateway] : gateways.all()) {
    if (gateway.row.info().takes_whole_mib() || gateway.row.state() != proto::KnownGateway::RUNNING) continue;
    return too_old("the gateway at " + address.ToString());
  }
  return {};
}

}  // namespace picket
