// Which scenario the command line means, and how it is said again to another process and to a person.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/runner/scenario.h"

namespace picket::sim {

struct Selection {
  std::string scenario;               // a name in scenarios/, or a file; "": everything is left to the seed
  std::vector<std::string> workloads; // instead of the scenario's
  int64_t seconds = 0;                // 0: as the scenario says
  std::vector<std::string> settings;  // "servers=3..4", over the scenario's

  // The error says what is wrong, and where.
  Result<Scenario> Load() const;
  std::vector<std::string> Arguments() const;
  // "mixed", "*", "contest": a ledger's name for it.
  std::string Name() const;
};

// With what each is about, sorted.
std::vector<std::pair<std::string, std::string>> ScenarioNames();

}  // namespace picket::sim
