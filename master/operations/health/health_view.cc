#include "master/operations/health/health_view.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"

namespace picket {
namespace {

constexpr std::string_view kMayBeUnadopted =
    "it may be among the fragments or copies that are newer than the master's metadata: see 'picket admin adopt "
    "--dry-run'";

// Whether the return of the servers in `may_have` could make a chunk readable. Nothing is known about what an unheard
// server has, so that always counts. So does a damaged fragment, whose intact blocks a salvage could use.
bool MayBecomeReadable(const ChunkFinding& finding, const std::vector<JudgedReplica>& replicas,
                       const ServersNow& servers) {
  if (!servers.unheard.empty() && !finding.may_have.empty()) return true;
  const auto expected = [&servers](ServerId server) { return !servers.gone.contains(server); };
  const auto whole = [&](const JudgedReplica& replica) {
    return !replica.fragment && IsReadable(replica.worth) && expected(replica.server);
  };
  const auto within_reach = [&](const Redundancy& fragment) {
    return fragment.readable > 0 || !fragment.damaged.empty() || std::ranges::any_of(fragment.offline, expected);
  };
  return std::ranges::any_of(replicas, whole) ||
         std::cmp_greater_equal(std::ranges::count_if(finding.fragments, within_reach), finding.code.data);
}

// A decommissioned server may be switched off at any moment, so it does not count.
Margin PresentMargin(const std::vector<JudgedReplica>& replicas, const ErasureCode& code,
                     const RepairServers& servers) {
  std::vector<PlacedReplica> placed;
  placed.reserve(replicas.size());
  for (const JudgedReplica& replica : replicas) {
    const auto found = servers.find(replica.server);
    if (found == servers.end() || !IsReadable(replica.worth)) continue;
    const RepairServer& server = found->second;
    if (server.liveness == Liveness::kDead && !PICKET_MUTANT(verdict_counts_dead)) continue;
    if (server.duty == Duty::kLetGo) continue;
    placed.push_back({replica.server, server.host, server.rack, static_cast<bool>(replica.fragment), replica.index});
  }
  return MarginOf(placed, code.data);
}

}  // namespace

ServersNow HealthView::Servers(std::set<ServerId> gone) const {
  ServersNow now;
  now.all = repair_.Servers();
  now.gone = std::move(gone);
  now.layout = servers_.Layout();
  std::set<std::string> racks, hosts;
  for (const auto& [id, server] : now.all) {
    if (server.is_there()) racks.insert(server.rack);
    if (server.is_there()) hosts.insert(server.host);
    if (!server.reported && !now.gone.contains(id)) now.unheard.push_back(id);
  }
  for (const auto& [id, server] : known_.all()) {
    if (!now.all.contains(id) && !now.gone.contains(id)) now.unheard.push_back(id);
  }
  now.several_racks = racks.size() > 1;
  now.several_hosts = hosts.size() > 1;
  return now;
}

ChunkFinding HealthView::Judge(const ChunkRow& chunk, const ServersNow& servers) const {
  const std::vector<JudgedReplica> replicas = view_.Replicas(chunk.id, &chunk.record);
  ChunkFinding finding{
      JudgeRedundancy(chunk.record, replicas, [this](ServerId server) { return view_.AvailabilityOf(server); })};
  finding.may_have = finding.offline;
  std::erase_if(finding.may_have, [&servers](ServerId server) { return servers.gone.contains(server); });
  if (finding.missing()) {
    std::vector<ServerId> others = servers.unheard;
    for (const ServerId server : finding.may_have) std::erase(others, server);
    finding.may_have.insert(finding.may_have.end(), others.begin(), others.end());
  }
  if (finding.coded() && finding.missing() && !MayBecomeReadable(finding, replicas, servers)) {
    finding.may_have.clear();
  }
  finding.may_be_unadopted =
      finding.missing() && unadopted_.MayInclude(chunk.record, servers.gone) && !PICKET_MUTANT(lost_while_unadopted);
  finding.awaits_salvage = finding.missing() && (finding.coded() || finding.damaged.size() > 1) &&
                           finding.MayBeSalvaged() && !repairer_.IsBeyondSalvage(chunk.id);
  const bool may_return = !finding.may_have.empty() || finding.awaits_adoption() || finding.awaits_salvage;
  finding.state = JudgeHealth(chunk.record, finding, may_return);
  if ((servers.several_racks || servers.several_hosts) && finding.state == proto::Health::HEALTHY) {
    const Spread spread = JudgeSpread(RepairCase{chunk.record, replicas, servers.all, RepairRules()});
    finding.in_one_rack = spread.in_one_rack;
    finding.on_too_few_hosts = spread.on_too_few_hosts;
    finding.on_one_host = spread.on_too_few_hosts && spread.hosts == 1;
  }
  if (!finding.unreadable()) finding.margin = PresentMargin(replicas, finding.code, servers.all);
  finding.promised = PromisedMargin(chunk.record, servers.layout);
  return finding;
}

Status HealthView::CheckNotLost(ChunkId chunk) const {
  const bool salvage_failed = repairer_.IsBeyondSalvage(chunk);
  if (!salvage_failed && (!servers_.AbsentAreDead() || !locations_.Of(chunk).empty())) return {};
  const auto record = repair_.Record(chunk);
  if (!record || !*record || (!salvage_failed && (*record)->has_coding())) return {};
  std::set<ServerId> decommissioned;
  for (const auto& [id, duty] : servers_.duties()) {
    if (duty == Duty::kLetGo) decommissioned.insert(id);
  }
  if (Judge({chunk, **record}, Servers(std::move(decommissioned))).state != proto::Health::LOST) return {};
  const std::string name = ToString(chunk);
  const char* const why = salvage_failed ? "one of its blocks is intact in no copy" : "no server has a replica of it";
  return Fail(Error(salvage_failed ? Code::kCorrupt : Code::kIntegrity, "chunk " + name + " cannot be changed: " + why)
                  .WithNextStep("mend it with 'picket chunk mend'; see 'picket explain " + name + "'"));
}

bool HealthView::AwaitsDeletion(ChunkId garbage) const {
  return std::ranges::any_of(locations_.Of(garbage), [this](const Replica& replica) {
    return servers_.LivenessOf(replica.server) == Liveness::kLive;
  });
}

bool HealthView::OnlyDeletedFileHas(const ChunkRow& chunk) const {
  if (PICKET_MUTANT(verdict_writes_off)) return true;
  const auto file = coding_.names.Get(InodeId(chunk.record.inode()));
  if (!file || !Namespace::IsDetached(file->inode)) return false;
  const auto references = coding_.chunks.References(chunk.id);
  return references && *references <= 1 && coding_.names.snapshots().CheckOwn(chunk.id, chunk.record).has_value();
}

std::string HealthView::NameOf(ServerId id) const {
  if (const Server* server = servers_.Find(id)) {
    const Liveness liveness = servers_.LivenessOf(*server);
    const std::string_view state =
        liveness == Liveness::kLive && !server->reported ? "reporting" : LivenessName(liveness);
    return fmt::format("{} at {} ({})", ToString(id), server->endpoint.ToString(), state);
  }
  const auto known = known_.all().find(id);
  if (known == known_.all().end()) return ToString(id) + " (never seen)";
  return fmt::format("{} at {}:{} (not registered)", ToString(id), known->second.hop().host(),
                     known->second.hop().port());
}

std::string HealthView::NamesOf(const std::vector<ServerId>& servers, size_t most) const {
  std::vector<std::string> names;
  for (const ServerId server : servers) {
    if (names.size() < most) names.push_back(NameOf(server));
  }
  std::string text = fmt::format("{}", fmt::join(names, ", "));
  return servers.size() > most ? fmt::format("{} and {} more", text, servers.size() - most) : text;
}

std::string HealthView::Leftovers(const ChunkRow& chunk) const {
  size_t counts[kWorths] = {};
  size_t away = 0;
  size_t corrupt = 0;
  for (const Replica& replica : locations_.Of(chunk.id)) {
    if (servers_.LivenessOf(replica.server) == Liveness::kDead) {
      ++away;
    } else if (replica.state == proto::CORRUPT) {
      ++corrupt;
    } else {
      ++counts[static_cast<size_t>(view_.Judge(chunk.id, &chunk.record, replica))];
    }
  }
  std::vector<std::string> parts;
  if (corrupt > 0) parts.push_back(fmt::format("{} corrupt", corrupt));
  for (size_t i = 0; i < kWorths; ++i) {
    if (counts[i] > 0) parts.push_back(fmt::format("{} {}", counts[i], WorthName(static_cast<Worth>(i))));
  }
  if (away > 0) parts.push_back(fmt::format("{} on dead servers", away));
  return parts.empty() ? "no server has reported a replica" : fmt::format("known replicas: {}", fmt::join(parts, ", "));
}

std::string HealthView::RepairOf(const ChunkRow& chunk) const {
  if (!chunk.record.sealed() || chunk.record.integrity()) return "";
  if (const Clone* clone = clones_.Find(chunk.id)) {
    const CloneFacts& copy = clone->facts;
    if (!copy.fragment) return fmt::format("being copied to {}", NameOf(copy.target));
    return fmt::format("fragment {} is being {} {}", copy.index, copy.inputs.empty() ? "copied to" : "rebuilt on",
                       NameOf(copy.target));
  }
  const RepairServers servers = repair_.Servers();
  const std::vector<JudgedReplica> replicas = view_.Replicas(chunk.id, &chunk.record);
  const RepairPlan plan = PlanRepair(RepairCase{chunk.record, replicas, servers, RepairRules()});
  const std::string_view work = chunk.record.has_coding() ? "repair" : "re-replication";
  switch (plan.step) {
    case RepairPlan::Step::kNothing:
      if (chunk.record.minted() != chunk.record.current()) return "it is being reopened for writing";
      return "";
    case RepairPlan::Step::kRemove:
      return fmt::format("over-replicated: the replica on {} will be deleted", NameOf(plan.victim));
    case RepairPlan::Step::kBlocked:
      return fmt::format("{} is blocked: {}", work, plan.reason);
    case RepairPlan::Step::kWait:
      return fmt::format("queued for {}: {}", work, plan.reason);
    case RepairPlan::Step::kClone:
      break;
  }
  const std::string state = repairer_.State();
  if (state != "running") return fmt::format("{} is paused: {}", work, state);
  std::string text = fmt::format("queued for {} ({})", work, RepairPriorityName(plan.priority));
  const RepairQueue& queue = repairer_.queue();
  if (const auto before = queue.Before(chunk.id, kCounted)) {
    text += fmt::format(", behind {}{} other chunks", *before == kCounted ? "at least " : "", *before);
  }
  if (queue.Contains(chunk.id) && queue.failures(chunk.id) > 0) {
    text += fmt::format("; failed attempts: {}", queue.failures(chunk.id));
  }
  return text;
}

std::string HealthView::DescribeFragments(const ChunkRow& chunk, const ChunkFinding& finding) const {
  const std::vector<JudgedReplica> replicas = view_.Replicas(chunk.id, &chunk.record);
  std::vector<std::string> lacking;
  for (uint32_t index = 0; index < finding.fragments.size(); ++index) {
    if (finding.fragments[index].readable > 0) continue;
    std::vector<std::string> places;
    for (const JudgedReplica& replica : replicas) {
      if (!replica.fragment || replica.index != index) continue;
      const std::string_view defect = replica.state == proto::CORRUPT ? "corrupt" : WorthName(replica.worth);
      places.push_back(IsReadable(replica.worth) ? "on " + NameOf(replica.server)
                                                 : fmt::format("({}) on {}", defect, NameOf(replica.server)));
    }
    lacking.push_back(places.empty() ? fmt::format("{} (no server has reported it)", index)
                                     : fmt::format("{} {}", index, fmt::join(places, " and ")));
  }
  return fmt::format("{} of {} fragments, and {} needs {}; lacking: fragment {}", finding.Count(&Redundancy::readable),
                     finding.goal(), finding.code.Name(), finding.code.data, fmt::join(lacking, ", fragment "));
}

std::string HealthView::PlacementReason(const ChunkRow& chunk, const ChunkFinding& finding) const {
  const bool by_host = finding.on_too_few_hosts || finding.misplaced(kHostLevel);
  const bool by_rack = finding.in_one_rack || finding.misplaced(kRackLevel);
  std::string text;
  if (finding.misplaced(kServerLevel)) {
    text = "it depends on a decommissioned server, or one server has several of its fragments";
  } else if (!by_host && !by_rack) {
    return "";
  } else if (finding.coded()) {
    text = fmt::format("too many of its fragments are {}", by_host ? "on one host" : "in one rack");
  } else if (by_host && finding.margin[kHostLevel] == 0) {
    text = "all its replicas are on one host";
  } else {
    text =
        by_rack ? "all its replicas are in one rack" : "some of its replicas share a host while another host has none";
  }
  if (const std::string repair = RepairOf(chunk); !repair.empty()) return fmt::format("{}; {}", text, repair);
  if (!chunk.record.sealed()) return text + "; it will be moved once it is sealed";
  return finding.misplaced() ? text + "; no running chunkserver with free space is a better place" : text;
}

std::string HealthView::CodedReason(const ChunkRow& chunk, const ChunkFinding& finding) const {
  if (finding.lacking() == 0) return PlacementReason(chunk, finding);
  std::string text = DescribeFragments(chunk, finding);
  if (finding.state == proto::Health::UNDER_GOAL) {
    const std::string repair = RepairOf(chunk);
    if (finding.readable > 0) text += "; it also has a whole replica";
    return fmt::format(
        "{}; {}", text,
        repair.empty() ? "rebuilding is delayed in case their servers return (repair_grace, or maintenance)" : repair);
  }
  if (finding.ahead > 0) return text + "; some are newer than the master's metadata: see 'picket admin adopt --dry-run'";
  if (finding.may_be_unadopted) text += fmt::format("; {}", kMayBeUnadopted);
  if (finding.state == proto::Health::LOST) return text + "; too few intact ones are left on any server, live or dead";
  std::vector<ServerId> unnamed = finding.may_have;
  std::erase_if(unnamed, [&finding](ServerId server) { return std::ranges::count(finding.offline, server) > 0; });
  return unnamed.empty() ? text : fmt::format("{}; possibly on {}", text, NamesOf(unnamed, finding.goal()));
}

std::string HealthView::Reason(const ChunkRow& chunk, const ChunkFinding& finding) const {
  if (finding.awaits_salvage && finding.state == proto::Health::MISSING) {
    const std::string what = finding.coded() ? DescribeFragments(chunk, finding) : "every replica has damaged blocks";
    const std::string repair = RepairOf(chunk);
    return fmt::format("{}; reads and repair combine the intact blocks{}{}", what, repair.empty() ? "" : "; ", repair);
  }
  if (finding.coded() && finding.state != proto::Health::CONTRADICTORY) return CodedReason(chunk, finding);
  switch (finding.state) {
    case proto::Health::UNDER_GOAL: {
      const std::string repair = RepairOf(chunk);
      const std::string what = fmt::format("{} of {} replicas", finding.readable, chunk.record.replication());
      if (!repair.empty()) return fmt::format("{}; {}", what, repair);
      if (!chunk.record.sealed()) {
        return what + "; it will be re-replicated once it is sealed, or within minutes if it stays open";
      }
      return what + "; re-replication is delayed in case their servers return (repair_grace, or maintenance)";
    }
    case proto::Health::STUCK:
      return "its chunkservers have restarted during the write; it is unreadable until the writer resumes or lease "
             "recovery closes the file";
    case proto::Health::MISSING:
      if (finding.ahead > 0) {
        return fmt::format(
            "no readable replica; {} replicas are newer than the master's metadata: see 'picket admin adopt --dry-run'",
            finding.ahead);
      }
      if (finding.may_be_unadopted) {
        return fmt::format("no readable replica; {}{}", kMayBeUnadopted,
                           finding.may_have.empty() ? "" : "; possibly on " + NamesOf(finding.may_have));
      }
      if (finding.may_have.empty() && view_.HasOnlyDamagedMembers(chunk)) {
        return "it is open, and every replica has damaged blocks; the others can be read once it is written or closed, "
               "which 'picket chunk mend' does at once";
      }
      return finding.may_have.empty()
                 ? fmt::format("no readable replica, and lease recovery has not determined its length; {}",
                               Leftovers(chunk))
                 : fmt::format("no readable replica; possibly on {}", NamesOf(finding.may_have));
    case proto::Health::LOST:
      return fmt::format("no valid replica on any server, live or dead; {}", Leftovers(chunk));
    case proto::Health::CONTRADICTORY:
      return "its replicas do not match the acknowledged writes; it is frozen until an operator runs 'picket admin "
             "adopt'";
    default:
      return PlacementReason(chunk, finding);
  }
}

}  // namespace picket
