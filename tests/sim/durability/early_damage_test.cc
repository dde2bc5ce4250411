// A replica is found corrupt after it has answered, and reports that before the master commits (I832).
#include "proto/data.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class DamageBeforeCommit : public Scene {
 protected:
  static constexpr size_t kSize = 100'000;

  DamageBeforeCommit() : Scene(3, 11, QuickHeartbeats()) {}

  static MasterOptions QuickHeartbeats() {
    MasterOptions options;
    options.heartbeat = 200ms;
    return options;
  }

  void DamageAndReport(size_t index) {
    server(index).disk().FlipBit(FileOf(chunk_, "data"), 10, 1);
    proto::ReadReplicaRequest read;
    read.set_chunk(chunk_.value);
    read.set_version(Replica(index, chunk_).replica().version());
    read.set_length(kSize);
    EXPECT_EQ(CodeOf(SendAgain({proto::READ_REPLICA, read.SerializeAsString(), "", server(index).name()})),
              Code::kCorrupt);
    world_.RunFor(1s);
    NothingIsLostAnyMore();
  }

  void AwaitRequest(proto::Method method) {
    Capture(method);
    ASSERT_TRUE(Arrives(method, 1min));
    world_.RunFor(500ms);
  }

  void ExpectRepair() {
    world_.RunFor(2min);
    ExpectEqualReplicas(kSize);
  }

  const ChunkId chunk_ = OpenFile(kSize);
};

TEST_F(DamageBeforeCommit, OfARecoveryIsRepaired) {
  size_t source = 0;
  AlterRequests<proto::FinishRecoveryRequest>(proto::FINISH_RECOVERY, [&](auto& order, Message&) {
    source = IndexOf(ServerId(order.set().source().server()));
  });
  AlterAnswers<proto::FinishRecoveryResponse>(proto::FINISH_RECOVERY, [&](auto&, Message& answer) {
    if (&answer.from != &server(source)) answer.PutOff();
  });
  const auto recovery = Spawn(fs_->RecoverLease("/f", true));
  AwaitRequest(proto::FINISH_RECOVERY);
  DamageAndReport(source);
  EXPECT_TRUE(Await(recovery));
  ExpectRepair();
}

TEST_F(DamageBeforeCommit, OfASealIsRepaired) {
  LoseRequests(proto::COMMIT_SEAL, "", 1000);
  const auto close = Spawn(writer_->Close());
  AwaitRequest(proto::COMMIT_SEAL);
  DamageAndReport(0);
  EXPECT_TRUE(Await(close));
  ExpectRepair();
}

TEST_F(DamageBeforeCommit, OfAGrantDoesNotCount) {
  const Set set = SetOf(Chunk());
  LoseAnswers(proto::ADVANCE_VERSION, server(set.others[1]).name());
  LoseRequests(proto::WRITE_PACKET, "");
  BeginFlush(kSize, 10);
  AwaitRequest(proto::ADVANCE_VERSION);
  DamageAndReport(set.others[0]);
  LoseRequests(proto::WRITE_PACKET, "");
  AwaitRequest(proto::GRANT_LEASE);
  EXPECT_FALSE(Counted(Chunk(), set.others[0]));
  AwaitFlush();
}

}  // namespace
}  // namespace picket::sim
