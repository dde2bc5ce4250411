#include "master/chunks/state/margin.h"

#include <algorithm>
#include <bit>
#include <vector>

#include "common/base/mutation.h"

namespace picket {
namespace {

// A set of the failure domains of one chunk. Each domain is the bit of the first replica that lies in it.
using DomainSet = uint64_t;
constexpr size_t kMaxPlacedReplicas = 64;
// Of the fragments that lie in several domains, only so many count with all their copies. Ignoring a copy can only
// understate the margin.
constexpr size_t kMaxDuplicatedFragments = 6;

bool InSameDomain(const PlacedReplica& a, const PlacedReplica& b, size_t level) {
  if (level == kServerLevel) return a.server == b.server;
  return level == kHostLevel ? a.host == b.host : a.rack == b.rack;
}

// The fewest domains, `lost` among them, whose loss leaves fewer than `needed` fragments. A fragment that lies in
// several domains counts as safe unless `lost` has them all.
size_t LossesBeginningWith(DomainSet lost, const std::vector<DomainSet>& fragments, size_t needed) {
  std::array<uint8_t, kMaxPlacedReplicas> in_domain{};
  size_t left = 0;
  for (const DomainSet places : fragments) {
    if ((places & ~lost) == 0) continue;
    ++left;
    if (std::has_single_bit(places)) ++in_domain[std::countr_zero(places)];
  }
  auto losses = static_cast<size_t>(std::popcount(lost));
  for (; left >= needed; ++losses) {
    uint8_t& fullest = *std::ranges::max_element(in_domain);
    if (fullest == 0) return SIZE_MAX;
    left -= fullest;
    fullest = 0;
  }
  return losses;
}

size_t FatalLosses(std::span<const PlacedReplica> replicas, size_t needed, size_t level) {
  DomainSet whole = 0;
  std::vector<DomainSet> fragments;
  for (const PlacedReplica& replica : replicas) {
    size_t first = 0;
    while (!InSameDomain(replicas[first], replica, level)) ++first;
    if (replica.is_fragment && fragments.size() <= replica.index) fragments.resize(size_t{replica.index} + 1);
    (replica.is_fragment ? fragments[replica.index] : whole) |= DomainSet{1} << first;
  }
  if (fragments.empty() || needed == 0) return static_cast<size_t>(std::popcount(whole));
  std::vector<DomainSet> duplicated;
  for (DomainSet& places : fragments) {
    if (std::popcount(places) < 2) continue;
    if (duplicated.size() < kMaxDuplicatedFragments) {
      duplicated.push_back(places);
    } else {
      places = std::bit_floor(places);
    }
  }
  // Every whole replica must go. Try each choice of the duplicated fragments that go too.
  size_t fewest = SIZE_MAX;
  for (size_t choice = 0; choice < (size_t{1} << duplicated.size()); ++choice) {
    DomainSet lost = whole;
    for (size_t i = 0; i < duplicated.size(); ++i) lost |= ((choice >> i) & 1U) != 0 ? duplicated[i] : 0;
    fewest = std::min(fewest, LossesBeginningWith(lost, fragments, needed));
  }
  return fewest;
}

uint32_t AllButOne(size_t count) { return static_cast<uint32_t>(std::max<size_t>(count, 1) - 1); }

}  // namespace

Margin MarginOf(std::span<const PlacedReplica> replicas, size_t data_fragments) {
  replicas = replicas.first(std::min(replicas.size(), kMaxPlacedReplicas));
  Margin margin{};
  for (size_t level = 0; level < margin.size(); ++level) {
    margin[level] = AllButOne(FatalLosses(replicas, data_fragments, level));
  }
  if (PICKET_MUTANT(verdict_margin_racks)) margin[kRackLevel] = margin[kServerLevel];
  return margin;
}

Margin PromisedMargin(const record::Chunk& chunk, const ClusterLayout& layout) {
  const uint32_t servers = chunk.has_coding() ? chunk.coding().code().parity() : AllButOne(chunk.replication());
  // Placement guards against the loss of one rack, and with `share_hosts` against that of one host.
  const uint32_t hosts = chunk.coding().share_hosts() ? 1 : servers;
  const uint32_t racks = chunk.coding().ignore_racks() ? 0 : std::min(servers, 1U);
  return {servers, std::min(hosts, AllButOne(layout.hosts)), std::min(racks, AllButOne(layout.racks))};
}

}  // namespace picket
