#include "master/upkeep/replication/fragment_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "common/base/rng.h"
#include "master/upkeep/replication/fragment_standing.h"
#include "master/upkeep/replication/repair_room.h"
#include "master/upkeep/replication/salvage_plan.h"

namespace picket {
namespace {

class FragmentPlanner {
 public:
  using Step = RepairPlan::Step;

  explicit FragmentPlanner(const RepairCase& chunk) : chunk_(chunk), standing_(chunk) {}

  const FragmentStanding& standing() const { return standing_; }

  bool AnyLeaves() const {
    return std::ranges::any_of(chunk_.replicas, [this](const JudgedReplica& one) { return IsLeavingFragment(one); });
  }

  RepairPlan Judge() const {
    if (!IsAtRest(chunk_.record)) return {};
    const std::vector<uint32_t> lacking = standing_.Lacking();
    // A second copy of one fragment may take up the only server that could hold a lacking one.
    if (auto removal = JudgeExcess()) {
      removal->blocks_repair = !lacking.empty() && standing_.BestTargets(lacking[0]).servers.empty();
      if (lacking.empty() || removal->blocks_repair) return *removal;
    }
    if (!lacking.empty()) return JudgeLack(lacking);
    const auto misplaced = standing_.complete() && !AnyLeaves() ? standing_.FindMisplaced() : std::nullopt;
    if (!misplaced) return {};
    const bool rack = misplaced->from.overfills_rack && !misplaced->to.overfills_rack;
    RepairPlan plan = About(misplaced->index, Step::kClone);
    plan.priority = rack ? RepairPriority::kSpread : RepairPriority::kSpreadHosts;
    return plan;
  }

  RepairPlan Plan() const {
    RepairPlan judged = Judge();
    if (judged.step != Step::kClone) return judged;
    std::vector<uint32_t> indexes = standing_.Lacking();
    if (indexes.empty()) indexes.push_back(judged.index);
    // One fragment may be stuck while another can go on, for example in place of its corrupt replica.
    std::optional<RepairPlan> stuck;
    for (const uint32_t index : indexes) {
      if (!HasInputs(index)) continue;
      RepairPlan plan = PlanFor(index);
      plan.priority = judged.priority;
      if (plan.step == Step::kClone) return plan;
      if (!stuck || (plan.step == Step::kWait && stuck->step == Step::kBlocked)) stuck = std::move(plan);
    }
    return *stuck;
  }

 private:
  const Redundancy& redundancy() const { return standing_.redundancy(); }

  RepairPlan About(uint32_t index, Step step) const {
    RepairPlan plan;
    plan.step = step;
    plan.fragment = ChunkId(FragmentOf(chunk_.record, index).id());
    plan.index = index;
    plan.survivable_losses = redundancy().survivable_losses();
    return plan;
  }

  bool CanRebuild() const { return redundancy().CanBeRead(&Redundancy::confirmed); }
  bool HasInputs(uint32_t index) const {
    return CanRebuild() || !standing_.Of(index).confirmed.empty() || MaySalvage(chunk_, redundancy());
  }

  bool IsThere(ServerId id) const {
    const auto server = chunk_.servers.find(id);
    return server != chunk_.servers.end() && server->second.is_there();
  }
  // A server that is away may never answer. Its replica counts as gone, so nothing need wait for it.
  bool IsLeavingFragment(const JudgedReplica& replica) const {
    return replica.fragment && replica.worth == Worth::kLeaving && IsThere(replica.server);
  }

  RepairPlan JudgeLack(const std::vector<uint32_t>& lacking) const {
    const auto possible = std::ranges::find_if(lacking, [this](uint32_t index) { return HasInputs(index); });
    RepairPlan plan = possible == lacking.end() ? About(lacking[0], Step::kBlocked) : About(*possible, Step::kClone);
    plan.priority = plan.survivable_losses == 0 ? RepairPriority::kLastCopy : RepairPriority::kBelowGoal;
    if (plan.step == Step::kBlocked) plan.reason = WhyNoInputs();
    return plan;
  }

  std::string WhyNoInputs() const {
    if (redundancy().MayBeSalvaged()) return kSalvageFailed;
    std::set<std::string> away;
    for (const JudgedReplica& replica : chunk_.replicas) {
      const Redundancy& own = replica.fragment ? standing_.Of(replica.index) : redundancy();
      if (IsGood(replica.worth) && own.confirmed.empty()) away.insert(ToString(replica.server));
    }
    return fmt::format("{} of {} fragments are available, and a rebuild needs {}; {}",
                       redundancy().Count(&Redundancy::confirmed), redundancy().goal(), standing_.code().data,
                       away.empty() ? "see 'picket explain CHUNK'"
                                    : fmt::format("others are on servers that are down or have not reported: {}",
                                                  fmt::join(away, ", ")));
  }

