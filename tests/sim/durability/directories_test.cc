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
  uint64_t StartWithEachAlone(int starts, Nanos clock_jump = {}) {
    SimDisk& disk = server(0).disk();
    EXPECT_TRUE(disk.Rename("/second/picket.toml", "/unmounted"));
    for (int i = 0; i < starts; ++i) Reboot(server(0));
    const uint64_t boot = HeaderFor(0).incarnation();
    EXPECT_TRUE(disk.Rename("/unmounted", "/second/picket.toml") && disk.Unlink("/picket/server_state"));
    server(0).JumpWall(clock_jump);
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

TEST_F(Directories, TheClockOrdersBootsThatShareNoDirectory) {
  const uint64_t boot = StartWithEachAlone(3);
  EXPECT_GT(HeaderFor(0).incarnation(), boot);
  EXPECT_TRUE(cluster_.AllRegistered());
  EXPECT_THAT(world_.log(), testing::Not(testing::Contains(testing::HasSubstr("the master knows boot"))));
}

TEST_F(Directories, TheMasterOrdersThemWhenTheClockWentBack) {
  const uint64_t boot = StartWithEachAlone(2, -24h);
  EXPECT_GT(HeaderFor(0).incarnation(), boot);
  EXPECT_TRUE(cluster_.AllRegistered());
  const uint64_t raised = HeaderFor(0).incarnation();
  Reboot(master());
  Reboot(server(0), Node::Death::kPower);
  EXPECT_GT(HeaderFor(0).incarnation(), raised);
}

// With all its directories a server has no reason to be behind: it is an old copy, and must not take over.
TEST_F(Directories, AnOldCopyOfEveryDirectoryIsStillRefused) {
  SimDisk& disk = server(0).disk();
  const std::string old = *disk.Contents("/picket/server_state");
  Reboot(server(0));
  Reboot(server(0));
  for (const char* path : {"/picket/server_state", "/second/server_state"}) {
    ASSERT_TRUE(disk.Write(*disk.Find(path), 0, std::as_bytes(std::span(old))));
  }
  server(0).Restart();
  world_.RunFor(1s);
  EXPECT_FALSE(cluster_.AllRegistered());
  EXPECT_THAT(world_.log(), testing::Contains(testing::HasSubstr("if that is lost, restart the master")));
  Reboot(master());
}

}  // namespace
}  // namespace picket::sim
