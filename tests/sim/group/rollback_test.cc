// etcd is emptied or restored. Whoever knows better says so, and nothing acknowledged is lost silently (I156).
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class GroupRollback : public GroupScene {
 protected:
  explicit GroupRollback(const GroupOptions& options = {}) : GroupScene(options) {}
  // Chunkservers remember revisions too. Paused, they are no witnesses.
  void PauseChunkservers() {
    for (Node* chunkserver : cluster_.servers()) chunkserver->Pause();
    world_.RunFor(1s);
  }
  // All masters are stopped. m0 and m2 have applied "/d0", which etcd and m1 lack.
  void LoseAnEntry() {
    Stop(1);
    world_.RunFor(100ms);
    const EtcdStore backup = etcd().Snapshot();
    MakeDirectories(1);
    world_.RunFor(500ms);
    Stop(0);
    Stop(2);
    world_.RunFor(100ms);
    group().Restore(backup);
  }
  // m1 serves without "/d0", and has written beyond it.
  void GoOnWithoutTheEntry() {
    PauseChunkservers();
    LoseAnEntry();
    Start(1);
    ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::FORCE_EXIT)));
    for (const char* path : {"/a", "/b", "/c"}) ASSERT_EQ(MakeDirectory(path), Code::kOk);
  }
  void ExpectThatNobodyServes() {
    world_.RunFor(30s);
    for (Node* master : cluster_.masters()) {
      if (!master->alive()) continue;
      EXPECT_EQ(StatAt(*master), Code::kNotActive) << master->name();
      EXPECT_THAT(ProblemOf(*master), testing::HasSubstr("HISTORY_LOST")) << master->name();
    }
  }
  void RecoverFrom(size_t i) {
    for (size_t other = 0; other < 3; ++other) Stop(other);
    const Status created = cluster_.CreateGroup(member(i), /*anew=*/true);
    ASSERT_TRUE(created) << created.error().ToString();
    Start(i);
    ASSERT_TRUE(AwaitEpochAfter(0));
    for (size_t other = 0; other < 3; ++other) {
      if (other != i) Rejoin(other);
    }
    Settle();
  }
};

TEST_F(GroupRollback, AnEmptiedEtcdStopsEverybodyAndIsNotInitialized) {
  ClosedFile(1000);
  Settle();
  group().Restore(EtcdStore());
  ExpectThatNobodyServes();
  EXPECT_THAT(etcd().store().Read({"/", "0"}),
              testing::Not(testing::Contains(testing::Field(&KvRow::key, testing::EndsWith("/head")))));
  const auto client = Client(3s);
  const auto refused = Do(client->Stat("/f"));
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().ToString(), testing::HasSubstr("--anew"));
  RecoverFrom(2);
  ExpectFile(1000);
  ClosedFile(1000, 3, "/g");
  ExpectEqualMembers();
}

TEST_F(GroupRollback, ARestoredEtcdStopsEverybody) {
  const EtcdStore backup = etcd().Snapshot();
  MakeDirectories(5);
  Settle();
  group().Restore(backup);
  ExpectThatNobodyServes();
  RecoverFrom(0);
  ExpectDirectories(5);
  ExpectEqualMembers();
}

TEST_F(GroupRollback, TheActiveMasterAppliesWhatItAcknowledgedBeforeItGivesUp) {
  PauseChunkservers();
  Stop(1);
  Stop(2);
  const EtcdStore backup = etcd().Snapshot();
  member(0).disk().faults.hung = true;
  MakeDirectories(1);
  group().Restore(backup);
  world_.RunFor(2s);
  member(0).disk().faults = {};
  ExpectThatNobodyServes();
}

TEST_F(GroupRollback, ACandidateYieldsToAPeerThatKnowsMore) {
  PauseChunkservers();
  LoseAnEntry();
  Start(1);
  Start(2);
  ExpectThatNobodyServes();
  EXPECT_THAT(ProblemOf(member(1)), testing::HasSubstr(AddressOf(member(2)).ToString()));
}

TEST_F(GroupRollback, AMemberThatReturnsFollowsNoOtherHistoryAndStopsTheActiveMaster) {
  GoOnWithoutTheEntry();
  Start(2);
  world_.RunFor(10s);
  EXPECT_THAT(ProblemOf(member(2)), testing::HasSubstr("another history"));
  EXPECT_THAT(ProblemOf(member(1)), testing::HasSubstr(AddressOf(member(2)).ToString() + " reports"));
  EXPECT_EQ(CodeOf(Do(fs_->Create("/f", {}))), Code::kHistoryLost);
}

class GroupRollbackTrimmed : public GroupRollback {
 protected:
  GroupRollbackTrimmed() : GroupRollback(EagerTrimming()) {}
};

TEST_F(GroupRollbackTrimmed, ACopyDoesNotOverwriteTheEvidence) {
  GoOnWithoutTheEntry();
  world_.RunFor(70s);
  Start(2);
  world_.RunFor(10s);
  EXPECT_EQ(Marks("member_copied"), 0u);
  EXPECT_THAT(ProblemOf(member(2)), testing::HasSubstr("which this master has applied"));
}

TEST_F(GroupRollback, ChunkserversAreTheLastGuardAndAnAdoptionBeginsANewTerm) {
  ClosedFile(1000, 3, "/kept");
  Settle();
  Stop(1);
  const EtcdStore backup = etcd().Snapshot();
  ClosedFile(1000, 3, "/lost");
  Stop(0);
  Stop(2);
  world_.RunFor(100ms);
  group().Restore(backup);
  Start(1);
  world_.RunFor(20s);
  EXPECT_THAT(ProblemOf(member(1)), testing::HasSubstr("HISTORY_LOST"));
  EXPECT_EQ(CodeOf(Do(fs_->Create("/f", {}))), Code::kHistoryLost);

  Rejoin(0);
  Rejoin(2);
  world_.RunFor(5s);
  const uint32_t before = epoch();
  const proto::AdoptResponse adopted = Do(fs_->admin().Adopt({})).value();
  EXPECT_TRUE(adopted.history_lost());
  ASSERT_TRUE(AwaitEpochAfter(before));
  EXPECT_EQ(epoch(), adopted.epoch());
  Settle();
  ExpectFile(1000, "/kept");
  ClosedFile(1000);
  ExpectEqualMembers();
}

}  // namespace
}  // namespace picket::sim
