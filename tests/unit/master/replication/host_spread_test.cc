// Balancing and the removal of excess keep a chunk on as many hosts as it was.
#include <gtest/gtest.h>

#include "master/upkeep/replication/balance_plan.h"
#include "tests/unit/master/repair_case.h"

namespace picket::test {
namespace {

// Servers 1, 2 and 4 are on host a, 3 and 5 on host b. The chunk is on 1, 2 and 3, and `fullest` is the fullest.
Case OnTwoHosts(uint64_t fullest) {
  Case chunk({kGood, kGood, kGood, kFree, kFree});
  for (uint64_t i = 1; i <= 5; ++i) chunk.server(i).host = i == 3 || i == 5 ? "b" : "a";
  chunk.server(fullest).free_bytes = 1 << 20;
  return chunk;
}

std::optional<ServerId> MoveBetween(const Case& chunk, uint64_t from, uint64_t to) {
  BalanceWeights weights;
  weights.servers = {{ServerId(from), 1 << 20, false}, {ServerId(to), -(1 << 20), false}};
  return PlanMove(chunk.Facts(), ServerId(from), weights);
}

TEST(HostSpread, BalancingNeverGathersAChunkOnOneHost) {
  EXPECT_EQ(MoveBetween(OnTwoHosts(3), 3, 4), std::nullopt);
  EXPECT_EQ(MoveBetween(OnTwoHosts(3), 3, 5), ServerId(5));
  EXPECT_EQ(MoveBetween(OnTwoHosts(1), 1, 4), ServerId(4));
  EXPECT_EQ(MoveBetween(OnTwoHosts(1), 1, 5), ServerId(5));
}

TEST(HostSpread, ExcessLeavesTheCrowdedHostThoughAnotherServerIsFuller) {
  Case chunk = OnTwoHosts(3);
  chunk.record.set_replication(2);
  const RepairPlan plan = chunk.Plan();
  EXPECT_EQ(plan.step, RepairPlan::Step::kRemove);
  EXPECT_NE(plan.victim, ServerId(3));
}

TEST(HostSpread, AHostWithoutRoomDoesNotHoldUpTheRemovalOfExcess) {
  Case chunk({kGood, kGood, kGood, kFree}, 2);
  chunk.server(4).host = "b";
  EXPECT_EQ(chunk.Plan().priority, RepairPriority::kSpreadHosts);
  chunk.server(4).free_bytes = 0;
  EXPECT_EQ(chunk.Plan().step, RepairPlan::Step::kRemove);
}

}  // namespace
}  // namespace picket::test
