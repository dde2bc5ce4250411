#include "master/chunks/fragments/fragment_placement.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "common/base/mutation.h"

namespace picket {
namespace {

// One attempt to place all fragments of a chunk. Hosts lie within racks, so a greedy choice fails only if all do.
class FragmentPlacer {
 public:
  FragmentPlacer(const FragmentPlacementRequest& request, const std::vector<PlacementCandidate>& candidates)
      : request_(request),
        candidates_(candidates),
        code_(request.rules.code),
        fragment_bytes_(FragmentLayout(code_, request.chunk_length).FragmentLength(code_.data)) {
    // A host or rack counts even if it can take no fragment: the chunk may have a replica there.
    std::set<std::string_view> hosts, racks;
    for (const PlacementCandidate& candidate : candidates) {
      if (!candidate.live && !HasReplica(candidate)) continue;
      hosts.insert(candidate.host);
      racks.insert(candidate.rack);
    }
    several_hosts_ = std::max(hosts.size(), request.layout.hosts) > 1 && !PICKET_MUTANT(fragment_hosts);
    several_racks_ = std::max(racks.size(), request.layout.racks) > 1 && !PICKET_MUTANT(fragment_racks);
  }

  Result<std::vector<ServerId>> PlaceAll() {
    std::vector<ServerId> servers(code_.fragments());
    // Parity first, while the replicas' servers are free.
    for (uint32_t index = code_.fragments(); index-- > 0;) {
      std::optional<FragmentSite> site = index >= code_.data ? Choose(/*at_replica=*/true) : std::nullopt;
      if (!site) site = Choose(/*at_replica=*/false);
      if (!site) return Fail(Lack());
      chosen_.push_back(*site);
      servers[index] = site->server;
    }
    if (request_.frees_replicas && !LeavesRoomForNext(servers) && !PICKET_MUTANT(coding_leaves_room)) {
      return Fail(Error(Code::kUnavailable, fmt::format("converting some chunks to {} would use up the free space of "
                                                        "chunkservers that all other conversions need",
                                                        code_.Name()))
                      .WithNextStep("delete files, lower a replication factor, or add a chunkserver"));
    }
    return servers;
  }

 private:
  bool HasReplica(const PlacementCandidate& candidate) const {
    return std::ranges::count(request_.replicas, candidate.server) > 0;
  }

  bool IsFit(const PlacementCandidate& candidate) const {
    return candidate.live && candidate.free_bytes >= fragment_bytes_ &&
           std::ranges::count(request_.exclude, candidate.server) == 0;
  }

  bool LeavesRoomForNext(const std::vector<ServerId>& targets) const {
    const auto has_room_afterwards = [&](const PlacementCandidate& candidate) {
      const uint64_t needed = fragment_bytes_ * (std::ranges::count(targets, candidate.server) > 0 ? 2 : 1);
      const uint64_t freed = HasReplica(candidate) ? request_.chunk_length : 0;
      return candidate.live && candidate.free_bytes + freed >= needed;
    };
    return static_cast<size_t>(std::ranges::count_if(candidates_, has_room_afterwards)) >= code_.fragments();
  }

  bool KeepsRules(const PlacementCandidate& candidate) const {
    const Crowding crowding = CrowdingAt(request_.rules, {candidate.server, candidate.host, candidate.rack}, chosen_);
    return !crowding.shares_server && !(several_hosts_ && (crowding.overfills_host || crowding.shares_host)) &&
           !(several_racks_ && crowding.overfills_rack);
  }

  std::optional<FragmentSite> Choose(bool at_replica) const {
    PlacementRequest one;
    one.count = 1;
    one.tie = request_.tie;
    for (const FragmentSite& site : chosen_) {
      one.hosts.emplace_back(site.host);
      one.racks.emplace_back(site.rack);
    }
    std::vector<PlacementCandidate> allowed;
    for (const PlacementCandidate& candidate : candidates_) {
      if (at_replica && (!HasReplica(candidate) || candidate.slow)) continue;
      if (IsFit(candidate) && KeepsRules(candidate)) allowed.push_back(candidate);
    }
    const std::vector<ServerId> best = Place(one, allowed);
    if (best.empty()) return std::nullopt;
    const PlacementCandidate& candidate = *std::ranges::find(candidates_, best[0], &PlacementCandidate::server);
    return FragmentSite{candidate.server, candidate.host, candidate.rack};
  }

