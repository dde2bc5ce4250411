#include "tests/sim/runner/scenario.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <sstream>

#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

bool ParseNumber(std::string_view text, int64_t* out) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), *out);
  return error == std::errc() && end == text.data() + text.size();
}

// "4" or "4..6".
std::optional<SettingRange> ParseRange(std::string_view text) {
  SettingRange range;
  const size_t dots = text.find("..");
  if (!ParseNumber(text.substr(0, dots), &range.low)) return std::nullopt;
  range.high = range.low;
  if (dots != std::string_view::npos && !ParseNumber(text.substr(dots + 2), &range.high)) return std::nullopt;
  return range;
}

Status ParseWork(std::istringstream* rest, Scenario* scenario) {
  for (std::string name; *rest >> name;) {
    if (name == "some") {
      scenario->some_work = true;
    } else if (name == "any") {
      scenario->one_more = true;
    } else if (std::ranges::find(WorkloadNames(), name) != WorkloadNames().end()) {
      scenario->work.push_back(name);
    } else {
      return Fail(Code::kInvalidArgument, fmt::format("there is no workload \"{}\"", name));
    }
  }
  if (scenario->some_work == scenario->work.empty()) return {};
  return Fail(Code::kInvalidArgument, "\"work\" wants names, or \"some\" alone");
}

Status ParseKinds(std::istringstream* rest, Scenario* scenario) {
  for (std::string item; *rest >> item;) {
    if (item == "some") continue;
    const size_t colon = item.find(':');
    int64_t weight = 1;
    if (colon != std::string::npos && (!ParseNumber(std::string_view(item).substr(colon + 1), &weight) || weight < 1)) {
      return Fail(Code::kInvalidArgument, fmt::format("\"{}\": how often is a number above 0", item));
    }
    auto kind = ParseFaultKind(item.substr(0, colon));
    if (!kind) return Fail(kind.error());
    scenario->faults.push_back({*kind, static_cast<uint32_t>(weight)});
  }
  return {};
}

Status ParseSetting(const std::string& name, std::istringstream* rest, Scenario* scenario) {
  const SettingRow* row = FindSetting(name);
  if (row == nullptr) return Fail(Code::kInvalidArgument, fmt::format("there is no setting \"{}\"", name));
  std::string value;
  *rest >> value;
  const auto range = ParseRange(value);
  if (!range || range->low > range->high || range->low < row->bounds.low || range->high > row->bounds.high) {
    return Fail(Code::kInvalidArgument, fmt::format("\"{}\" is a number or a range A..B from {} to {}", name,
                                                    row->bounds.low, row->bounds.high));
  }
  scenario->ranges[name] = *range;
  return {};
}

Status ParseLine(const std::string& line, Scenario* scenario) {
  std::istringstream rest(line);
  std::string word;
  rest >> word;
  if (word == "work") return ParseWork(&rest, scenario);
  if (word == "faults") return ParseKinds(&rest, scenario);
  if (word == "seed") {
    uint64_t seed = 0;
    if (!(rest >> seed)) return Fail(Code::kInvalidArgument, "\"seed\" wants a number");
    scenario->seed = seed;
    if (!scenario->script) scenario->script.emplace();
    return {};
  }
  if (word == "fault") {
    auto fault = ParseFault(line.substr(line.find("fault") + 6));
    if (!fault) return Fail(fault.error());
    if (!scenario->script) scenario->script.emplace();
    scenario->script->push_back(std::move(*fault));
    return {};
  }
  return ParseSetting(word, &rest, scenario);
}

std::vector<std::string> DrawWork(const Scenario& scenario, uint64_t seed, Rng rng) {
  std::vector<std::string> all = WorkloadNames();
  std::erase(all, kMountWorkload);
  std::erase(all, kJobWorkload);
  std::erase(all, kGuardWorkload);
  std::erase(all, kInterfaceWorkload);
  std::erase(all, kCodingWorkload);
  std::erase(all, kRoomWorkload);
  std::erase(all, kVolumeWorkload);
  std::erase(all, kRenameWorkload);
  std::erase(all, kRereadWorkload);
  std::erase(all, kVolumeClosesWorkload);
  std::erase(all, kMountClosesWorkload);
  if (!scenario.work.empty()) {
    std::vector<std::string> work = scenario.work;
    const std::string& more = all[seed % all.size()];
    if (scenario.one_more && std::ranges::count(work, more) == 0) work.push_back(more);
    return work;
  }
  std::erase(all, kGatewayWorkload);
  if (!scenario.some_work && seed % 8 == 0) return {all[seed % all.size()], std::string(kCodingWorkload)};
  if (!scenario.some_work && scenario.faults.empty() && seed % 16 == 12) return {std::string(kRoomWorkload)};
  if (!scenario.some_work) return {all[seed % all.size()]};
  std::vector<std::string> work;
  for (const std::string& name : all) {
    if (rng.Chance(0.4)) work.push_back(name);
  }
  return work.empty() ? std::vector{all[seed % all.size()]} : work;
}

// A mount waits for ever for a chunk that has no replica left, so these destroy none.
std::vector<FaultWeight> FaultsForRoom() {
  return {{FaultKind::kDiskFull, 6}, {FaultKind::kKill, 2},  {FaultKind::kPause, 2},   {FaultKind::kIsolate, 1},
          {FaultKind::kCut, 1},      {FaultKind::kReset, 2}, {FaultKind::kFailover, 1}};
}

