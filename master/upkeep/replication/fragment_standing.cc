#include "master/upkeep/replication/fragment_standing.h"

#include <algorithm>
#include <compare>
#include <set>
#include <string_view>
#include <tuple>

#include "common/base/mutation.h"
#include "master/upkeep/replication/repair_room.h"

namespace picket {

FragmentStanding::FragmentStanding(const RepairCase& chunk)
    : chunk_(chunk),
      rules_(FragmentRules::From(chunk.record.coding())),
      layout_(rules_.code, chunk.record.length()),
      redundancy_(RedundancyOf(chunk)) {
  held_.reserve(code().fragments());
  for (uint32_t index = 0; index < code().fragments(); ++index) {
    for (const ServerId server : Holders(index)) held_.push_back({index, SiteOf(server)});
  }
}

FragmentSite FragmentStanding::SiteOf(ServerId server) const {
  const RepairServer& row = chunk_.servers.at(server);
  return {server, row.host, row.rack};
}

std::vector<ServerId> FragmentStanding::Holders(uint32_t index) const {
  const Redundancy& fragment = Of(index);
  std::vector<ServerId> holders = fragment.in_service;
  holders.insert(holders.end(), fragment.awaited.begin(), fragment.awaited.end());
  if (holders.empty()) holders = fragment.maintained;
  return holders.empty() ? fragment.confirmed : holders;
}

std::vector<FragmentSite> FragmentStanding::Siblings(uint32_t index) const {
  std::vector<FragmentSite> sites;
  sites.reserve(held_.size());
  for (const Held& held : held_) {
    if (held.index != index) sites.push_back(held.site);
  }
  return sites;
}

Crowding FragmentStanding::CrowdingAmong(const std::vector<FragmentSite>& siblings, ServerId server) const {
  Crowding crowding = CrowdingAt(rules_, SiteOf(server), siblings);
  if (PICKET_MUTANT(fragment_repair_siblings)) crowding = {.shares_server = crowding.shares_server};
  return crowding;
}

std::optional<Crowding> FragmentStanding::PresentCrowding(uint32_t index) const {
  const std::vector<FragmentSite> siblings = Siblings(index);
  std::optional<Crowding> best;
  for (const Held& held : held_) {
    if (held.index != index) continue;
    const Crowding crowding = CrowdingAmong(siblings, held.site.server);
    if (!best || crowding < *best) best = crowding;
  }
  return best;
}

std::vector<uint32_t> FragmentStanding::Lacking() const {
  std::vector<uint32_t> lacking;
  for (uint32_t index = 0; index < code().fragments(); ++index) {
    if (Of(index).in_service.empty() && Of(index).awaited.empty()) lacking.push_back(index);
  }
  if (lacking.empty()) return lacking;
  const size_t available = code().fragments() - lacking.size();
  if (available > code().data || PICKET_MUTANT(fragment_maintenance)) {
    std::erase_if(lacking, [this](uint32_t index) { return !Of(index).maintained.empty(); });
    // A server in maintenance that this master has not seen yet may hold one of those that nobody is known to have.
    // A server that leaves waits for certainty, so no such guess is made for its chunks.
    const auto unseen = std::ranges::count_if(
        chunk_.servers, [](const auto& s) { return s.second.unseen && s.second.duty == Duty::kMaintenance; });
    const bool guess = redundancy_.Indexes(&Redundancy::decommissioning) == 0 && std::ssize(lacking) <= unseen;
    std::erase_if(lacking, [&](uint32_t index) {
      return guess && std::ranges::none_of(chunk_.replicas, [index](const JudgedReplica& replica) {
               return replica.fragment && replica.index == index;
             });
    });
  }
  std::ranges::sort(lacking, {}, [this](uint32_t index) { return std::tuple(!Of(index).confirmed.empty(), index); });
  return lacking;
}

bool FragmentStanding::CanTake(const RepairServer& server, uint32_t index) const {
  const auto priority = redundancy_.survivable_losses() == 0 ? RepairPriority::kLastCopy : RepairPriority::kBelowGoal;
  return server.is_there() && server.in_service() && RoomForCopy(server, priority) >= layout_.FragmentLength(index);
}

FragmentStanding::Targets FragmentStanding::BestTargets(uint32_t index) const {
  const std::vector<FragmentSite> siblings = Siblings(index);
  const Version version(chunk_.record.coding().version());
  Targets best;
  for (const auto& [id, server] : chunk_.servers) {
    if (!CanTake(server, index)) continue;
    const auto own = std::ranges::find_if(chunk_.replicas, [&](const JudgedReplica& replica) {
      return replica.server == id && replica.fragment && replica.index == index;
    });
    const bool in_place = own != chunk_.replicas.end();
    if (in_place && !IsReplaceable(*own, version)) continue;
    const Crowding crowding = CrowdingAmong(siblings, id);
    if (crowding.shares_server) continue;
    const auto order = std::tuple(crowding, in_place) <=> std::tuple(best.crowding, best.in_place);
    if (best.servers.empty() || std::is_lt(order)) {
      best = {crowding, {id}, in_place};
    } else if (std::is_eq(order)) {
      best.servers.push_back(id);
    }
  }
  return best;
}

bool FragmentStanding::HasEnoughRacks() const {
  if (chunk_.servers.racks * code().parity < code().fragments()) return false;
  std::set<std::string_view> racks;
  return std::ranges::any_of(chunk_.servers, [&](const auto& s) {
    if (s.second.is_there() && s.second.in_service()) racks.insert(s.second.rack);
    return racks.size() * code().parity >= code().fragments();
  });
}

bool FragmentStanding::HasOtherHostThan(ServerId server) const {
  if (chunk_.servers.hosts <= 1) return false;
  const std::string_view host = SiteOf(server).host;
  return std::ranges::any_of(chunk_.servers, [host](const auto& s) { return s.second.host != host; });
}

std::optional<FragmentStanding::Misplaced> FragmentStanding::FindMisplaced() const {
  // Every chunk is crowded in a cluster with one rack or one host, so rule those out before searching for targets.
  std::optional<bool> enough_racks, several_hosts;
  // Parity first: no reader has to follow it.
  for (uint32_t index = code().fragments(); index-- > 0;) {
    const Crowding from = PresentCrowding(index).value_or(Crowding());
    const bool by_host = from.overfills_host || from.shares_host;
    if (from.overfills_rack && !enough_racks) enough_racks = HasEnoughRacks();
    if (by_host && !several_hosts) several_hosts = HasOtherHostThan(held_.front().site.server);
    if (!from.shares_server && !(by_host && *several_hosts) && !(from.overfills_rack && *enough_racks)) continue;
    const Targets targets = BestTargets(index);
    if (!targets.servers.empty() && targets.crowding < from) return Misplaced{index, from, targets.crowding};
  }
  return std::nullopt;
}

ServerId FragmentStanding::PickVictim(uint32_t index, const std::vector<ServerId>& holders) const {
  const std::vector<FragmentSite> siblings = Siblings(index);
  return std::ranges::max(holders, {}, [&](ServerId id) {
    const RepairServer& server = chunk_.servers.at(id);
    return std::tuple(CrowdingAmong(siblings, id), FillOf(server), UsedPerMille(server), id);
  });
}

bool FragmentStanding::IsSafeguard(ServerId server) const {
  const FragmentSite whole = SiteOf(server);
  return std::ranges::any_of(held_, [&](const Held& held) {
    const Crowding crowding = CrowdingAt(rules_, held.site, Siblings(held.index));
    return (crowding.overfills_host && held.site.host != whole.host) ||
           (crowding.overfills_rack && held.site.rack != whole.rack);
  });
}

}  // namespace picket
