#include "tests/sim/cluster/disk_margin.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace picket::sim {
namespace {

bool IsReadableWithout(const record::Chunk& chunk, const Holders& holders, ServerSet lost) {
  const auto left = [lost](ServerSet servers) { return (servers & ~lost) != 0; };
  if (left(holders.whole)) return true;
  return chunk.has_coding() &&
         std::cmp_greater_equal(std::ranges::count_if(holders.fragments, left), chunk.coding().code().data());
}

// Whether the loss of some `count` of the units from `first` on, besides `lost`, makes the chunk unreadable.
bool CanBeLost(const record::Chunk& chunk, const Holders& holders, const std::vector<ServerSet>& units, size_t first,
               size_t count, ServerSet lost) {
  if (count == 0) return !IsReadableWithout(chunk, holders, lost);
  for (size_t i = first; i < units.size(); ++i) {
    if (CanBeLost(chunk, holders, units, i + 1, count - 1, lost | units[i])) return true;
  }
  return false;
}

}  // namespace

PerLevel SurvivedLosses(const record::Chunk& chunk, const Holders& holders, const Domains& domains) {
  PerLevel losses{};
  if (!IsReadableWithout(chunk, holders, 0)) return losses;
  for (size_t level = 0; level < losses.size(); ++level) {
    while (!CanBeLost(chunk, holders, domains[level], 0, losses[level] + 1, 0)) ++losses[level];
  }
  return losses;
}

bool IsComplete(const record::Chunk& chunk, const Holders& holders) {
  if (chunk.has_coding()) return std::ranges::count(holders.fragments, ServerSet{0}) == 0;
  return std::cmp_greater_equal(std::popcount(holders.whole), chunk.replication());
}

PerLevel PromisedLosses(const record::Chunk& chunk, const Domains& domains, ServerSet layout) {
  const auto all_but_one = [layout](const std::vector<ServerSet>& units) {
    const auto count = std::ranges::count_if(units, [layout](ServerSet unit) { return (unit & layout) != 0; });
    return std::max<size_t>(static_cast<size_t>(count), 1) - 1;
  };
  const size_t spare = chunk.has_coding() ? chunk.coding().code().parity() : std::max(chunk.replication(), 1U) - 1;
  const size_t one = std::min<size_t>(spare, 1);
  return {spare, std::min(chunk.coding().share_hosts() ? one : spare, all_but_one(domains[1])),
          std::min(chunk.coding().ignore_racks() ? 0 : one, all_but_one(domains[2]))};
}

}  // namespace picket::sim
