// The size and the free space of the cluster, from a master of any release.
#pragma once

#include "proto/client_master.pb.h"

namespace picket {

inline proto::ClusterSpace ClusterSpaceOf(const proto::ClusterReportResponse& report) {
  if (report.has_space()) return report.space();
  // A master of release 0.5.0 or older does not know which disks are shared.
  proto::ClusterSpace sum;
  for (const proto::ServerReport& server : report.servers()) {
    if (server.state() != "live" || server.duty() != "in service") continue;
    sum.set_total_bytes(sum.total_bytes() + server.total_bytes());
    sum.set_free_bytes(sum.free_bytes() + server.free_bytes());
    sum.set_replica_bytes(sum.replica_bytes() + server.replica_bytes());
  }
  return sum;
}

}  // namespace picket
