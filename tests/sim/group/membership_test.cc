// A single master becomes a group and a group a single master, and a group is backed up.
#include "client/core/metadata_backup.h"
#include "master/tools/restore.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class GroupFromSingle : public GroupScene {
 protected:
  GroupFromSingle() : GroupScene({}, /*form_group=*/false) {}
  // Runs `command` on the stopped member with a power cut at its first change of the disk, then at its second, and so
  // on until it ends by itself. After each cut the master is started, as its machine would do.
  void CutAtEveryStep(size_t i, const std::function<Status()>& command) {
    for (uint64_t step = 1; step < 500 && !world_.failed(); ++step) {
      member(i).Start();
      member(i).disk().faults.lose_power_at = step;
      const Status done = command();
      if (member(i).powered()) {
        ASSERT_TRUE(done) << "after " << step << " cuts: " << done.error().ToString();
        EXPECT_GT(step, 3u);
        return;
      }
      Start(i);
      world_.RunFor(300ms);
      Stop(i);
    }
    FAIL() << "the command does not end";
  }
};

TEST_F(GroupFromSingle, AndBackWithAPowerCutAtEveryStep) {
  ClosedFile(1000, 3, "/single");
  Stop(0);
  CutAtEveryStep(0, [this] { return cluster_.CreateGroup(member(0)); });
  Start(0);
  ASSERT_TRUE(AwaitEpochAfter(0));
  CutAtEveryStep(1, [this] { return cluster_.JoinGroup(member(1)); });
  Start(1);
  Rejoin(2);
  Settle();
  Stop(1);  // the rest is only in the journal when it dissolves the group
  ClosedFile(2000, 3, "/group");
  Stop(0);
  Stop(2);
  CutAtEveryStep(1, [this] { return cluster_.DissolveGroup(member(1)); });
  etcd().Empty();
  Start(1);
  world_.RunFor(20s);
  EXPECT_EQ(StatusOf(member(1)).group(), "");
  ExpectFile(1000, "/single");
  ExpectFile(2000, "/group");
  ClosedFile(3000);
}

TEST_F(GroupFromSingle, NothingIsChangedWhileEtcdIsDown) {
  Stop(0);
  etcd().Cut(member(0));
  EXPECT_EQ(CodeOf(cluster_.CreateGroup(member(0))), Code::kUnavailable);
  Start(0);
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
}

using GroupMembership = GroupScene;

TEST_F(GroupMembership, AGroupWithAnActiveMasterIsNeitherDissolvedNorReplaced) {
  Stop(1);
  EXPECT_EQ(CodeOf(cluster_.DissolveGroup(member(1))), Code::kConflict);
  EXPECT_EQ(CodeOf(cluster_.CreateGroup(member(1), /*anew=*/true)), Code::kConflict);
  Start(1);
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
  ExpectEqualMembers();
}

TEST_F(GroupMembership, OnlyOneDirectorySurvivesADissolution) {
  member(0).Pause();
  Stop(1);
  Stop(2);
  ASSERT_TRUE(cluster_.DissolveGroup(member(1)));
  EXPECT_EQ(CodeOf(cluster_.DissolveGroup(member(2))), Code::kConflict);
  member(0).Resume();
  EXPECT_NE(StatAt(member(0)), Code::kOk);
  Start(2);
  world_.RunFor(10s);
  EXPECT_FALSE(member(0).alive() || member(2).alive());
  EXPECT_TRUE(Logged("has been dissolved"));
}

TEST_F(GroupMembership, AJoinOutlastsALostResponse) {
  Stop(1);
  Stop(2);
  LoseAnswers(proto::GROUP_STATUS, member(0).name());
  Rejoin(1);
  Start(2);
  ExpectEqualMembers();
}

TEST_F(GroupMembership, AJoinOutlastsAGarbledProof) {
  Stop(1);
  bool garbled = false;
  world_.SetTap([&](Node& from, Node&, Frame& frame) {
    if (&from == &member(1) && frame.payload.size() > 0 && !std::exchange(garbled, true)) {
      frame.payload = Payload(Buffer::Copy(std::string(frame.payload.size(), 'x')));
    }
    return true;
  });
  Rejoin(1);
  world_.SetTap({});
  EXPECT_TRUE(garbled);
  ExpectEqualMembers();
}

TEST_F(GroupMembership, AFailoverNeedsASuperuser) {
  proto::FailoverRequest request;
  request.mutable_caller()->set_user("ann");
  EXPECT_EQ(CodeOf(Ask(member(0), proto::FAILOVER, request)), Code::kPermissionDenied);
  EXPECT_EQ(StatAt(member(0)), Code::kOk);
}

TEST_F(GroupMembership, AFailoverNeedsAFitStandby) {
  Stop(1);
  world_.RunFor(10s);
  EXPECT_EQ(CodeOf(FailOver(AddressOf(member(1)).ToString())), Code::kConflict);
  EXPECT_EQ(CodeOf(FailOver("elsewhere:7400")), Code::kNotFound);
  Stop(2);
  world_.RunFor(10s);
  EXPECT_EQ(CodeOf(FailOver()), Code::kConflict);
  EXPECT_EQ(StatAt(member(0)), Code::kOk);
}

TEST_F(GroupMembership, ABackupHasEverythingAcknowledgedAndRestoresToASingleMaster) {
  member(0).disk().faults.hung = true;
  const uint64_t revision = Do(fs_->Mkdir("/d", false, 0755)).value().mod_revision();
  world_.After(1s, [this] { member(0).disk().faults = {}; });
  EXPECT_GE(Do(BackupMetadata(&me(), fs_->options(), "/backup", false)).value().revision, revision);

  Node& spare = world_.AddNode("spare");
  spare.Start();
  ASSERT_TRUE(Do(SaveClusterSecret(&me().fs(), "/secret", cluster_.secret())));
  ASSERT_TRUE(RunTask(world_, spare, spare.fs().MakeDir("/backup")).value_or(Status()));
  for (const std::string& path : me().disk().Files()) {
    const std::string bytes = me().disk().Contents(path).value_or("");
    ASSERT_TRUE(RunTask(world_, spare, WriteFileAtomic(&spare.fs(), path, bytes)).value_or(Status()));
  }
  ASSERT_TRUE(RunTask(world_, spare, RestoreMaster(&spare, {"/backup", "/restored", "/secret"})).has_value());
  spare.Crash(Node::Death::kProcess);
  spare.Start([&](Env& env) {
    return std::make_unique<Running<Master>>(env, MasterOptions{.dir = "/restored", .listen = AddressOf(spare)});
  });
  ASSERT_TRUE(RunTask(world_, spare, spare.As<Master>()->Start()).has_value());
  FileSystem restored(me(), {.master = AddressOf(spare)});
  EXPECT_TRUE(Do(restored.Stat("/d")));
}

}  // namespace
}  // namespace picket::sim
