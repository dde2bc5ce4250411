// A sealed chunk is opened again. It has no members until the new set is committed: only the sealed content says who
// takes part.
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class BetweenSets : public Scene {
 protected:
  void SetUp() override {
    ClosedFile(1000);
    Append();
  }
  // Every replica has raised its mark, and the master knows it from heartbeats alone.
  void StopHalfWay() {
    LoseAnswers(proto::ADVANCE_VERSION, "", 1000);
    BeginFlush(1000, 500);
    world_.RunFor(4s);
    const proto::ChunkLocation chunk = Chunk();
    for (const auto& replica : chunk.replicas()) ASSERT_GT(replica.version(), chunk.version());
  }
};

TEST_F(BetweenSets, ItStaysReadable) {
  StopHalfWay();
  ExpectFile(1000);
  NothingIsLostAnyMore();
  AwaitFlush();
}

TEST_F(BetweenSets, OtherContentTakesNoPartInTheGrant) {
  AlterAnswers<proto::AdvanceVersionResponse>(proto::ADVANCE_VERSION, [&](auto& promise, Message& message) {
    if (&message.from == &server(0)) promise.set_block_crcs(0, 4711);
  });
  WriteAndFlush(1000, 500);
  EXPECT_FALSE(Counted(Chunk(), 0));
  ExpectFile(1500);
}

TEST_F(BetweenSets, OtherContentTakesNoPartInARecovery) {
  StopHalfWay();
  AlterAnswers<proto::BeginRecoveryResponse>(proto::BEGIN_RECOVERY, [&](auto& answer, Message& message) {
    if (&message.from == &server(0)) answer.mutable_promise()->set_block_crcs(0, 4711);
  });
  Recover();
  EXPECT_FALSE(FlushResult());
  ExpectFile(1000);
}

TEST_F(BetweenSets, AStaleReplicaIsNotAsked) {
  LoseRequests(proto::ADVANCE_VERSION, server(0).name(), 1000);
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  NothingIsLostAnyMore();
  Capture(proto::ADVANCE_VERSION);
  Append();
  WriteAndFlush(1500, 500);
  EXPECT_FALSE(Arrives(proto::ADVANCE_VERSION, 1s, server(0).name()));
}

// A new master knows of one replica, and a write needs two. An empty joiner would take the place of a good one (F22).
TEST_F(BetweenSets, WhoHasNotReportedTakesNoJoiner) {
  world_.RunFor(5s);  // or the next beats would tell of them
  WithholdReports(1);
  WithholdReports(2);
  Reboot(master());
  Capture(proto::CREATE_REPLICA);
  BeginFlush(1000, 500);
  EXPECT_EQ(CodeOf(FlushResult()), Code::kNotEnoughReplicas);
  EXPECT_FALSE(Arrives(proto::CREATE_REPLICA, 1s));
}

}  // namespace
}  // namespace picket::sim
