#include "tests/sim/cluster/fault_script.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <set>
#include <sstream>

namespace picket::sim {
namespace {

constexpr std::array<std::string_view, 30> kNames = {
    "kill",        "power",        "power-at",    "pause",     "cut",     "split",       "isolate",   "reset", "slow-disk",
    "read-errors", "write-errors", "sync-errors", "disk-full", "bit-rot", "clock-drift", "wall-jump", "loss",
    "decommission", "maintenance", "late-requests", "hung-disk",
    "failover", "etcd-cut", "etcd-election", "etcd-down", "etcd-flaky", "etcd-quota",
    "dead-disk", "scatter", "freeze"};

Nanos Seconds(double s) { return Nanos(static_cast<int64_t>(std::llround(s * 1e9))); }
double ToSeconds(Nanos t) { return static_cast<double>(t.count()) * 1e-9; }

// Short ones often, long ones seldom: from `low` to `high`, uniform in the exponent.
Nanos Spread(Rng& rng, Nanos low, Nanos high) {
  int64_t span = high / low;
  int64_t scale = 1;
  while (span > 1 && rng.Chance(0.6)) {
    scale *= 2;
    span /= 2;
  }
  return std::min(high, Nanos(rng.Range(low.count() * scale, low.count() * scale * 2)));
}

constexpr std::array<FaultWeight, 19> kWeights = {{
    {FaultKind::kKill, 6},       {FaultKind::kPower, 4},       {FaultKind::kPowerAt, 4},    {FaultKind::kPause, 4},
    {FaultKind::kCut, 5},        {FaultKind::kSplit, 4},       {FaultKind::kIsolate, 2},    {FaultKind::kReset, 6},
    {FaultKind::kSlowDisk, 2},   {FaultKind::kReadErrors, 1},  {FaultKind::kWriteErrors, 1}, {FaultKind::kSyncErrors, 1},
    {FaultKind::kDiskFull, 2},   {FaultKind::kBitRot, 2},      {FaultKind::kClockDrift, 1}, {FaultKind::kWallJump, 1},
    {FaultKind::kLoss, 1},       {FaultKind::kDecommission, 2}, {FaultKind::kMaintenance, 2},
}};

constexpr std::array<FaultWeight, 7> kGroupWeights = {{
    {FaultKind::kHungDisk, 1}, {FaultKind::kFailover, 3},  {FaultKind::kEtcdCut, 4},   {FaultKind::kEtcdElection, 2},
    {FaultKind::kEtcdDown, 2}, {FaultKind::kEtcdFlaky, 3}, {FaultKind::kEtcdQuota, 1},
}};

std::vector<FaultWeight> SomeKinds(Rng& rng, bool group) {
  std::vector<FaultWeight> kinds;
  for (const FaultWeight& w : kWeights) {
    if (rng.Chance(0.6)) kinds.push_back(w);
  }
  for (const FaultWeight& w : kGroupWeights) {
    if (group && rng.Chance(0.6)) kinds.push_back(w);
  }
  return kinds;
}

// Which chunkservers are harmed until when, so that never more than a number of them are.
class Budget {
 public:
  explicit Budget(size_t away) : away_(away) {}
  bool Allows(const Fault& f) {
    std::set<std::string> harmed;
    for (const std::string& name : {f.node, f.peer}) {
      if (name.starts_with('s')) harmed.insert(name);
    }
    if (away_ == 0 || harmed.empty() || f.lasts == Nanos(0)) return true;
    std::erase_if(until_, [&](const auto& entry) { return entry.second <= f.at; });
    std::set<std::string> all = harmed;
    for (const auto& [name, until] : until_) all.insert(name);
    if (all.size() > away_) return false;
    for (const std::string& name : harmed) until_[name] = std::max(until_[name], f.at + f.lasts);
    return true;
  }

