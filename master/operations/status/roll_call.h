// Greets the live chunkservers when somebody asks for the status, and has them look for their disks, so that a loss is
// noticed before a heartbeat tells of it or is missed. Silence does not count, because it may be load. Runs on the
// master's executor.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"

namespace picket {

class RollCall {
 public:
  static constexpr size_t kMaxAtOnce = 64;  // of a larger cluster, those that have been silent for longest

  RollCall(Env& env, const ServerTable& servers, Orders& orders)
      : env_(env), servers_(servers), orders_(orders), channels_(env), answered_(env) {}

  // Waits for the answers up to `patience`.
  Task<> Call(Nanos patience);
  // Why it is no longer at its address; empty if it may be, or has been heard since.
  std::string WhyEnded(const Server& server) const;
  // It has just named a disk as failed that its last heartbeat lists as serving.
  bool HasLostDisk(const Server& server) const;

 private:
  struct Answer {
    Mono time;
    std::string why_ended = {};
    std::vector<std::string> failed_disks = {};
  };
  static constexpr Nanos kTimeout = 10s;

  Task<> Greet(ServerId id);
  Task<std::vector<std::string>> ListFailedDisks(ServerId id);

  Env& env_;
  const ServerTable& servers_;
  Orders& orders_;
  ChannelPool channels_;
  std::map<ServerId, Mono> asking_;  // since when
  std::map<ServerId, Answer> answers_;
  Signal answered_;
};

}  // namespace picket
