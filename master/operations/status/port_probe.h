// Finds running servers whose port cannot be reached. Heartbeats and etcd do not show that, because the server opens
// those connections. The results are only reported. Runs on the master's executor.
#pragma once

#include <map>
#include <string>

#include "common/env/env.h"
#include "common/rpc/client.h"

namespace picket {

class PortProbe {
 public:
  static constexpr Nanos kPeriod = 5s;
  static constexpr Nanos kFreshFor = 1min;  // a success
  static constexpr Nanos kTimeout = 10s;    // the second attempt gets twice as long
  static constexpr size_t kMaxAtOnce = 32;

  struct Target {
    Endpoint address;
    Nanos congestion{};        // is added to the timeout
    uint64_t session = 0;      // a failure says nothing about a later one
    Mono heard = Mono::max();  // its last heartbeat
  };

  explicit PortProbe(Env& env) : env_(env) {}

  // Starts the probes that have been due for longest, and forgets all other names. To be called every kPeriod.
  void Advance(const std::map<std::string, Target>& targets);
  bool Answered(const std::string& name) const;
  // Empty unless two attempts in a row have failed.
  std::string ProblemOf(const std::string& name, const Target& target) const;
  // Whether the server has shown since the first of those attempts that it still runs.
  bool HeardSinceFailure(const std::string& name, const Target& target) const;

 private:
  struct State {
    Mono due{};
    bool asking = false;
    bool answered = false;
    std::string problem;
    uint64_t session = 0;
    Mono failing_since{};
  };
  Task<> Probe(std::string name, Target target);
  Task<Status> Greet(Endpoint address, Nanos timeout);

  Env& env_;
  std::map<std::string, State> states_;
  size_t asking_ = 0;
};

}  // namespace picket
