// Finds the chunkservers that are absent because their clocks are far ahead. Such a server takes the master's
// certificate for expired, so it sends no heartbeat that would show its clock. Runs on the master's executor.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "common/env/sync.h"
#include "common/rpc/client.h"

namespace picket {

class ClockProbe {
 public:
  explicit ClockProbe(Env& env) : env_(env), answered_(env) {}

  // Greets those whose answers are old, and waits briefly, because most absent servers are down. Returns a finding for
  // each whose latest answer was such a refusal.
  Task<std::vector<std::string>> Examine(std::vector<Endpoint> absent);

 private:
  static constexpr Nanos kFreshFor = 10s;
  static constexpr Nanos kPatience = 250ms;
  static constexpr Nanos kTimeout = 10s;

  struct Answer {
    std::string refusal;
    Mono fresh_until{};  // Mono::max() while it is being asked
  };
  Task<> Greet(Endpoint server);

  Env& env_;
  std::map<std::string, Answer> answers_;  // by address, of the servers of the last Examine
  Signal answered_;
};

}  // namespace picket
