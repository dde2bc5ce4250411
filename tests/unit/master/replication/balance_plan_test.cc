// Which servers are too full, and which moves make it better.
#include "master/upkeep/replication/balance_plan.h"

#include <gmock/gmock.h>

#include "tests/unit/master/repair_case.h"

namespace picket::test {
namespace {

constexpr uint64_t kTotal = 100'000;

// Each server with that many bytes of replicas, of kTotal.
void Fill(Case* chunk, const std::vector<uint64_t>& bytes) {
  for (size_t i = 0; i < bytes.size(); ++i) {
    RepairServer& server = chunk->server(i + 1);
    server.total_bytes = kTotal;
    server.replica_bytes = bytes[i];
    server.free_bytes = kTotal - bytes[i];
  }
}

TEST(WeighServers, AgainstTheAverageOfThoseThatTakePart) {
  Case chunk({kGood, kGood, kFree, kFree, kFree});
  Fill(&chunk, {60'000, 30'000, 0, 90'000, 90'000});
  chunk.server(4).duty = Duty::kLeaving;
  chunk.server(5).liveness = Liveness::kSuspect;
  const BalanceWeights weights = WeighServers(chunk.servers, {}, 0.1);
  EXPECT_DOUBLE_EQ(weights.average, 0.3);
  ASSERT_EQ(weights.servers.size(), 3u);
  EXPECT_EQ(weights.servers[0].server, ServerId(1));
  EXPECT_EQ(weights.servers[0].excess_bytes, 30'000);
  EXPECT_FALSE(weights.servers[0].within);
  EXPECT_TRUE(weights.servers[1].within);
  EXPECT_EQ(weights.servers[2].excess_bytes, -30'000);
  EXPECT_FALSE(weights.balanced());
  EXPECT_TRUE(WeighServers(chunk.servers, {}, 0.3).balanced());
  // What is under way counts as done.
  EXPECT_TRUE(WeighServers(chunk.servers, {{ServerId(1), -25'000}, {ServerId(3), 25'000}}, 0.1).balanced());
}

TEST(WeighServers, AServerOfAnotherSizeTakesItsPart) {
  Case chunk({kGood, kFree});
  Fill(&chunk, {20'000, 2'000});
  chunk.server(2).total_bytes = kTotal / 10;
  EXPECT_TRUE(WeighServers(chunk.servers, {}, 0.01).balanced());
}

class PlanMoveTest : public testing::Test {
 protected:
  std::optional<ServerId> Move(const Case& chunk, uint64_t source, double threshold = 0.1) {
    return PlanMove(chunk.Facts(), ServerId(source), WeighServers(chunk.servers, {}, threshold));
  }
};

TEST_F(PlanMoveTest, FromTheFullestToTheEmptiest) {
  Case chunk({kGood, kGood, kGood, kFree, kFree});
  Fill(&chunk, {60'000, 30'000, 30'000, 10'000, 0});
  EXPECT_EQ(Move(chunk, 1), ServerId(5));
  EXPECT_EQ(Move(chunk, 2), std::nullopt);  // the one on the fullest would go
  EXPECT_EQ(Move(chunk, 4), std::nullopt);  // it has none, and little
  EXPECT_EQ(Move(chunk, 1, 0.5), std::nullopt);  // all are within
  chunk.server(5).copies_in = chunk.rules.max_copies_per_server;
  EXPECT_EQ(Move(chunk, 1), ServerId(4));
  chunk.server(4).free_bytes = 999;
  EXPECT_EQ(Move(chunk, 1), std::nullopt);
}

// Never a chunk that somebody may have open, that lacks a replica, or has one too many.
TEST_F(PlanMoveTest, OnlyOfChunksThatAreAtTheirGoalAndAtRest) {
  const std::vector<uint64_t> bytes = {60'000, 30'000, 30'000, 0};
  Case good({kGood, kGood, kGood, kFree});
  Fill(&good, bytes);
  ASSERT_EQ(Move(good, 1), ServerId(4));
  Case open = good;
  open.record.set_sealed(false);
  EXPECT_EQ(Move(open, 1), std::nullopt);
  Case attempted = good;
  attempted.record.set_minted(kNow + 1);
  EXPECT_EQ(Move(attempted, 1), std::nullopt);
  for (const Has has : {Has::kNone, Has::kCorrupt, Has::kLeaving, Has::kUnreportedGood}) {
    Case lacking({kGood, kGood, {"r", Is::kLive, has}, kFree});
    Fill(&lacking, bytes);
    EXPECT_EQ(Move(lacking, 1), std::nullopt);
  }
  Case too_many({kGood, kGood, kGood, kFree}, 2);
  Fill(&too_many, bytes);
  EXPECT_EQ(Move(too_many, 1), std::nullopt);
}

TEST_F(PlanMoveTest, ARackIsNotLeftForTheSakeOfBalance) {
  Case chunk({{"a", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kNone}, {"a", Is::kLive, Has::kNone}}, 2);
  Fill(&chunk, {60'000, 30'000, 0, 90'000});
  EXPECT_EQ(Move(chunk, 1), std::nullopt);  // both would be in b
  Fill(&chunk, {60'000, 30'000, 30'000, 0});
  EXPECT_EQ(Move(chunk, 1), ServerId(4));
}

// Each move brings the two nearer to the average: so it ends.
TEST_F(PlanMoveTest, NothingGoesBackAndForth) {
  Case chunk({kGood, kFree}, 1);
  Fill(&chunk, {1'000, 0});
  EXPECT_EQ(Move(chunk, 1, 0.001), std::nullopt);  // 1000 bytes: it would only change places
  Fill(&chunk, {3'000, 0});
  EXPECT_EQ(Move(chunk, 1, 0.001), ServerId(2));
}

}  // namespace
}  // namespace picket::test
