// Whether the cluster may use chunk sizes that servers of releases up to 0.3.0 refuse. Runs on the master's executor.
#pragma once

#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/server_table.h"
#include "master/operations/admin/gateway_list.h"

namespace picket {

// kInvalidArgument, naming a server that is too old. Dead servers do not count, but those that a new master expects do.
Status CheckServersTakeWholeMib(const ServerTable& servers, const KnownServers& known, const GatewayList& gateways);

}  // namespace picket