// Times in which the disks of all chunkservers are full, or that of the master.
void DrawShortages(Rng rng, const FaultPlan& plan, std::vector<Fault>* faults) {
  const auto seconds = [&rng](int64_t low, int64_t high) { return Nanos(rng.Range(low * 1000, high * 1000) * 1ms); };
  for (Nanos at = seconds(3, 15); at < plan.to; at += seconds(3, 15)) {
    const bool of_master = rng.Chance(0.4);
    const Nanos lasts = seconds(2, of_master ? 15 : 40);
    const std::string master = plan.masters == 1 ? "m0" : std::string(kMasterRoles[0]);
    for (size_t i = 0; i < (of_master ? 1 : plan.chunkservers); ++i) {
      Fault fault;
      fault.at = at;
      fault.kind = FaultKind::kDiskFull;
      fault.node = of_master ? master : fmt::format("s{}", i);
      fault.lasts = lasts;
      faults->insert(std::ranges::upper_bound(*faults, at, {}, &Fault::at), fault);
    }
    at += lasts;
  }
}

// Leaves no fault, or only the deaths of clients, so that waits can be checked.
void MakeCalm(bool with_deaths, Plan* plan) {
  Settings& s = plan->settings;
  s.tail_percent = s.loss_per_mille = s.corrupt_per_mille = s.late_percent = s.buggify_percent = 0;
  s.latency_us = std::min<int64_t>(s.latency_us, 1000);
  s.disk_us = std::min<int64_t>(s.disk_us, 500);
  s.sync_us = std::min<int64_t>(s.sync_us, 2000);
  std::erase_if(plan->faults, [&](const Fault& f) { return !with_deaths || f.kind != FaultKind::kFreeze; });
  for (Fault& f : plan->faults) f.kind = f.at.count() / 1'000'000 % 2 == 0 ? FaultKind::kKill : FaultKind::kPower;
}

}  // namespace

Result<Scenario> ParseScenario(std::string_view text) {
  Scenario scenario;
  std::istringstream in{std::string(text)};
  int number = 0;
  for (std::string line; std::getline(in, line);) {
    ++number;
    if (line.starts_with("# ") && scenario.about.empty()) scenario.about = line.substr(2);
    if (line.find_first_not_of(" \t") == std::string::npos || line[0] == '#') continue;
    auto parsed = ParseLine(line, &scenario);
    if (!parsed) return Fail(Code::kInvalidArgument, fmt::format("line {}: {}", number, parsed.error().message));
  }
  return scenario;
}

Result<Scenario> LoadScenario(const std::string& path) {
  std::ifstream in(path);
  if (!in) return Fail(Code::kNotFound, path + " cannot be read");
  std::ostringstream text;
  text << in.rdbuf();
  auto scenario = ParseScenario(text.str());
  if (!scenario) return Fail(scenario.error().code, path + ", " + scenario.error().message);
  return scenario;
}

Plan Draw(const Scenario& scenario, uint64_t seed) {
  const World streams({}, seed);
  Plan plan;
  plan.seed = seed;
  plan.work = DrawWork(scenario, seed, streams.Stream("work"));
  SettingRanges ranges = scenario.ranges;
  if (scenario.seed) {
    // One certain run: a setting that is newer than its file is at its mildest.
    for (const SettingRow& row : SettingRows()) ranges.try_emplace(std::string(row.name), SettingRange{row.range.low, row.range.low});
  }
  plan.settings = DrawSettings(ranges, streams);
  if (scenario.script) {
    plan.faults = *scenario.script;
    return plan;
  }
  const Settings& s = plan.settings;
  const bool room = std::ranges::count(plan.work, kRoomWorkload) > 0;
  const bool volumes = std::ranges::count(plan.work, kVolumeWorkload) > 0;
  const FaultPlan faults{.chunkservers = static_cast<size_t>(s.servers),
                         .clients = static_cast<size_t>(s.clients),
                         .masters = static_cast<size_t>(s.masters),
                         .from = 1s,
                         .to = std::chrono::seconds(s.seconds),
                         .kinds = (room || volumes) && scenario.faults.empty() ? FaultsForRoom() : scenario.faults,
                         .gap = std::chrono::milliseconds(s.gap_ms),
                         .shortest = std::chrono::milliseconds(s.shortest_ms),
                         .longest = std::chrono::seconds(s.longest_s),
                         .master_percent = s.master_percent,
                         .client_percent = s.client_percent,
                         .away = static_cast<size_t>(s.away),
                         .day = std::chrono::seconds(s.day_s)};
  plan.faults = DrawFaults(streams.Stream("faults"), faults);
  if (std::ranges::count(plan.work, kRenameWorkload) > 0 && seed % 4 == 0) MakeCalm(seed % 8 == 0, &plan);
  // Shortages stop the holder of a volume, so half of its runs have none.
  if (room || (volumes && seed % 2 == 0)) DrawShortages(streams.Stream("shortages"), faults, &plan.faults);
  if (s.late_percent > 0) DrawLate(streams.Stream("late requests"), faults, s.late_percent, &plan.faults);
  return plan;
}

std::string ToText(const Plan& plan, std::string_view about) {
  std::string text = fmt::format("# {}\nseed {}\nwork {}\n", about, plan.seed, fmt::join(plan.work, " "));
  for (const SettingRow& row : SettingRows()) text += fmt::format("{} {}\n", row.name, plan.settings.*row.value);
  for (const Fault& fault : plan.faults) text += "fault " + ToText(fault) + "\n";
  return text;
}

}  // namespace picket::sim
