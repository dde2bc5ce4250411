#include "tests/sim/runner/shrink.h"

#include <fmt/format.h>

#include <algorithm>

namespace picket::sim {

bool Shrinker::Try(Plan candidate, Plan* plan, const std::string& what) {
  if (runs_ >= kMaxRuns) return false;
  ++runs_;
  if (!breaks_(candidate)) return false;
  *plan = std::move(candidate);
  say_(what);
  return true;
}

// First halves of what is left, then one by one.
bool Shrinker::FewerFaults(Plan* plan) {
  bool any = false;
  for (size_t step = std::max<size_t>(1, plan->faults.size() / 2); step > 0;) {
    bool removed = false;
    for (size_t at = plan->faults.size(); at > 0;) {
      const size_t from = at > step ? at - step : 0;
      Plan candidate = *plan;
      candidate.faults.erase(candidate.faults.begin() + static_cast<ptrdiff_t>(from),
                             candidate.faults.begin() + static_cast<ptrdiff_t>(at));
      removed |= Try(candidate, plan, fmt::format("{} faults left", candidate.faults.size()));
      at = from;
    }
    any |= removed;
    if (!removed || plan->faults.size() < step) step /= 2;
  }
  return any;
}

bool Shrinker::FewerWorkloads(Plan* plan) {
  bool any = false;
  for (size_t i = plan->work.size(); i > 0 && plan->work.size() > 1; --i) {
    Plan candidate = *plan;
    const std::string name = candidate.work[i - 1];
    candidate.work.erase(candidate.work.begin() + static_cast<ptrdiff_t>(i) - 1);
    any |= Try(candidate, plan, "without " + name);
  }
  return any;
}

// To the mildest that the table knows, or some of the way.
bool Shrinker::LowerSettings(Plan* plan) {
  bool any = false;
  for (const SettingRow& row : SettingRows()) {
    const int64_t now = plan->settings.*row.value;
    const int64_t lowest = row.name == "seconds" ? 1 : row.range.low;
    for (const int64_t value : {lowest, (lowest + now) / 2, (lowest + 3 * now) / 4}) {
      if (value < lowest || value >= plan->settings.*row.value) continue;
      Plan candidate = *plan;
      candidate.settings.*row.value = value;
      // One in the quiet phase would be a reason of its own why the cluster does not heal.
      std::erase_if(candidate.faults, [&](const Fault& f) { return f.at > std::chrono::seconds(candidate.settings.seconds); });
      if (!Try(candidate, plan, fmt::format("{} {}", row.name, value))) continue;
      any = true;
      break;
    }
  }
  return any;
}

bool Shrinker::ShorterFaults(Plan* plan) {
  bool any = false;
  for (size_t i = 0; i < plan->faults.size(); ++i) {
    if (plan->faults[i].lasts <= 1s) continue;
    Plan candidate = *plan;
    candidate.faults[i].lasts = std::chrono::duration_cast<std::chrono::milliseconds>(candidate.faults[i].lasts / 2);
    any |= Try(candidate, plan, "shorter: " + ToText(candidate.faults[i]));
  }
  return any;
}

Plan Shrinker::Shrink(Plan plan) {
  for (bool smaller = true; smaller && runs_ < kMaxRuns;) {
    smaller = FewerWorkloads(&plan);
    smaller |= FewerFaults(&plan);
    smaller |= LowerSettings(&plan);
    if (!smaller) smaller = ShorterFaults(&plan);
  }
  return plan;
}

}  // namespace picket::sim
