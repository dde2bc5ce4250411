// A chunkserver with two data directories, of which one goes and comes back.
#include <gmock/gmock.h>

#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Directories : public FenceScene {
 protected:
  // An open file, whose replica at s0 is in the first.
  void SetUp() override {
    Capture(proto::CREATE_REPLICA);
    chunk_ = OpenFile(1000);
    OrderDisk(0, proto::ManageDisksRequest::ADD, "/second");
  }
  void Goes() { OrderDisk(0, proto::ManageDisksRequest::REMOVE, "/picket"); }
  void ComesBack() { OrderDisk(0, proto::ManageDisksRequest::ADD, "/picket"); }
  // So many starts know the numbers in the first only, and the next those in the second. The last boot before it.
  uint64_t StartWithEachAlone(int starts) {
    SimDisk& disk = server(0).disk();
    EXPECT_TRUE(disk.Rename("/second/picket.toml", "/unmounted"));
    for (int i = 0; i < starts; ++i) Reboot(server(0));
    const uint64_t boot = HeaderFor(0).incarnation();
    EXPECT_TRUE(disk.Rename("/unmounted", "/second/picket.toml") && disk.Unlink("/picket/server_state"));
    server(0).Restart();
    world_.RunFor(1s);
    return boot;
  }

  ChunkId chunk_;
};

TEST_F(Directories, TheMarksOfOneThatIsGoneStay) {
  Goes();
  auto late = Newest<proto::CreateReplicaRequest>(TakeCaptured(proto::CREATE_REPLICA));
  *late.mutable_header() = HeaderFor(0);
  EXPECT_EQ(Ask(0, proto::CREATE_REPLICA, late), Code::kStaleVersion) << "an empty replica would pass for the member";
}

TEST_F(Directories, WhatWasAwayIsUnclean) {
  Goes();
  ComesBack();
  EXPECT_FALSE(Replica(0, chunk_).replica().clean());
  WriteAndFlush(1000, 500);
  ExpectFile(1500);
}

// The machine has kept its power, but the disk may have lost what was not synced.
TEST_F(Directories, WhatWasAwayHasNotKeptItsPower) {
  Goes();
  ComesBack();
  Reboot(server(0));
  uint64_t powered_since = 0;
  AlterAnswers<proto::BeginRecoveryResponse>(proto::BEGIN_RECOVERY, [&](auto& answer, Message& message) {
    if (&message.from == &server(0)) powered_since = answer.promise().powered_since();
  });
  Recover();
  EXPECT_EQ(powered_since, HeaderFor(0).incarnation());
}

TEST_F(Directories, WhatComesBackReplacesNothingNewer) {
  Goes();
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  world_.RunFor(3min);
  ASSERT_TRUE(Counted(Chunk(), 0)) << "copied into the second";
  ComesBack();
  EXPECT_EQ(Replica(0, chunk_).replica().version(), Chunk().version());
}

TEST_F(Directories, NoTwoBootsHaveOneNumber) {
  const uint64_t boot = StartWithEachAlone(1);
  EXPECT_NE(HeaderFor(0).incarnation(), boot);
}

// To the master it is an old copy of the server.
TEST_F(Directories, ABootWithALowerNumberIsToldTheWayBack) {
  StartWithEachAlone(2);
  EXPECT_FALSE(cluster_.AllRegistered());
  EXPECT_THAT(world_.log(), testing::Contains(testing::HasSubstr("if that is lost, restart the master")));
  Reboot(master());
}

}  // namespace
}  // namespace picket::sim
