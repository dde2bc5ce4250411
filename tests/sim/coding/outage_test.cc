// A rack that is down is still part of the cluster's layout.
#include "tests/sim/coding/repair_scene.h"

namespace picket::sim {
namespace {

class RackOutage : public FragmentScene {
 protected:
  explicit RackOutage(size_t racks = 2) : FragmentScene(Racks(racks)) {}

  static Cluster::Shape Racks(size_t racks) {
    Cluster::Shape shape = Servers(6);
    shape.racks = racks;
    return shape;
  }
  void ForEachServerIn(size_t rack, const std::function<void(size_t)>& act) {
    for (size_t i = 0; i < cluster_.servers().size(); ++i) {
      if (cluster_.RackOf(i) == rack) act(i);
    }
  }
  void LoseRack(size_t rack) {
    ForEachServerIn(rack, [this](size_t i) { Destroy(i); });
    world_.RunFor(30s);
  }
};

TEST_F(RackOutage, NothingIsCodedIntoTheRemainingRack) {
  SetPolicy(kRs21);
  LoseRack(1);
  PutFile(2 * kMiB);
  EXPECT_FALSE(AwaitCoded(kFile, 0, 1min));
  master().Restart();
  world_.RunFor(10s);
  EXPECT_FALSE(AwaitCoded(kFile, 0, 2min)) << "the new master has never heard from the other rack";

  ForEachServerIn(1, [this](size_t i) { Revive(i); });
  world_.RunFor(1min);
  LoseRack(0);
  ExpectFile(2 * kMiB, kFile);
}

TEST_F(RackOutage, ARackThatWasDecommissionedNoLongerCounts) {
  SetPolicy(kRs21);
  LoseRack(1);
  PutFile(2 * kMiB);
  ForEachServerIn(1, [this](size_t i) { Administer(i, proto::ServerAdminRequest::DECOMMISSION); });
  EXPECT_TRUE(AwaitCoded());
}

class OutageOfOneOfThreeRacks : public RackOutage {
 protected:
  OutageOfOneOfThreeRacks() : RackOutage(3) {}
};

TEST_F(OutageOfOneOfThreeRacks, FragmentsAreRebuiltInTheOthersAndSpreadAgain) {
  CodedFile(kRs21, 2 * kMiB);
  LoseRack(2);
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_EQ(MostInOneRack(), 2U);
  ForEachServerIn(2, [this](size_t i) { Revive(i); });
  ASSERT_TRUE(Eventually([this] { return MostInOneRack() == 1 && IsHealthy(); }));
  LoseRack(0);
  ExpectFile(2 * kMiB, kFile);
}

}  // namespace
}  // namespace picket::sim
