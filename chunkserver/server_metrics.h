// The chunkserver's figures and its state, for whoever asks. Knows nothing of how it was asked.
// Runs on the chunkserver's executor.
#pragma once

#include <string>

#include "chunkserver/control/heartbeat.h"
#include "chunkserver/disk/server_state.h"
#include "chunkserver/store/replica_store.h"
#include "common/obs/metrics.h"
#include "common/rpc/server.h"

namespace picket::cs {

class ServerMetrics {
 public:
  // `heartbeat`: null until there is one.
  ServerMetrics(const ServerState& state, ReplicaStore& store, const std::unique_ptr<Registrar>& registrar,
                const std::unique_ptr<Heartbeat>& heartbeat, const RpcServer& server)
      : state_(state), store_(store), registrar_(registrar), heartbeat_(heartbeat), server_(server) {}

  Task<> Measure(MetricsPage* page);
  // Its master answers, and its disk takes what it must remember. Else why not.
  Result<std::string> Health() const;

 private:
  const ServerState& state_;
  ReplicaStore& store_;
  const std::unique_ptr<Registrar>& registrar_;
  const std::unique_ptr<Heartbeat>& heartbeat_;
  const RpcServer& server_;
};

}  // namespace picket::cs
