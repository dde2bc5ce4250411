// Asks the standbys for what etcd does not show: their clocks, their certificates, and whether they still answer. It
// asks only while somebody wants the cluster's status. Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "proto/group.pb.h"

namespace picket {

class StandbyProbe {
 public:
  static constexpr Nanos kFreshFor = 3s;
  static constexpr Nanos kTimeout = 10s;
  static constexpr int kAttempts = 2;  // the first may use a connection from before the standby restarted

  struct Answer {
    proto::GroupStatusResponse status;
    int64_t clock_offset_ms = 0;  // by which its clock is ahead
    std::string failure;          // why it did not answer
  };

  explicit StandbyProbe(Env& env) : env_(env), channels_(env, Channel::Peer::kMaster), answered_(env) {}

  // Asks those whose answers are old, and waits for them up to `patience`. Later answers are kept too.
  Task<> Refresh(std::vector<std::string> addresses, Nanos patience);
  // Empty until the first question has ended.
  Answer Latest(const std::string& address) const;

 private:
  struct Standby {
    Answer answer;
    bool asking = false;
    Mono fresh_until{};
  };
  Task<> Ask(std::string address, Endpoint endpoint);

  Env& env_;
  ChannelPool channels_;
  std::map<std::string, Standby> standbys_;  // those of the last Refresh
  Signal answered_;
};

}  // namespace picket
