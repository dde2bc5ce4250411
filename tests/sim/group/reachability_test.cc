// An active master that reaches etcd, but that its callers cannot reach (I761).
#include <gmock/gmock.h>

#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class UnreachableMaster : public GroupScene {
 protected:
  void Split(Node& one, Node& other) {
    world_.Cut(one, other);
    world_.Cut(other, one);
  }

  static Task<> KeepAsking(Node* node, FileSystemOptions options, bool until_answered) {
    for (bool answered = false; !answered || !until_answered; co_await node->Sleep(1s)) {
      FileSystem fs(*node, options);
      answered = (co_await fs.Stat("/")).has_value();
    }
  }

  void AddClientCutFrom(Node& unreachable, bool until_answered) {
    Node& node = world_.AddNode(fmt::format("client{}", world_.node_count()));
    node.Start();
    Split(node, unreachable);
    node.Spawn(KeepAsking(&node, fs_->options(), until_answered));
  }

  const uint32_t first_ = epoch();
};

TEST_F(UnreachableMaster, ResignsWhenMostChunkserversReachOnlyStandbys) {
  Split(server(0), member(0));
  EXPECT_FALSE(AwaitEpochAfter(first_, 70s));
  Split(server(1), member(0));
  ASSERT_TRUE(AwaitEpochAfter(first_, 50s));
  EXPECT_FALSE(AwaitEpochAfter(first_ + 1, 100s));
  ClosedFile(100);
}

TEST_F(UnreachableMaster, StaysWhenTheChunkserversAreDown) {
  for (Node* node : cluster_.servers()) cluster_.Stop(*node);
  EXPECT_FALSE(AwaitEpochAfter(first_, 70s));
}

TEST_F(UnreachableMaster, StaysWhileItServesOtherClients) {
  AddClientCutFrom(member(0), /*until_answered=*/true);
  AddClientCutFrom(member(1), /*until_answered=*/false);
  EXPECT_FALSE(AwaitEpochAfter(first_, 70s));
}

TEST_F(UnreachableMaster, ClientsWithOppositeViewsDoNotMakeItFlap) {
  AddClientCutFrom(member(0), /*until_answered=*/true);
  ASSERT_TRUE(AwaitEpochAfter(first_, 50s));
  AddClientCutFrom(master(), /*until_answered=*/true);
  EXPECT_FALSE(AwaitEpochAfter(first_ + 1, 2min));
}

}  // namespace
}  // namespace picket::sim
