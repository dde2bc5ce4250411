// Makes a run that breaks an invariant as small as it can be and still break the same one: fewer faults, workloads,
// machines and seconds, and everything else at its mildest.
#pragma once

#include <functional>
#include <string>

#include "tests/sim/runner/scenario.h"

namespace picket::sim {

class Shrinker {
 public:
  // `breaks`: the plan, run, still breaks what is looked for. `say` is told of each step that was made.
  using Breaks = std::function<bool(const Plan&)>;
  using Say = std::function<void(const std::string&)>;
  Shrinker(Breaks breaks, Say say) : breaks_(std::move(breaks)), say_(std::move(say)) {}

  // REQUIRES: breaks(plan).
  Plan Shrink(Plan plan);
  int runs() const { return runs_; }

 private:
  static constexpr int kMaxRuns = 600;

  bool Try(Plan candidate, Plan* plan, const std::string& what);
  bool FewerFaults(Plan* plan);
  bool FewerWorkloads(Plan* plan);
  bool LowerSettings(Plan* plan);
  bool ShorterFaults(Plan* plan);

  const Breaks breaks_;
  const Say say_;
  int runs_ = 0;
};

}  // namespace picket::sim
