// Clusters that did not come back to what they are to be by themselves.
#include "tests/sim/cluster/convergence.h"

#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class Convergence : public Scene {
 protected:
  explicit Convergence(size_t servers = 3) : Scene(servers) {}
  // What is still wrong after `limit`; empty when all is well.
  std::string WrongAfter(Nanos limit) {
    const Nanos end = world_.now() + limit;
    for (;;) {
      const std::optional<std::string> wrong = Do(FirstNotConverged(&cluster_, fs_.get()));
      if (!wrong || world_.now() >= end) return wrong.value_or("");
      world_.RunFor(10s);
    }
  }
};

// A file that asks for no syncs is closed, and two of three servers lose their power before its seals are on their
// disks: their replicas are open again, for nobody. There is no fourth server for a copy.
TEST_F(Convergence, AReplicaThatLostItsSealIsMadeAgainInPlace) {
  world_.mutable_config().sector_survival = 0;
  world_.mutable_config().writeback_chance = 0;
  Create({.sync = false});
  WriteAndFlush(0, 100'000);
  ASSERT_TRUE(Close());
  for (size_t i : {0, 1}) server(i).Crash(Node::Death::kPower);
  EXPECT_EQ(WrongAfter(10min), "");
  EXPECT_TRUE(world_.marks().contains("repair_in_place"));
  ExpectFile(100'000);
}

// One of three members stands still when the writer seals: the other two are enough, and nobody will ever seal it.
TEST_F(Convergence, AReplicaThatMissedItsSealIsMadeAgainInPlace) {
  Create();
  WriteAndFlush(0, 100'000);
  const size_t other = SetOf(Chunk()).others[0];
  LoseRequests(proto::SEAL, server(other).name(), 1000);
  ASSERT_TRUE(Close());
  NothingIsLostAnyMore();
  EXPECT_EQ(WrongAfter(10min), "");
  EXPECT_TRUE(world_.marks().contains("repair_in_place"));
}

class ConvergenceOfFour : public Convergence {
 protected:
  ConvergenceOfFour() : Convergence(4) {}
};

// A server that was away for long comes back with a replica that has been copied elsewhere meanwhile. The order that
// it go gets lost, and the server, which knows nothing of it, has nothing to report.
TEST_F(ConvergenceOfFour, AReplicaTooManyGoesThoughItsOrderWasLost) {
  Create();
  Write(0, 100'000);
  ASSERT_TRUE(Close());
  Away(Holder(), 5min);
  LoseRequests(proto::DELETE_REPLICA, "");
  world_.RunFor(2min);
  EXPECT_EQ(WrongAfter(20min), "");
  EXPECT_TRUE(world_.marks().contains("excess_ordered_again"));
}

}  // namespace
}  // namespace picket::sim