  // Rules 5 and 6.
  std::optional<RepairPlan> JudgeExcess() const {
    const auto removal = [this](ServerId victim, std::optional<uint32_t> index) {
      RepairPlan plan = index ? About(*index, Step::kRemove) : RepairPlan();
      plan.step = Step::kRemove;
      plan.victim = victim;
      return plan;
    };
    for (const JudgedReplica& replica : chunk_.replicas) {
      if (!replica.fragment && MayDeleteWhole(replica)) return removal(replica.server, std::nullopt);
    }
    // One copy of a fragment at a time: the one that is being deleted may turn out to stay (F13).
    for (const JudgedReplica& replica : chunk_.replicas) {
      if (!IsLeavingFragment(replica)) continue;
      if (!MayBeOrdered(replica) || standing_.Of(replica.index).in_service.empty()) return std::nullopt;
      return removal(replica.server, replica.index);
    }
    for (uint32_t index = 0; index < standing_.code().fragments(); ++index) {
      const Redundancy& fragment = standing_.Of(index);
      if (fragment.removable() > 0) return removal(standing_.PickVictim(index, fragment.in_service), index);
    }
    return std::nullopt;
  }

  bool MayBeOrdered(const JudgedReplica& replica) const {
    return replica.reported && replica.leaving != Leaving::kOrdered && IsThere(replica.server);
  }

  bool MayDeleteWhole(const JudgedReplica& replica) const {
    if (!standing_.complete() && !PICKET_MUTANT(coded_excess)) return false;
    if ((!IsGood(replica.worth) && replica.worth != Worth::kLeaving) || !MayBeOrdered(replica)) return false;
    return !standing_.IsSafeguard(replica.server);
  }

  RepairPlan PlanFor(uint32_t index) const {
    RepairPlan plan = About(index, Step::kClone);
    const FragmentStanding::Targets targets = standing_.BestTargets(index);
    // The copy for a maintenance is temporary, and the original stays.
    const bool moves = !standing_.Of(index).confirmed.empty() && standing_.Of(index).maintained.empty();
    if (targets.servers.empty() && !moves && PlanPatch(chunk_, &plan)) return plan;
    if (targets.servers.empty() || (moves && targets.crowding > standing_.PresentCrowding(index))) {
      plan.step = Step::kBlocked;
      plan.reason = WhyNoTarget(index, targets);
      return plan;
    }
    plan.in_place = targets.in_place;
    plan.target = PickTarget(index, targets.servers);
    if (plan.target) PickSources(&plan);
    if (plan.target && plan.source) return plan;
    plan.step = Step::kWait;
    plan.reason = plan.target ? "all sources are at their limit of concurrent copies"
                              : "all possible targets are at their limit of concurrent copies";
    return plan;
  }

  std::string WhyNoTarget(uint32_t index, const FragmentStanding::Targets& targets) const {
    if (targets.servers.empty()) {
      return fmt::format("{} of {} fragments, and no server without one can take fragment {}: add a chunkserver{}",
                         redundancy().Count(&Redundancy::in_service), redundancy().goal(), index,
                         LacksRoom(chunk_, RepairPriority::kBelowGoal) ? ", or free some space" : "");
    }
    const bool rack = targets.crowding.overfills_rack && !standing_.PresentCrowding(index)->overfills_rack;
    return fmt::format(
        "fragment {0} could only move to a {1} that has its share of the chunk's fragments: add a "
        "chunkserver {2} another {1}",
        index, rack ? "rack" : "host", rack ? "in" : "on");
  }

  // None if all are busy.
  ServerId PickTarget(uint32_t index, const std::vector<ServerId>& servers) const {
    std::vector<PlacementCandidate> free;
    for (const ServerId id : servers) {
      const RepairServer& server = chunk_.servers.at(id);
      if (MayReceive(chunk_, server)) free.push_back(AsCandidate(id, server));
    }
    if (free.size() > 1) std::erase_if(free, [this](const auto& one) { return one.server == chunk_.rules.avoid; });
    PlacementRequest request;
    request.count = 1;
    request.tie = chunk_.rules.tie;
    for (const FragmentSite& site : standing_.Siblings(index)) {
      request.hosts.emplace_back(site.host);
      request.racks.emplace_back(site.rack);
    }
    const std::vector<ServerId> placed = Place(request, free);
    return placed.empty() ? ServerId() : placed[0];
  }

  // Lower is better. A target that has an input reads it from its own disk.
  auto SourceRank(ServerId id, ServerId target) const {
    return std::tuple(id == chunk_.rules.avoid, id != target, chunk_.servers.at(id).copies_out,
                      Rng(chunk_.rules.tie ^ id.value).Next());
  }

  // The best of them that is not busy, or none.
  ServerId BestSource(const std::vector<ServerId>& servers, ServerId target) const {
    ServerId best;
    for (const ServerId id : servers) {
      if (!MaySend(chunk_, chunk_.servers.at(id))) continue;
      if (!best || SourceRank(id, target) < SourceRank(best, target)) best = id;
    }
    return best;
  }

