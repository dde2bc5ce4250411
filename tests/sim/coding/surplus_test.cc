// Excess copies that keep a repair from its target (I1044).
#include <algorithm>
#include <string>

#include "tests/sim/coding/repair_scene.h"

namespace picket::sim {
namespace {

// An excess copy would stay for a day.
class Surplus : public FragmentScene {
 protected:
  explicit Surplus(size_t servers = 6) : FragmentScene(Shape(servers)) {}
  static Cluster::Shape Shape(size_t servers) {
    Cluster::Shape shape = Servers(servers);
    shape.master.excess_settle = 24h;
    return shape;
  }
};

TEST_F(Surplus, ASecondCopyOfAFragmentMakesWayForALostOne) {
  CodedFile(kRs32, kBytes);
  const ChunkId doubled = FragmentId(Coded(), 0);
  const ChunkId lost = FragmentId(Coded(), 1);
  const size_t away = HolderOf(0);
  Destroy(away);
  ASSERT_TRUE(AwaitHealthy());
  Revive(away);
  world_.RunFor(2min);
  ASSERT_EQ(OnDisks(doubled).size(), 2U) << "it waits while it is in nobody's way";
  Destroy(HolderOf(1));
  EXPECT_TRUE(Eventually([&] { return OnDisks(lost).size() == 2; }, 3min));
  EXPECT_TRUE(AwaitHealthy(kFile, 0, 1min));
  ExpectFile(kBytes, kFile);
}

class SurplusOfFour : public Surplus {
 protected:
  SurplusOfFour() : Surplus(4) {}
};

TEST_F(SurplusOfFour, ExcessReplicasGoWhenARepairLacksRoom) {
  const ChunkId lowered = ClosedFile(2 * kMiB, 4, "/lowered");
  const ChunkId damaged = ClosedFile(kMiB + 1, 3, "/damaged");
  SetGoal(1, "/lowered");
  for (size_t i = 0; i < 4; ++i) server(i).disk().foreign_bytes = server(i).disk().Space().free_bytes - kMiB;
  world_.RunFor(2min);
  ASSERT_EQ(OnDisks(lowered).size(), 4U);
  const size_t lost = OnDisks(damaged).front();
  Destroy(lost);
  EXPECT_TRUE(Eventually([&] { return OnDisks(lowered).size() == 2; }, 5min)) << "one is on the lost server";
  ExpectFile(2 * kMiB, "/lowered");
}

}  // namespace
}  // namespace picket::sim
