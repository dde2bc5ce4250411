// A master that is upgraded before its chunkservers does not start (I1471).
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "tests/sim/cluster/scene.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

class UpgradeOrder : public Scene {
 protected:
  explicit UpgradeOrder(size_t masters = 1) : Scene(ShapeWith(masters), 11) {}
  // A single master needs its certificate to ask.
  static Cluster::Shape ShapeWith(size_t masters) {
    Cluster::Shape shape{.chunkservers = 3, .clients = 0, .masters = masters};
    if (masters == 1) shape.prepare = Securing(proto::SecurityState::REQUIRED);
    return shape;
  }

  // In its row at the master, and in HELLO.
  void FirstServerIsOld() {
    AlterRequests<proto::RegisterCompleteRequest>(proto::REGISTER_COMPLETE, [this](auto& request, Message& message) {
      if (&message.from == &server(0)) request.set_software("0.6.0");
    });
    FirstServerSaysHelloAsOld();
    Reboot(server(0));
    world_.RunFor(10s);
  }
  void FirstServerSaysHelloAsOld() {
    AlterAnswers<proto::HelloResponse>(proto::HELLO, [this](auto& hello, Message& message) {
      if (&message.from == &server(0)) hello.set_software("0.6.0");
    });
  }
  void Restart(Node& node) {
    cluster_.Stop(node, Node::Death::kProcess);
    cluster_.Boot(&node);
  }
  bool RefusesToStart() {
    const std::string refusal = fmt::format(
        "at {}:{} has release 0.6.0, and cannot work with a master of release {}; upgrade the chunkservers first",
        server(0).host(), Cluster::kChunkserverPort, PICKET_VERSION);
    const auto refuses = [&](const std::string& line) { return line.contains(refusal); };
    return world_.RunUntil([&] { return std::ranges::any_of(world_.log(), refuses); }, 3s);
  }
  bool Serves() {
    const auto active = [this] { return Cluster::RoleOf(master()) != nullptr && Cluster::RoleOf(master())->active(); };
    return world_.RunUntil(active, 10s);
  }
  uint32_t EpochOfMaster() {
    proto::HelloResponse hello;
    EXPECT_TRUE(hello.ParseFromString(SendAgain({proto::HELLO, "", "", master().name()}).value().body));
    return hello.epoch().number();
  }
};

TEST_F(UpgradeOrder, AMasterChangesNothingUntilItsChunkserversAreUpgraded) {
  FirstServerIsOld();
  const uint32_t epoch = EpochOfMaster();
  Restart(master());
  EXPECT_TRUE(RefusesToStart());
  EXPECT_FALSE(Serves());
  NothingIsLostAnyMore();
  ASSERT_TRUE(Serves());
  EXPECT_EQ(EpochOfMaster(), epoch + 1);
}

TEST_F(UpgradeOrder, ASilentChunkserverStopsNeitherThisStartNorLaterOnes) {
  FirstServerIsOld();
  LoseRequests(proto::REGISTER_BEGIN, "", SIZE_MAX);
  server(0).Pause();
  Restart(master());
  ASSERT_TRUE(Serves());
  server(0).Resume();
  world_.RunFor(2s);
  Restart(master());
  EXPECT_TRUE(Serves());
}

TEST_F(UpgradeOrder, AChunkserverThatHasRegisteredWithThisReleaseIsNotAsked) {
  world_.RunFor(2s);
  FirstServerSaysHelloAsOld();
  Restart(master());
  EXPECT_TRUE(Serves());
}

class UpgradeOrderOfGroup : public UpgradeOrder {
 protected:
  UpgradeOrderOfGroup() : UpgradeOrder(3) {}
};

TEST_F(UpgradeOrderOfGroup, AStandbyDoesNotStartEither) {
  FirstServerIsOld();
  Restart(*cluster_.masters()[&master() == cluster_.masters()[2] ? 1 : 2]);
  EXPECT_TRUE(RefusesToStart());
  EXPECT_TRUE(Serves());
}

}  // namespace
}  // namespace picket::sim
