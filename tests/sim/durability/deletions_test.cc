// The end of a replica: on whose word it is deleted, and how long its tombstone and its bytes in quarantine stay.
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Deletions : public FenceScene {
 protected:
  static constexpr Nanos kKeysRetire = 8min;  // three rotations, and time to spare

  Deletions() : FenceScene(3, 11, Options()) {}
  static MasterOptions Options() {
    MasterOptions options;
    options.token_key_rotation = 2min;
    options.orphan_grace = 5min;
    return options;
  }
  void Remove() { ASSERT_TRUE(Do(fs_->Remove("/f", false, true))); }
  bool OrderedWithin(Nanos time) { return Arrives(proto::DELETE_REPLICA, time, server(0).name()); }
  // Of the two replicas of /f one goes: that one's server.
  size_t LowerTheGoal() {
    SetGoal(1);
    EXPECT_TRUE(Arrives(proto::DELETE_REPLICA, 5min));
    world_.RunFor(1s);
    return IndexOf(TakeCaptured(proto::DELETE_REPLICA).at(0).to);
  }
};

// The removal waits behind another change for a slow disk, and a power cut takes it back.
TEST_F(Deletions, WaitUntilTheRemovalIsDurable) {
  ClosedFile(1000);
  world_.RunFor(1min);
  master().disk().faults.extra_latency = 10s;
  const auto other = Spawn(fs_->Mkdir("/d", false, 0755));
  world_.RunFor(500ms);
  const auto removal = Spawn(fs_->Remove("/f", false, true));
  world_.RunFor(6s);
  LoseRequests(proto::DELETE, "", 1000);
  master().disk().faults = {};
  Reboot(master(), Node::Death::kPower);
  EXPECT_TRUE(Await(other));
  EXPECT_FALSE(Await(removal));
  ExpectFile(1000);
}

TEST_F(Deletions, WaitForTheReportOfAServerThatHasRestarted) {
  ClosedFile(1000);
  world_.RunFor(1min);
  WithholdReports(0);
  Reboot(server(0));
  Remove();
  EXPECT_FALSE(OrderedWithin(20s));
  NothingIsLostAnyMore();
  Reboot(server(0));
  EXPECT_TRUE(OrderedWithin(20s));
}

// Its file was removed, and its record forgotten, while its server was dead.
TEST_F(Deletions, GiveAnOrphanItsTime) {
  const ChunkId chunk = ClosedFile(1000);
  Away(0, 1h);
  Remove();
  master().Restart();
  world_.RunFor(3min);
  ASSERT_EQ(CodeOf(Do(fs_->DescribeChunk(chunk))), Code::kNotFound);
  Reboot(server(0));
  EXPECT_FALSE(OrderedWithin(4min));
  EXPECT_TRUE(OrderedWithin(2min));
}

// The server keeps its session, so only the master can tell that it has to report again.
TEST_F(Deletions, DoNotWaitForAServerThatIsGivenUpAndReachItWhenItReturns) {
  const ChunkId chunk = ClosedFile(1000);
  world_.RunFor(10s);  // or its next heartbeat would tell of the replica
  server(0).Pause();
  world_.RunFor(1min);
  Remove();
  world_.RunFor(3min);
  ASSERT_EQ(CodeOf(Do(fs_->DescribeChunk(chunk))), Code::kNotFound);
  server(0).Resume();
  EXPECT_TRUE(OrderedWithin(7min));
}

TEST_F(Deletions, AreNotUndoneByABeatThatLeftBefore) {
  const ChunkId chunk = ClosedFile(1000);
  const proto::ReplicaReport before = Replica(0, chunk).replica();
  AlterRequests<proto::HeartbeatRequest>(proto::HEARTBEAT, [this, before](auto& beat, Message& message) {
    if (&message.from != &server(0)) return;
    beat.clear_removed();
    beat.clear_changed();
    *beat.add_changed() = before;
  });
  Remove();
  ASSERT_TRUE(OrderedWithin(1min));
  TakeCaptured(proto::DELETE_REPLICA);
  EXPECT_FALSE(OrderedWithin(15s)) << "the master believes that it is back";
}

TEST_F(Deletions, ThatAreUnderWayAreReportedAsDone) {
  ClosedFile(1000);
  Remove();
  ASSERT_TRUE(OrderedWithin(1min));
  server(0).disk().faults.extra_latency = 2s;
  AlterAnswers<proto::HeartbeatResponse>(proto::HEARTBEAT, [&](auto& answer, Message& message) {
    answer.set_report_again(&message.to == &server(0));
  });
  ASSERT_TRUE(Arrives(proto::CHUNK_REPORT, 2min));
  EXPECT_EQ(Newest<proto::ChunkReportRequest>(TakeCaptured(proto::CHUNK_REPORT)).replicas_size(), 0);
}

TEST_F(Deletions, LeaveNothingToWriteTo) {
  Capture(proto::WRITE_PACKET);
  ClosedFile(1000);
  Remove();
  world_.RunFor(1min);
  EXPECT_EQ(CodeOf(SendAgain(TakeCaptured(proto::WRITE_PACKET).at(0))), Code::kNotFound);
}

TEST_F(Deletions, ATombstoneOutlivesTheTokensOfItsTime) {
  Capture(proto::PUT_CHUNK);
  Create();
  Write(0, 1000);
  ASSERT_TRUE(Close());
  const Captured put = TakeCaptured(proto::PUT_CHUNK).at(0);
  Remove();
  world_.RunFor(40s);
  Reboot(master());
  world_.RunFor(2min);
  EXPECT_EQ(CodeOf(SendAgain(put)), Code::kStaleVersion);
}

TEST_F(Deletions, ALateOrderIsRefusedByTheTombstoneAndThenByItsAge) {
  Capture(proto::CREATE_REPLICA);
  const ChunkId chunk = ClosedFile(1000);
  const Captured order = TakeCaptured(proto::CREATE_REPLICA).at(0);
  Remove();
  world_.RunFor(kKeysRetire);
  ASSERT_EQ(CodeOf(SendAgain(order)), Code::kStaleVersion);
  world_.RunFor(1h);
  ASSERT_FALSE(cluster_.ReplicasOf(IndexOf(order.to)).contains(chunk));
  EXPECT_EQ(CodeOf(SendAgain(order)), Code::kSuperseded);
}

TEST_F(Deletions, ATombstoneStaysAsLongAsItsChunk) {
  const ChunkId chunk = ClosedFile(1000, 2);
  const size_t victim = LowerTheGoal();
  Reboot(server(victim));
  world_.RunFor(kKeysRetire);
  EXPECT_EQ(Replica(victim, chunk).replica().state(), proto::TOMBSTONE);
}

TEST_F(Deletions, TheLastHopeStaysInQuarantine) {
  ClosedFile(1000, 2);
  const size_t victim = LowerTheGoal(), last = Holder();
  proto::QuarantineRequest list;
  list.set_server(cluster_.server_id(victim).value);
  Away(last, 1h);
  world_.RunFor(2min);
  SkipTime(25h);
  world_.RunFor(11min);
  EXPECT_EQ(Do(fs_->admin().Quarantine(list))->entries_size(), 1);
  Reboot(server(last));
  world_.RunFor(10s);
  EXPECT_EQ(Do(fs_->admin().Quarantine(list))->entries_size(), 0) << "its time was over";
}

}  // namespace
}  // namespace picket::sim