  // The servers that a rebuild reads from. Empty if too many are busy.
  std::vector<ServerId> PickInputs(uint32_t index, ServerId target) const {
    if (const ServerId whole = BestSource(redundancy().confirmed, target)) return {whole};
    std::vector<ServerId> inputs;
    for (uint32_t other = 0; other < standing_.code().fragments(); ++other) {
      const ServerId source = other == index ? ServerId() : BestSource(standing_.Of(other).confirmed, target);
      if (source) inputs.push_back(source);
    }
    if (inputs.size() < standing_.code().data) return {};
    std::ranges::sort(inputs, {}, [&](ServerId id) { return SourceRank(id, target); });
    inputs.resize(standing_.code().data);
    return inputs;
  }

  void PickSources(RepairPlan* plan) const {
    const std::vector<ServerId>& copies = standing_.Of(plan->index).confirmed;
    if (copies.empty() && (!CanRebuild() || SourcesKeepFailing(chunk_))) {
      plan->source = PickSalvageInputs(chunk_, plan).value_or(ServerId());
      return;
    }
    plan->source = BestSource(copies, plan->target);
    // A copy that just failed at its source may fail again, so decoding is tried next.
    if (!copies.empty() && (!plan->source || plan->source != chunk_.rules.avoid)) return;
    plan->inputs = PickInputs(plan->index, plan->target);
    if (!plan->inputs.empty()) plan->source = plan->inputs[0];
  }

  const RepairCase& chunk_;
  const FragmentStanding standing_;
};

}  // namespace

RepairPlan JudgeFragmentRepair(const RepairCase& chunk) { return FragmentPlanner(chunk).Judge(); }

RepairPlan PlanFragmentRepair(const RepairCase& chunk) { return FragmentPlanner(chunk).Plan(); }

Spread JudgeFragmentSpread(const RepairCase& chunk) {
  const FragmentStanding standing(chunk);
  const auto misplaced = IsAtRest(chunk.record) && standing.complete() ? standing.FindMisplaced() : std::nullopt;
  if (!misplaced) return {};
  std::set<std::string_view> hosts;
  for (const FragmentSite& site : standing.Siblings(standing.code().fragments())) hosts.insert(site.host);
  const bool rack = misplaced->from.overfills_rack && !misplaced->to.overfills_rack;
  return {rack, !rack, hosts.size()};
}

bool IsFragmentWanted(const RepairCase& chunk, const CloneFacts& clone) {
  const FragmentStanding standing(chunk);
  const std::vector<ServerId>& there = standing.Of(clone.index).in_service;
  if (clone.priority < RepairPriority::kSpread) {
    // A server that is merely expected back does not end a repair that has begun.
    return there.empty();
  }
  // A move gives way to a repair of the same chunk.
  if (!standing.Lacking().empty() || there.size() > 1) return false;
  return clone.priority == RepairPriority::kBalance || !chunk.servers.contains(clone.target) ||
         standing.CrowdingOf(clone.index, clone.target) < standing.PresentCrowding(clone.index);
}

bool MayMoveFragment(const RepairCase& chunk, uint32_t index, ServerId source, ServerId target) {
  const FragmentPlanner planner(chunk);
  const FragmentStanding& standing = planner.standing();
  if (!IsAtRest(chunk.record) || planner.AnyLeaves() || !standing.complete()) return false;
  if (!standing.CanTake(chunk.servers.at(target), index)) return false;
  // The victim is the more crowded of the two, so such a move never makes the placement worse.
  return standing.PickVictim(index, {source, target}) == source && planner.Judge().step == RepairPlan::Step::kNothing;
}

std::string NeededForFragments(const RepairCase& chunk, ServerId server) {
  const RepairServer& self = chunk.servers.at(server);
  const bool has = std::ranges::any_of(chunk.replicas, [server](const JudgedReplica& replica) {
    return replica.server == server && IsReadable(replica.worth);
  });
  if (!has && self.is_there()) return "";
  const Redundancy redundancy = RedundancyOf(chunk);
  const bool returns = self.duty == Duty::kMaintenance;
  // The server is not in service, so it has none of these.
  const auto elsewhere = static_cast<size_t>(std::ranges::count_if(redundancy.fragments, [&](const Redundancy& one) {
    return !one.in_service.empty() || (!returns && !one.maintained.empty());
  }));
  const size_t needed = returns ? redundancy.code.data + 1 : redundancy.goal();
  if (elsewhere >= needed || PICKET_MUTANT(let_go_fragments)) {
    const bool whole = std::ranges::count(redundancy.valid, server) > 0 && redundancy.in_service.empty();
    const bool safeguard = whole && !returns && FragmentStanding(chunk).IsSafeguard(server);
    return safeguard ? "too many of its fragments share a host or a rack, so its whole replica is still needed" : "";
  }
  return fmt::format("{} of {} fragments are elsewhere", elsewhere, needed);
}

}  // namespace picket
