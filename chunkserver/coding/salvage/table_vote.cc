#include "chunkserver/coding/salvage/table_vote.h"

#include <algorithm>
#include <functional>

#include "chunkserver/coding/fragment_header.h"

namespace picket::cs {
namespace {

// Each try could meet the 32-bit digest by chance, so there are few.
constexpr int kMaxTablesTried = 256;

struct CrcVotes {
  bool agreed() const { return stored > 0 && computed > 0; }
  uint32_t crc = 0;
  int stored = 0;
  int computed = 0;
};
using BlockVotes = std::vector<CrcVotes>;

std::vector<BlockVotes> CountVotes(const std::vector<CrcClaim>& claims, uint64_t blocks) {
  std::vector<BlockVotes> all(blocks);
  for (const CrcClaim& claim : claims) {
    for (uint64_t i = 0; i < claim.crcs.size() && claim.first_block + i < blocks; ++i) {
      BlockVotes& votes = all[claim.first_block + i];
      auto found = std::ranges::find(votes, claim.crcs[i], &CrcVotes::crc);
      if (found == votes.end()) found = votes.insert(found, {.crc = claim.crcs[i]});
      ++(claim.computed ? found->computed : found->stored);
    }
  }
  return all;
}

using VoteWeight = int (*)(const CrcVotes&);

// The values that the entry may have, likeliest first.
std::vector<uint32_t> CandidatesOf(BlockVotes votes, VoteWeight weight) {
  if (std::ranges::any_of(votes, &CrcVotes::agreed)) std::erase_if(votes, std::not_fn(&CrcVotes::agreed));
  const auto counts = [weight](const CrcVotes& one) { return weight(one) > 0; };
  if (std::ranges::any_of(votes, counts)) std::erase_if(votes, std::not_fn(counts));
  std::ranges::sort(votes, {}, [weight](const CrcVotes& one) { return std::pair(-weight(one), one.crc); });
  std::vector<uint32_t> candidates(votes.size());
  std::ranges::transform(votes, candidates.begin(), &CrcVotes::crc);
  return candidates;
}

std::optional<std::vector<uint32_t>> SearchTable(const std::vector<BlockVotes>& all, VoteWeight weight,
                                                 uint32_t digest) {
  std::vector<std::vector<uint32_t>> candidates;
  std::vector<uint32_t> table;
  for (const BlockVotes& votes : all) {
    if (votes.empty()) return std::nullopt;
    table.push_back(candidates.emplace_back(CandidatesOf(votes, weight)).front());
  }
  std::vector<size_t> chosen(all.size());
  for (int tried = 0; tried < kMaxTablesTried; ++tried) {
    if (DigestOfCrcs(table) == digest) return table;
    // The next combination, as an odometer counts.
    size_t block = 0;
    for (; block < all.size(); ++block) {
      chosen[block] = (chosen[block] + 1) % candidates[block].size();
      table[block] = candidates[block][chosen[block]];
      if (chosen[block] != 0) break;
    }
    if (block == all.size()) break;
  }
  return std::nullopt;
}

}  // namespace

VotedTable VoteOnTable(const std::vector<CrcClaim>& claims, uint64_t blocks, uint32_t digest) {
  const std::vector<BlockVotes> all = CountVotes(claims, blocks);
  // The tables may be widely damaged, or the bytes, or a little of each.
  const VoteWeight by_bytes = [](const CrcVotes& one) { return one.computed; };
  const VoteWeight by_tables = [](const CrcVotes& one) { return one.stored; };
  const VoteWeight by_both = [](const CrcVotes& one) { return one.computed + one.stored; };
  for (const VoteWeight weight : {by_bytes, by_tables, by_both}) {
    if (const auto table = SearchTable(all, weight, digest)) return {table->begin(), table->end()};
  }
  VotedTable partial(blocks);
  for (uint64_t block = 0; block < blocks; ++block) {
    const BlockVotes& votes = all[block];
    if (std::ranges::count_if(votes, &CrcVotes::agreed) != 1) continue;
    partial[block] = std::ranges::find_if(votes, &CrcVotes::agreed)->crc;
  }
  return partial;
}

}  // namespace picket::cs