 private:
  const size_t away_;
  std::map<std::string, Nanos> until_;
};

// With short days, chunkservers jump by half a day more than masters: most clocks that are wrong alike are believed.
void DrawJump(Rng& rng, Nanos day, Fault* f) {
  if (day == 0ns) {
    f->argument = rng.Range(-86'400, 86'400);
    f->lasts = 0ns;
    return;
  }
  const Nanos size = rng.Range(1, 4) * day + (f->node.starts_with('m') ? 0ns : day / 2);
  f->argument = (rng.Chance(0.5) ? size : -size) / 1s;
}

// For a plan that names no kinds. A long outage of the damaged server may become the death of its disk, which keeps to
// the budget, and blocks may rot.
void AddDiskDamage(Rng& rng, const FaultPlan& plan, const std::string& damaged, std::vector<Fault>* faults) {
  for (Fault& f : *faults) {
    const bool outage = f.kind == FaultKind::kKill || f.kind == FaultKind::kPause || f.kind == FaultKind::kSlowDisk;
    if (outage && f.node == damaged && f.lasts >= 3s && rng.Chance(0.5)) f.kind = FaultKind::kDeadDisk;
  }
  if (plan.to <= plan.from || !rng.Chance(0.25)) return;
  Fault f;
  f.kind = FaultKind::kScatter;
  f.at = std::chrono::duration_cast<std::chrono::milliseconds>(Nanos(rng.Range(plan.from.count(), plan.to.count() - 1)));
  f.argument = rng.Range(0, 1 << 30);
  faults->insert(std::ranges::upper_bound(*faults, f.at, {}, &Fault::at), f);
}

}  // namespace

std::string_view FaultName(FaultKind kind) { return kNames[static_cast<size_t>(kind)]; }

std::string ToText(const Fault& f) {
  return fmt::format("{:.3f} {} {} {} {:.3f} {}", ToSeconds(f.at), FaultName(f.kind), f.node.empty() ? "-" : f.node,
                     f.peer.empty() ? "-" : f.peer, ToSeconds(f.lasts), f.argument);
}

Result<FaultKind> ParseFaultKind(std::string_view name) {
  const auto found = std::ranges::find(kNames, name);
  if (found == kNames.end()) return Fail(Code::kInvalidArgument, fmt::format("no such fault: \"{}\"", name));
  return static_cast<FaultKind>(found - kNames.begin());
}

Result<Fault> ParseFault(std::string_view line) {
  std::istringstream in{std::string(line)};
  double at = 0;
  double lasts = 0;
  std::string kind;
  Fault fault;
  if (!(in >> at >> kind >> fault.node >> fault.peer >> lasts >> fault.argument)) {
    return Fail(Code::kInvalidArgument, fmt::format("not a fault: \"{}\"", line));
  }
  auto named = ParseFaultKind(kind);
  if (!named) return Fail(named.error());
  fault.kind = *named;
  fault.at = Seconds(at);
  fault.lasts = Seconds(lasts);
  if (fault.node == "-") fault.node.clear();
  if (fault.peer == "-") fault.peer.clear();
  return fault;
}

Result<std::vector<Fault>> ParseFaults(std::string_view text) {
  std::vector<Fault> faults;
  std::istringstream in{std::string(text)};
  for (std::string line; std::getline(in, line);) {
    if (line.empty() || line[0] == '#') continue;
    auto fault = ParseFault(line);
    if (!fault) return Fail(fault.error());
    faults.push_back(std::move(*fault));
  }
  return faults;
}

std::vector<Fault> DrawFaults(Rng rng, const FaultPlan& plan) {
  const std::vector<FaultWeight> some = SomeKinds(rng, plan.masters > 1);
  const std::vector<FaultWeight>& kinds = plan.kinds.empty() ? some : plan.kinds;
  uint32_t total = 0;
  for (const FaultWeight& w : kinds) total += w.weight;
  std::vector<Fault> faults;
  if (kinds.empty()) return faults;
  const int64_t mean_gap_ms = plan.gap / 1ms;
  Budget budget(plan.away);
  const std::string damaged = "s" + std::to_string(rng.Below(plan.chunkservers));
  // Either one chunkserver ever loses power, or any may, several at once too.
  const bool one_loses_power = rng.Chance(0.5);
  const std::string powerless = "s" + std::to_string(rng.Below(plan.chunkservers));

  const auto any_server = [&] { return "s" + std::to_string(rng.Below(plan.chunkservers)); };
  const auto any_master = [&] {
    if (plan.masters == 1) return std::string("m0");
    return std::string(kMasterRoles[rng.Chance(0.65) ? 0 : 1 + rng.Below(2)]);
  };
  const auto any_node = [&]() -> std::string {
    const int64_t pick = rng.Range(0, 99);
    if (pick < plan.master_percent) return any_master();
    if (pick < plan.master_percent + plan.client_percent) return "c" + std::to_string(rng.Below(plan.clients));
    return any_server();
  };
  for (Nanos at = plan.from;;) {
    at += std::chrono::milliseconds(rng.Range(1, 2 * mean_gap_ms));
    if (at >= plan.to) break;
    Fault f;
    f.at = std::chrono::duration_cast<std::chrono::milliseconds>(at);
    uint64_t pick = rng.Below(total);
    for (const FaultWeight& w : kinds) {
      f.kind = w.kind;
      if (pick < w.weight) break;
      pick -= w.weight;
    }
    f.lasts = Spread(rng, plan.shortest, plan.longest);
    f.node = any_node();
    switch (f.kind) {
      case FaultKind::kKill: break;
      case FaultKind::kPower:
      case FaultKind::kPowerAt:
        if (f.node[0] == 's' && one_loses_power) f.node = powerless;
        f.argument = f.kind == FaultKind::kPowerAt ? rng.Range(1, 300) : 0;
        break;
      case FaultKind::kPause: f.lasts = Spread(rng, plan.shortest / 10, plan.longest); break;
      case FaultKind::kCut:
      case FaultKind::kSplit:
        do f.peer = any_node();
        while (f.peer == f.node);
        break;
      case FaultKind::kIsolate: break;
      case FaultKind::kReset: f.argument = rng.Range(1, 4); f.lasts = Nanos(0); break;
      case FaultKind::kSlowDisk: f.argument = rng.Range(20, 2000); break;
      case FaultKind::kReadErrors:
      case FaultKind::kWriteErrors:
      case FaultKind::kSyncErrors:
        if (f.node[0] != 'm') f.node = damaged;
        f.lasts = Spread(rng, 10ms, 5s);
        break;
      case FaultKind::kDiskFull: break;
      case FaultKind::kBitRot: f.node = damaged; f.argument = rng.Range(0, 1 << 30); f.lasts = Nanos(0); break;
      case FaultKind::kClockDrift: f.argument = rng.Range(-200'000, 200'000); f.lasts = Nanos(0); break;
      case FaultKind::kWallJump: DrawJump(rng, plan.day, &f); break;
      case FaultKind::kLoss: f.node.clear(); f.argument = rng.Range(1, 100); break;
      case FaultKind::kDecommission:
      case FaultKind::kMaintenance:
        f.node = any_server();
        f.lasts = Spread(rng, 5s, std::max(plan.longest, Nanos(10s)));
        break;
      case FaultKind::kLate: f.node.clear(); f.argument = rng.Range(5, 60); break;
      case FaultKind::kHungDisk: f.node = any_master(); break;
      case FaultKind::kFailover: f.node.clear(); f.lasts = Nanos(0); break;
      case FaultKind::kEtcdCut: f.node = any_master(); f.argument = std::min<int64_t>(rng.Range(0, 9), 3); break;
      case FaultKind::kEtcdDown: f.node.clear(); f.argument = rng.Range(0, 2); break;
      case FaultKind::kEtcdFlaky: f.node.clear(); f.argument = rng.Range(5, 70); break;
      case FaultKind::kEtcdElection:
      case FaultKind::kEtcdQuota: f.node.clear(); f.lasts /= 2; break;
      case FaultKind::kFreeze:
        f.node = "c" + std::to_string(rng.Below(plan.clients));
        f.argument = rng.Chance(0.3) ? 0 : rng.Range(1, 400);
        break;
      case FaultKind::kDeadDisk: f.node = damaged; break;
      case FaultKind::kScatter: f.node.clear(); f.argument = rng.Range(0, 1 << 30); f.lasts = Nanos(0); break;
    }
    f.lasts = std::chrono::duration_cast<std::chrono::milliseconds>(f.lasts);
    if (budget.Allows(f)) faults.push_back(std::move(f));
  }
  if (plan.kinds.empty()) AddDiskDamage(rng, plan, damaged, &faults);
  return faults;
}

void DrawLate(Rng rng, const FaultPlan& plan, int64_t percent, std::vector<Fault>* faults) {
  const Nanos middle = plan.from + (plan.to - plan.from) / 2;
  for (uint64_t n = 1 + rng.Below(2); n > 0; --n) {
    Fault f;
    f.kind = FaultKind::kLate;
    f.at = std::chrono::duration_cast<std::chrono::milliseconds>(Nanos(rng.Range(plan.from.count(), middle.count())));
    f.lasts = std::chrono::duration_cast<std::chrono::milliseconds>(Spread(rng, 5s, 60s));
    f.argument = percent;
    faults->insert(std::ranges::upper_bound(*faults, f.at, {}, &Fault::at), f);
  }
}

}  // namespace picket::sim