  // The live servers that can take no fragment.
  std::string DescribeLeftOut() const {
    const auto is_full = [this](const PlacementCandidate& one) { return one.live && one.free_bytes < fragment_bytes_; };
    const auto full = std::ranges::count_if(candidates_, is_full);
    std::string text;
    const auto live = static_cast<size_t>(std::ranges::count_if(candidates_, &PlacementCandidate::live));
    if (request_.layout.servers > live) {
      text += fmt::format("; chunkservers that are down or in maintenance: {}", request_.layout.servers - live);
    }
    if (full > 0) text += fmt::format("; chunkservers without free space: {}", full);
    return text;
  }

  Error Lack() const {
    size_t servers = 0;
    std::set<std::string_view> hosts, racks;
    for (const PlacementCandidate& candidate : candidates_) {
      if (!IsFit(candidate)) continue;
      ++servers;
      hosts.insert(candidate.host);
      racks.insert(candidate.rack);
    }
    const auto lack = [this](const std::string& what, std::string next_step) {
      return Error(Code::kUnavailable, fmt::format("{} needs {}{}", code_.Name(), what, DescribeLeftOut()))
          .WithNextStep(std::move(next_step));
    };
    const size_t all = code_.fragments();
    const size_t domains = (all + code_.parity - 1) / code_.parity;
    if (servers < all) {
      return lack(fmt::format("{} chunkservers, and the cluster has {} available", all, servers),
                  "add chunkservers, or choose a smaller code");
    }
    if (several_hosts_ && !request_.rules.share_hosts && hosts.size() < all) {
      return lack(fmt::format("{} hosts, and the cluster has {} available", all, hosts.size()),
                  "add hosts, choose a smaller code, or allow fragments to share hosts");
    }
    const bool racks_limit = several_racks_ && !request_.rules.ignore_racks;
    const bool by_hosts = !racks_limit || (several_hosts_ && hosts.size() < domains);
    return lack(fmt::format("at least {} {}s with at most {} of its {} fragments in each, and the {} available can "
                            "hold only {}",
                            domains, by_hosts ? "host" : "rack", code_.parity, all,
                            by_hosts ? hosts.size() : racks.size(), chosen_.size()),
                by_hosts ? "add hosts, or choose a smaller code"
                         : "add chunkservers in other racks, choose another code, or waive the rack rule");
  }

  const FragmentPlacementRequest& request_;
  const std::vector<PlacementCandidate>& candidates_;
  const ErasureCode code_;
  const uint64_t fragment_bytes_;
  bool several_hosts_ = false;
  bool several_racks_ = false;
  std::vector<FragmentSite> chosen_;
};

}  // namespace

Crowding CrowdingAt(const FragmentRules& rules, const FragmentSite& site, const std::vector<FragmentSite>& siblings) {
  const auto on_host = static_cast<size_t>(std::ranges::count(siblings, site.host, &FragmentSite::host));
  const auto in_rack = static_cast<size_t>(std::ranges::count(siblings, site.rack, &FragmentSite::rack));
  return {.shares_server = std::ranges::contains(siblings, site.server, &FragmentSite::server),
          .overfills_host = on_host >= rules.code.parity,
          .overfills_rack = in_rack >= rules.code.parity && !rules.ignore_racks,
          .shares_host = on_host > 0 && !rules.share_hosts};
}

Result<std::vector<ServerId>> PlaceFragments(const FragmentPlacementRequest& request,
                                             const std::vector<PlacementCandidate>& candidates) {
  return FragmentPlacer(request, candidates).PlaceAll();
}

std::string DescribeLack(const FragmentRules& rules, const std::vector<PlacementCandidate>& candidates,
                         const ClusterLayout& layout) {
  const uint64_t shortest = rules.code.data * FragmentLayout::kPieceSize;
  const auto placed = PlaceFragments({.rules = rules, .chunk_length = shortest, .layout = layout}, candidates);
  return placed ? std::string() : fmt::format("{}; {}", placed.error().message, placed.error().next_step);
}

}  // namespace picket
