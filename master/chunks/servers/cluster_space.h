// The size and the free space of the cluster: the one sum behind every figure that is shown (I1063).
#pragma once

#include <functional>

#include "master/chunks/servers/server_table.h"
#include "proto/client_master.pb.h"

namespace picket {

// Of the servers that take new replicas, other than those that `left_out` names. It walks all servers.
proto::ClusterSpace MeasureClusterSpace(const ServerTable& servers,
                                        const std::function<bool(const Server&)>& left_out = {});

}  // namespace picket
