// Faults that stay, under the independent checker of the verdict. A wrong verdict fails the world.
#include "tests/sim/cluster/verdict_checker.h"

#include "common/base/erasure/code.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class JudgedVerdict : public Scene {
 protected:
  JudgedVerdict() : Scene(TwoRacks(), /*seed=*/11), checker_(world_, cluster_) { ClosedFile(100'000); }

  static Cluster::Shape TwoRacks() {
    Cluster::Shape shape{.chunkservers = 3, .clients = 0, .racks = 2};
    shape.master.dead_after = 20s;
    shape.master.archive_copies = 3;
    shape.master.repair_grace = 1h;  // or a blocked repair would raise the alarm for every other check
    return shape;
  }
  void Hit(FaultKind kind, const std::string& node) { checker_.Apply({.kind = kind, .node = node, .lasts = 24h}); }
  void ExpectAgreementBeforeAndAfterHealing() {
    checker_.AwaitAgreement();
    ASSERT_FALSE(world_.failed());
    checker_.HealAll();
    world_.RunFor(15s);
    checker_.AwaitAgreement();
  }

  VerdictChecker checker_;
};

TEST_F(JudgedVerdict, OfAHealthyCluster) {
  checker_.AwaitAgreement();
  EXPECT_GT(checker_.looks(), 0U);
}

TEST_F(JudgedVerdict, WithADeadServer) {
  Hit(FaultKind::kKill, "s0");
  ExpectAgreementBeforeAndAfterHealing();
}

TEST_F(JudgedVerdict, WithADeadDisk) {
  Hit(FaultKind::kDeadDisk, "s1");
  ExpectAgreementBeforeAndAfterHealing();
}

TEST_F(JudgedVerdict, WithTwoOfThreeDisksFull) {
  Hit(FaultKind::kDiskFull, "s0");
  Hit(FaultKind::kDiskFull, "s1");
  ExpectAgreementBeforeAndAfterHealing();
}

TEST_F(JudgedVerdict, WithAllReplicasInOneOfTwoRacks) {
  Hit(FaultKind::kDiskFull, "s1");
  world_.RunFor(10s);
  ASSERT_TRUE(Do(fs_->WriteFile("/in-one-rack", PatternBuffer(1, 0, 100'000), {.replication = 2})));
  checker_.AwaitAgreement();
}

TEST(DiskMargin, TriesEveryLoss) {
  const std::vector<ServerSet> servers = {0b1, 0b10, 0b100, 0b1000, 0b10000};
  const Domains domains = {servers, {0b11, 0b100, 0b1000, 0b10000}, {0b111, 0b11000}};
  record::Chunk chunk;
  chunk.set_replication(3);
  EXPECT_EQ(SurvivedLosses(chunk, {.whole = 0b1011}, domains), (PerLevel{2, 1, 1}));
  EXPECT_EQ(SurvivedLosses(chunk, {.whole = 0}, domains), (PerLevel{0, 0, 0}));
  EXPECT_EQ(PromisedLosses(chunk, domains, 0b11111), (PerLevel{2, 2, 1}));
  EXPECT_EQ(PromisedLosses(chunk, domains, 0b111), (PerLevel{2, 1, 0}));
  ErasureCode{3, 2}.CopyTo(chunk.mutable_coding()->mutable_code());
  EXPECT_EQ(SurvivedLosses(chunk, {.fragments = servers}, domains), (PerLevel{2, 1, 0}));
  EXPECT_EQ(SurvivedLosses(chunk, {.whole = 0b1000, .fragments = servers}, domains), (PerLevel{2, 1, 1}));
}

}  // namespace
}  // namespace picket::sim
