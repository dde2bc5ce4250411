#include "master/upkeep/replication/repair_plan.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>

#include "common/base/block.h"
#include "common/base/mutation.h"
#include "common/base/rng.h"
#include "master/upkeep/replication/fragment_plan.h"
#include "master/upkeep/replication/repair_room.h"
#include "master/upkeep/replication/salvage_plan.h"

namespace picket {
namespace {

struct Standing : Redundancy {
  size_t unseen = 0;                    // servers in maintenance that were not seen yet, and may have a replica
  std::map<std::string, size_t> racks;  // of those that are there: how many in each
  std::map<std::string, size_t> hosts;  // the same
};

bool MayBeCopied(const record::Chunk& record) {
  return record.inode() != 0 && !record.integrity() && (record.sealed() || PICKET_MUTANT(repair_sealed_only));
}

Standing StandingOf(const RepairCase& chunk) {
  Standing out{RedundancyOf(chunk)};
  for (const ServerId id : out.in_service) {
    ++out.racks[chunk.servers.at(id).rack];
    ++out.hosts[chunk.servers.at(id).host];
  }
  if (out.in_service.size() >= out.factor) return out;  // as nearly all: no walk over thousands of servers
  // A server that leaves waits until the goal is met elsewhere for certain (departure_plan.h): no guess serves it.
  if (out.decommissioning > 0 && !PICKET_MUTANT(repair_for_leaving)) return out;
  out.unseen = static_cast<size_t>(std::ranges::count_if(
      chunk.servers, [](const auto& s) { return s.second.unseen && s.second.duty == Duty::kMaintenance; }));
  return out;
}

// So many are needed beside those of servers that may be away for a while.
size_t NeededInService(const RepairCase& chunk, const Standing& standing) {
  const size_t goal = chunk.record.replication();
  const size_t min = std::min<size_t>(chunk.rules.min_write_replicas, goal);
  return std::max(min, goal - std::min(goal, standing.maintained.size() + standing.unseen));
}

bool HasRoomFor(const RepairCase& chunk, const RepairServer& server) {
  return server.is_there() && server.in_service() &&
         RoomForCopy(server, RepairPriority::kSpread) >= chunk.record.length();
}

bool LiesOnTooFewHosts(const RepairCase& chunk, const Standing& standing) {
  if (standing.hosts.size() >= chunk.record.replication() || PICKET_MUTANT(repair_hosts)) return false;
  if (standing.hosts.size() >= chunk.servers.hosts) return false;
  return std::ranges::any_of(chunk.servers, [&](const auto& s) {
    return HasRoomFor(chunk, s.second) && !standing.hosts.contains(s.second.host);
  });
}

bool LiesInOneRack(const RepairCase& chunk, const Standing& standing) {
  if (chunk.record.replication() < 2 || standing.racks.size() != 1 || chunk.servers.racks == 1) return false;
  return std::ranges::any_of(chunk.servers, [&](const auto& s) {
    return HasRoomFor(chunk, s.second) && s.second.rack != standing.racks.begin()->first;
  });
}

// By what is left, wherever it is.
RepairPriority PriorityOf(const RepairCase& chunk, const Standing& standing) {
  const size_t there = standing.confirmed.size();
  if (there >= chunk.record.replication()) return RepairPriority::kBelowGoal;
  if (standing.survivable_losses() == 0) return RepairPriority::kLastCopy;
  const uint32_t min = std::min(chunk.rules.min_write_replicas, chunk.record.replication());
  return there < min ? RepairPriority::kBelowMin : RepairPriority::kBelowGoal;
}

// Rule 5. It leaves the chunk on as many hosts as its goal allows, so spreading and removal never undo each other.
ServerId PickVictim(const RepairCase& chunk, const Standing& standing) {
  const auto rank = [&](ServerId id) {
    const RepairServer& server = chunk.servers.at(id);
    const size_t in_rack = standing.racks.at(server.rack);
    const uint64_t per_mille = UsedPerMille(server);
    const bool leaves_one_rack = in_rack == 1 && standing.racks.size() == 2 && !PICKET_MUTANT(excess_rack);
    const size_t on_host = PICKET_MUTANT(excess_host) ? 0 : standing.hosts.at(server.host);
    return std::tuple(leaves_one_rack, -static_cast<int64_t>(on_host),
                      PICKET_MUTANT(excess_rack) ? 0 : -static_cast<int64_t>(in_rack), -FillOf(server),
                      -static_cast<int64_t>(per_mille), id);
  };
  return *std::ranges::min_element(standing.in_service, {}, rank);
}

const JudgedReplica* WhoLeaves(const RepairCase& chunk) {
  const auto found = std::ranges::find(chunk.replicas, Worth::kLeaving, &JudgedReplica::worth);
  return found == chunk.replicas.end() ? nullptr : &*found;
}

std::string WhyNoSource(const RepairCase& chunk, const Standing& standing) {
  if (standing.MayBeSalvaged()) return kSalvageFailed;
  if (standing.awaited.empty()) return "no valid replica is left: see 'picket explain CHUNK'";
  if (std::ranges::all_of(standing.awaited, [&chunk](ServerId id) { return chunk.servers.at(id).is_there(); })) {
    return "waiting for the next heartbeat of the live servers that hold it: " + ListOfServers(standing.awaited);
  }
  return "the remaining replicas are on servers that are down or have not reported: " + ListOfServers(standing.awaited);
}

RepairPlan Judge(const RepairCase& chunk, const Standing& standing) {
  RepairPlan plan;
  // A grant or a recovery that has no replica to work with would never end.
  if (!IsAtRest(chunk.record) && !(MayBeCopied(chunk.record) && standing.missing() && MaySalvage(chunk, standing))) {
    return plan;
  }
  plan.survivable_losses = standing.survivable_losses();
  const size_t goal = chunk.record.replication();
  const size_t there = standing.in_service.size();
  if (there + standing.awaited.size() < NeededInService(chunk, standing) || PICKET_MUTANT(repair_below_goal)) {
    const bool has_source = !standing.confirmed.empty() || MaySalvage(chunk, standing);
    plan.priority = PriorityOf(chunk, standing);
    plan.step = has_source ? RepairPlan::Step::kClone : RepairPlan::Step::kBlocked;
    if (has_source) return plan;
    plan.reason = WhyNoSource(chunk, standing);
    return plan;
  }
  if (there >= goal && LiesInOneRack(chunk, standing)) {
    plan.priority = RepairPriority::kSpread;
    plan.step = RepairPlan::Step::kClone;
    return plan;
  }
  if (there >= goal && LiesOnTooFewHosts(chunk, standing)) {
    plan.priority = RepairPriority::kSpreadHosts;
    plan.step = RepairPlan::Step::kClone;
    return plan;
  }
  // One at a time: whoever is being deleted counts as gone, and may turn out not to be (F13). If its order got lost, it
  // is the one to be ordered again.
  const JudgedReplica* leaves = WhoLeaves(chunk);
  if (leaves != nullptr && !PICKET_MUTANT(excess_one_by_one)) {
    const auto server = chunk.servers.find(leaves->server);
    if (there < goal || !leaves->reported || server == chunk.servers.end() || !server->second.is_there()) return plan;
    plan.step = RepairPlan::Step::kRemove;
    plan.victim = leaves->server;
    return plan;
  }
  if (standing.removable() > 0 || (there > 1 && PICKET_MUTANT(excess_goal))) {
    plan.step = RepairPlan::Step::kRemove;
    plan.victim = PickVictim(chunk, standing);
  }
  return plan;
}

std::optional<ServerId> PickSource(const RepairCase& chunk, const Standing& standing) {
  std::vector<ServerId> left = standing.confirmed;
  std::erase_if(left, [&](ServerId id) {
    return !MaySend(chunk, chunk.servers.at(id)) && !PICKET_MUTANT(repair_per_source);
  });
  if (left.empty()) return std::nullopt;
  return *std::ranges::min_element(left, {}, [&](ServerId id) {
    return std::tuple(id == chunk.rules.avoid, chunk.servers.at(id).copies_out,
                      Rng(chunk.rules.tie ^ id.value).Next(), id);
  });
}

bool IsBusy(const RepairCase& chunk, const RepairServer& server) {
  return !MayReceive(chunk, server) && !PICKET_MUTANT(repair_per_target);
}

// Of the servers that `may` be the target the best; `busy`: of those that are, but have enough to do.
template <class May>
std::optional<ServerId> PickAmong(const RepairCase& chunk, const Standing& standing, May may, bool* busy) {
  PlacementRequest request;
  request.count = 1;
  request.chunk_bytes = chunk.record.length();
  request.tie = chunk.rules.tie;
  for (const auto& [rack, replicas] : standing.racks) request.racks.insert(request.racks.end(), replicas, rack);
  for (const auto& [host, replicas] : standing.hosts) request.hosts.insert(request.hosts.end(), replicas, host);
  std::vector<PlacementCandidate> free, others;
  const RepairPriority priority = PriorityOf(chunk, standing);
  for (const auto& [id, s] : chunk.servers) {
    if (!may(id, s) || RoomForCopy(s, priority) < request.chunk_bytes) continue;
    (IsBusy(chunk, s) ? others : free).push_back(AsCandidate(id, s));
  }
  for (const bool avoid : {true, false}) {
    if (avoid) request.exclude.push_back(chunk.rules.avoid);
    if (!avoid) request.exclude.clear();
    const auto placed = Place(request, free);
    if (!placed.empty()) return placed[0];
  }
  *busy = *busy || !Place(request, others).empty();
  return std::nullopt;
}

bool HasFreeSlot(const RepairCase& chunk, size_t copies, size_t large) {
  return copies < chunk.rules.max_copies_per_server && (chunk.record.length() <= kBlockSize || large < kMaxLargeCopiesPerServer);
}

// Whether a chunk that is not coded still needs the copy.
bool IsReplicaWanted(const RepairCase& chunk, const CloneFacts& clone, const Standing& standing) {
  const bool spread = (clone.priority == RepairPriority::kSpread && LiesInOneRack(chunk, standing)) ||
                      (clone.priority == RepairPriority::kSpreadHosts && LiesOnTooFewHosts(chunk, standing));
  const bool balance = clone.priority == RepairPriority::kBalance;
  const size_t enough = balance ? chunk.record.replication() + size_t{1} : NeededInService(chunk, standing);
  return standing.in_service.size() < enough || spread || PICKET_MUTANT(clone_goal_met);
}

}  // namespace

Redundancy RedundancyOf(const RepairCase& chunk) {
  return JudgeRedundancy(chunk.record, chunk.replicas, [&chunk](ServerId id) {
    const auto server = chunk.servers.find(id);
    return server == chunk.servers.end() ? ServerAvailability{.missed = true} : ServerAvailability(server->second);
  });
}

PlacementCandidate AsCandidate(ServerId id, const RepairServer& s) {
  return {id, s.rack, s.is_there() && s.in_service(), s.total_bytes, s.free_bytes,
          s.recent_creations + static_cast<uint32_t>(s.copies_in), false, s.host, "", static_cast<uint32_t>(s.large_in)};
}

uint64_t UsedPerMille(const RepairServer& server) {
  const uint64_t used = server.total_bytes - std::min(server.free_bytes, server.total_bytes);
  return used / std::max<uint64_t>(server.total_bytes / 1000, 1);
}

bool IsReplaceable(const JudgedReplica& replica, Version current) {
  if (replica.worth != Worth::kStale) return false;
  return replica.version < current || (replica.version == current && replica.state != proto::SEALED);
}

bool MaySend(const RepairCase& chunk, const RepairServer& server) {
  return HasFreeSlot(chunk, server.copies_out, server.large_out);
}

bool MayReceive(const RepairCase& chunk, const RepairServer& server) {
  return HasFreeSlot(chunk, server.copies_in, server.large_in) && !AwaitsSpaceReport(server, chunk.record.length());
}

bool IsAtRest(const record::Chunk& record) {
  return MayBeCopied(record) && (record.minted() == record.current() || PICKET_MUTANT(repair_at_rest));
}

Elsewhere CountElsewhere(const RepairCase& chunk, ServerId server) {
  Standing standing = StandingOf(chunk);
  std::erase(standing.in_service, server);
  std::erase(standing.maintained, server);
  return {standing.in_service.size(), standing.maintained.size()};
}

std::optional<ServerId> VictimWith(const RepairCase& chunk, ServerId target) {
  Standing standing = StandingOf(chunk);
  const RepairPlan now = Judge(chunk, standing);
  if (!IsAtRest(chunk.record) || now.step != RepairPlan::Step::kNothing || WhoLeaves(chunk) != nullptr) {
    return std::nullopt;
  }
  if (standing.in_service.size() != chunk.record.replication()) return std::nullopt;
  standing.in_service.push_back(target);
  ++standing.racks[chunk.servers.at(target).rack];
  ++standing.hosts[chunk.servers.at(target).host];
  return PickVictim(chunk, standing);
}

Spread JudgeSpread(const RepairCase& chunk) {
  if (chunk.record.has_coding()) return JudgeFragmentSpread(chunk);
  const Standing standing = StandingOf(chunk);
  if (!IsAtRest(chunk.record) || standing.in_service.size() < chunk.record.replication()) return {};
  return {LiesInOneRack(chunk, standing), LiesOnTooFewHosts(chunk, standing), standing.hosts.size()};
}

RepairPlan JudgeRepair(const RepairCase& chunk) {
  return chunk.record.has_coding() ? JudgeFragmentRepair(chunk) : Judge(chunk, StandingOf(chunk));
}

RepairPlan PlanRepair(const RepairCase& chunk) {
  if (chunk.record.has_coding()) return PlanFragmentRepair(chunk);
  const Standing standing = StandingOf(chunk);
  RepairPlan plan = Judge(chunk, standing);
  if (plan.step != RepairPlan::Step::kClone) return plan;
  const bool salvages = standing.confirmed.empty() || SourcesKeepFailing(chunk);
  const auto source = salvages ? PickSalvageInputs(chunk, &plan) : PickSource(chunk, standing);
  const bool new_rack = plan.priority == RepairPriority::kSpread;
  const bool new_host = plan.priority == RepairPriority::kSpreadHosts;
  const bool spread = new_rack || new_host;
  const auto holds = [&](ServerId id) {
    return std::ranges::any_of(chunk.replicas, [&](const JudgedReplica& r) { return r.server == id; }) &&
           !PICKET_MUTANT(repair_new_holder);
  };
  const auto helps = [&](const RepairServer& server) {
    return (!new_rack || !standing.racks.contains(server.rack)) && (!new_host || !standing.hosts.contains(server.host));
  };
  bool busy = false;
  auto target = PickAmong(chunk, standing, [&](ServerId id, const RepairServer& server) {
    return !holds(id) && helps(server);
  }, &busy);
  if (!target && !busy && !new_rack) {
    target = PickAmong(chunk, standing, [&](ServerId id, const RepairServer& server) {
      return helps(server) && std::ranges::any_of(chunk.replicas, [&](const JudgedReplica& r) {
        return r.server == id && (IsReplaceable(r, Version(chunk.record.current())) || PICKET_MUTANT(repair_replaceable));
      });
    }, &busy);
    plan.in_place = target.has_value();
  }
  if (target && source) {
    plan.source = *source;
    plan.target = *target;
    return plan;
  }
  if (target || busy) {
    plan.step = RepairPlan::Step::kWait;
    plan.reason = source ? "all possible targets are at their limit of concurrent copies"
                         : "all sources are at their limit of concurrent copies";
    return plan;
  }
  if (spread) return RepairPlan();  // nothing is in danger but a whole rack or host
  if (PlanPatch(chunk, &plan)) return plan;
  plan.step = RepairPlan::Step::kBlocked;
  const std::string full = DescribeNoRoom(chunk.servers, chunk.record.length(), plan.priority);
  plan.reason = std::to_string(standing.in_service.size()) + " of " + std::to_string(chunk.record.replication()) +
                " replicas, and no other server can take one" + (full.empty() ? "" : "; no free space: " + full);
  return plan;
}

CloneWorth JudgeClone(const RepairCase& chunk, const CloneFacts& clone, bool source_up, bool target_up,
                      std::string* why) {
  const bool may_go_on = clone.salvage != 0 ? MayBeCopied(chunk.record) : IsAtRest(chunk.record);
  if (!may_go_on || !IsCopyOf(chunk.record, clone)) {
    *why = "the chunk has changed";
    return CloneWorth::kNotWanted;
  }
  const Standing standing = StandingOf(chunk);
  const Redundancy& copied = clone.fragment ? standing.fragments.at(clone.index) : standing;
  if (std::ranges::count(copied.in_service, clone.target) > 0) return CloneWorth::kWanted;  // its answer is on the way
  if (!(clone.fragment ? IsFragmentWanted(chunk, clone) : IsReplicaWanted(chunk, clone, standing))) {
    *why = "enough replicas are there again";
    return CloneWorth::kNotWanted;
  }
  const auto target = chunk.servers.find(clone.target);
  if (!target_up || target == chunk.servers.end() || !target->second.in_service()) {
    *why = "its target " + ToString(clone.target) + " is lost";
    return CloneWorth::kReplan;
  }
  if (!clone.inputs.empty()) return CloneWorth::kWanted;  // the target turns to other inputs by itself
  const bool has = std::ranges::any_of(chunk.replicas, [&](const JudgedReplica& r) {
    return r.server == clone.source && r.fragment == clone.fragment && IsGood(r.worth);
  });
  if (!source_up || !has) {
    *why = "its source " + ToString(clone.source) + " is lost";
    return CloneWorth::kReplan;
  }
  return CloneWorth::kWanted;
}

bool IsCopyOf(const record::Chunk& record, Version version, uint64_t length, uint32_t digest) {
  if (PICKET_MUTANT(clone_version)) return true;
  return record.inode() != 0 && record.sealed() && record.current() == version.value && record.length() == length &&
         record.digest() == digest;
}

bool IsCopyOf(const record::Chunk& record, const CloneFacts& clone) {
  if (!clone.fragment) return !record.has_coding() && IsCopyOf(record, clone.version, clone.length, clone.digest);
  // A fragment never changes, and its ID is used once.
  return record.inode() != 0 &&
         std::ranges::count(record.coding().fragments(), clone.fragment.value, &proto::Coding::Fragment::id) > 0;
}

}  // namespace picket
