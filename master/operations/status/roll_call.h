// Greets the live chunkservers when somebody asks for the status, so that one that has just ended is noticed before
// its heartbeats are missed. Only a refused connection counts, because silence may be load. Runs on the master's
// executor.
#pragma once

#include <map>

#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "master/chunks/servers/server_table.h"

namespace picket {

class RollCall {
 public:
  static constexpr size_t kMaxAtOnce = 64;  // of a larger cluster, those that have been silent for longest

  RollCall(Env& env, const ServerTable& servers) : env_(env), servers_(servers), channels_(env), answered_(env) {}

  // Waits for the answers up to `patience`.
  Task<> Call(Nanos patience);
  // It has refused a connection, and has not been heard since.
  bool HasEnded(const Server& server) const;

 private:
  Task<> Greet(ServerId id);

  Env& env_;
  const ServerTable& servers_;
  ChannelPool channels_;
  std::map<ServerId, Mono> asking_;  // since when
  std::map<ServerId, Mono> refused_;
  Signal answered_;
};

}  // namespace picket
