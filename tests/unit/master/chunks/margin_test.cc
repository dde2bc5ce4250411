#include "master/chunks/state/margin.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <set>
#include <vector>

#include "common/base/rng.h"

namespace picket {
namespace {

constexpr auto kDomainNames = std::to_array<std::string_view>({"0", "1", "2", "3"});

// Eight servers, two on each host, and two hosts in each rack.
PlacedReplica ReplicaOn(uint64_t server, bool is_fragment, uint32_t index) {
  return {ServerId(server + 1), kDomainNames.at(server / 2), kDomainNames.at(server / 4), is_fragment, index};
}

// Tries the loss of every set of domains.
uint32_t MarginByTrial(const std::vector<PlacedReplica>& replicas, size_t needed, size_t level) {
  int fewest = 8;
  for (unsigned lost = 0; lost < 256; ++lost) {
    bool whole = false;
    std::set<uint32_t> indexes;
    for (const PlacedReplica& replica : replicas) {
      if (((lost >> ((replica.server.value - 1) >> level)) & 1U) != 0) continue;
      whole = whole || !replica.is_fragment;
      if (replica.is_fragment) indexes.insert(replica.index);
    }
    if (!whole && indexes.size() < needed) fewest = std::min(fewest, std::popcount(lost));
  }
  return static_cast<uint32_t>(std::max(fewest, 1) - 1);
}

TEST(ChunkMargin, EqualsTheResultOfTryingEveryLoss) {
  Rng rng(1);
  for (int round = 0; round < 300; ++round) {
    std::vector<PlacedReplica> replicas;
    for (uint64_t left = rng.Next() % 12; left > 0; --left) {
      const uint64_t server = rng.Next() % 8;
      const bool is_fragment = round % 4 != 0 && rng.Next() % 8 != 0;
      replicas.push_back(ReplicaOn(server, is_fragment, static_cast<uint32_t>(rng.Next() % 5)));
    }
    const Margin expected{MarginByTrial(replicas, 3, 0), MarginByTrial(replicas, 3, 1), MarginByTrial(replicas, 3, 2)};
    ASSERT_EQ(MarginOf(replicas, 3), expected) << "round " << round;
  }
}

TEST(ChunkMargin, ThePromiseFollowsThePolicyAndTheLayout) {
  constexpr ClusterLayout kLarge{.servers = 20, .hosts = 10, .racks = 5};
  record::Chunk chunk;
  chunk.set_replication(1);
  EXPECT_EQ(PromisedMargin(chunk, kLarge), (Margin{0, 0, 0}));
  chunk.set_replication(3);
  EXPECT_EQ(PromisedMargin(chunk, kLarge), (Margin{2, 2, 1}));
  EXPECT_EQ(PromisedMargin(chunk, {3, 1, 1}), (Margin{2, 0, 0}));
  EXPECT_EQ(PromisedMargin(chunk, {4, 2, 2}), (Margin{2, 1, 1}));
  chunk.mutable_coding()->mutable_code()->set_parity(3);
  EXPECT_EQ(PromisedMargin(chunk, kLarge), (Margin{3, 3, 1}));
  chunk.mutable_coding()->set_share_hosts(true);
  chunk.mutable_coding()->set_ignore_racks(true);
  EXPECT_EQ(PromisedMargin(chunk, kLarge), (Margin{3, 1, 0}));
}

}  // namespace
}  // namespace picket
