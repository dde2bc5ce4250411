#include "master/upkeep/replication/salvage_plan.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "common/base/rng.h"

namespace picket {
namespace {

constexpr uint32_t kFailuresBeforeSalvage = 3;

bool IsSalvageInput(const RepairCase& chunk, const JudgedReplica& replica) {
  const auto server = chunk.servers.find(replica.server);
  return (replica.damaged || IsReadable(replica.worth)) && server != chunk.servers.end() &&
         server->second.liveness != Liveness::kDead;
}

}  // namespace

uint64_t SalvageKey(const RepairCase& chunk) {
  uint64_t key = 0;
  for (const JudgedReplica& replica : chunk.replicas) {
    if (!IsSalvageInput(chunk, replica)) continue;
    const uint64_t marked = replica.damaged ? 1 : 0;
    for (const uint64_t part : {replica.server.value, replica.session, replica.instance.value, marked}) {
      key = Rng(key ^ part).Next();
    }
  }
  return key | 1U;
}

bool MaySalvage(const RepairCase& chunk, const Redundancy& redundancy) {
  if (!redundancy.MayBeSalvaged() || PICKET_MUTANT(repair_salvages)) return false;
  return SalvageKey(chunk) != chunk.rules.failed_salvage;
}

bool SourcesKeepFailing(const RepairCase& chunk) {
  const RepairRules& rules = chunk.rules;
  if (rules.failures < kFailuresBeforeSalvage || (rules.failures - kFailuresBeforeSalvage) % 2 != 0) return false;
  const auto has_failed = [&rules](const JudgedReplica& r) { return r.server == rules.avoid && IsGood(r.worth); };
  return std::ranges::any_of(chunk.replicas, has_failed) && SalvageKey(chunk) != rules.failed_salvage;
}

std::optional<ServerId> PickSalvageInputs(const RepairCase& chunk, RepairPlan* plan) {
  std::vector<ServerId> inputs;
  for (const JudgedReplica& replica : chunk.replicas) {
    if (!IsSalvageInput(chunk, replica) || std::ranges::count(inputs, replica.server) > 0) continue;
    if (!MaySend(chunk, chunk.servers.at(replica.server))) return std::nullopt;
    inputs.push_back(replica.server);
  }
  if (inputs.empty()) return std::nullopt;
  plan->inputs = std::move(inputs);
  plan->salvage = SalvageKey(chunk);
  return plan->inputs.front();
}

bool PlanPatch(const RepairCase& chunk, RepairPlan* plan) {
  if (chunk.rules.failures >= kFailuresBeforeSalvage || PICKET_MUTANT(patch_without_room)) return false;
  if (SalvageKey(chunk) == chunk.rules.failed_salvage) return false;
  const Version version(plan->fragment ? chunk.record.coding().version() : chunk.record.current());
  ServerId target;
  for (const JudgedReplica& replica : chunk.replicas) {
    if (!replica.damaged || replica.fragment != plan->fragment || replica.version != version) continue;
    const auto server = chunk.servers.find(replica.server);
    if (server == chunk.servers.end() || !server->second.is_there() || !server->second.in_service()) continue;
    if (!target || target == chunk.rules.avoid) target = replica.server;
  }
  if (!target) return false;
  const auto source = MayReceive(chunk, chunk.servers.at(target)) ? PickSalvageInputs(chunk, plan) : std::nullopt;
  plan->step = source ? RepairPlan::Step::kClone : RepairPlan::Step::kWait;
  plan->reason = source ? "" : "its servers are at their limit of concurrent copies";
  plan->source = source.value_or(ServerId());
  plan->target = target;
  plan->in_place = true;
  return true;
}

}  // namespace picket
