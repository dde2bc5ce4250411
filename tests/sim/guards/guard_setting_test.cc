// Setting, arming, listing and clearing guards, also across a fail-over and a restore (I673, I674).
#include "common/identity/restore_report_text.h"
#include "tests/sim/disaster/disaster_scene.h"
#include "tests/sim/guards/guard_scene.h"

namespace picket::sim {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class GuardSetting : public GuardScene {};

TEST_F(GuardSetting, GuardsDoNotNestAndContainNoLock) {
  for (const char* path : {"/data/out/d/f", "/free/f", "/linked"}) Touch(path);
  Link("/linked", "/linked2");
  ASSERT_EQ(Set(), "ok");
  const std::vector<std::string> verdicts{Set("/"),
                                          Set("/data"),
                                          Set("/data/out/d"),
                                          Set("/locks", "/free/f"),
                                          Set("/free", "/free/f"),
                                          Set("/free", "/data/out/d/f"),
                                          Set("/free", "/linked"),
                                          Set("/free", "/.Trash/l")};
  EXPECT_THAT(verdicts, testing::Each("INVALID_ARGUMENT"));
  EXPECT_EQ(Set("/free/f"), "NOT_DIRECTORY");
  EXPECT_EQ(Set("/free", "/missing"), "NOT_FOUND");
  EXPECT_EQ(Set("/data/out", "/free/f"), "ALREADY_EXISTS");
  EXPECT_EQ(Set(), "ok");
}

TEST_F(GuardSetting, APinEndsWithItsLastGuard) {
  Set();
  Set("/free");
  const auto page = Must<proto::GUARD>("path: '/locks' limit: 1");
  EXPECT_THAT(Guards(fmt::format("path: '/locks' start_after: {}", page.next())), ElementsAre("/free"));
  EXPECT_THAT(Guards("path: '/data'"), ElementsAre("/data/out"));
  EXPECT_THAT(Guards("action: GET path: '/free/not/there'"), ElementsAre("/free"));
  EXPECT_TRUE(Must<proto::GUARD>("action: GET path: '/locks/etl'").is_lock());
  Must<proto::GUARD>("action: CLEAR path: '/data/out'");
  Reboot(master());
  EXPECT_EQ(Move("/data", "/old"), "ok");
  EXPECT_EQ(Move("/locks", "/old/locks"), "pinned");
  Must<proto::GUARD>("action: CLEAR path: '/free'");
  EXPECT_EQ(Move("/locks", "/old/locks"), "ok");
}

TEST_F(GuardSetting, TheOwnerOfAnAncestorMayClearWhatOthersCannotSee) {
  Touch("/data/out/d/f");
  Must<proto::SET_ATTRIBUTES>("path: '/data' owner: 'bob'");
  Must<proto::SET_ATTRIBUTES>("path: '/data/out/d' owner: 'ann'");
  EXPECT_EQ(Set("/data/out/d", "/locks/etl", "caller { user: 'bob' }"), "PERMISSION_DENIED");
  EXPECT_EQ(Set("/data/out/d", "/locks/etl", "caller { user: 'ann' }"), "ok");
  EXPECT_EQ(Try<proto::GUARD>("action: CLEAR path: '/data/out/d' caller { user: 'eve' }"), "PERMISSION_DENIED");
  Must<proto::SET_ATTRIBUTES>("path: '/data/out' owner: 'ann' mode: 448");
  EXPECT_THAT(Guards("caller { user: 'eve' }"), ElementsAre());
  EXPECT_EQ(Try<proto::DELETE>("path: '/locks/etl' caller { user: 'eve' }"), "pinned");
  EXPECT_THAT(said_, testing::Not(HasSubstr("/data")));
  EXPECT_THAT(Guards("caller { user: 'bob' }"), ElementsAre("/data/out/d"));
  Must<proto::GUARD>("action: CLEAR path: '/data/out/d' caller { user: 'bob' }");
}

TEST_F(GuardSetting, EarlierSessionsCannotRemoveTheLockFile) {
  Must<proto::CREATE>("path: '/locks/new' holder: 7");
  EXPECT_EQ(Set("/free", "/locks/new"), "LEASE_CONFLICT");
  const auto pending = Must<proto::CREATE>("path: '/locks/etl' overwrite: true holder: 7");
  ASSERT_EQ(Set(), "ok");
  EXPECT_EQ(Try<proto::CLOSE>(SessionOf(pending)), "pinned");
}

TEST_F(GuardSetting, S3DoesNotPruneAGuardedPrefix) {
  const std::string object = "path: '/data/p/q/o' from_s3 { bucket_depth: 1 }";
  Must<proto::CLOSE>(SessionOf(Must<proto::CREATE>(object + " parents: true overwrite: true holder: 7")));
  ASSERT_EQ(Set("/data/p/q"), "ok");
  Must<proto::DELETE>(object, TakeLock());
  EXPECT_EQ(Try<proto::STAT>("path: '/data/p/q'"), "ok");
}

TEST_F(GuardSetting, ARefusedGuardNamesTheCauseAndHarmsNoWriter) {
  OpenFile(100, 3, "/data/out/f");
  EXPECT_EQ(Set(), "unbound");
  MakeLarge("/data/out");
  EXPECT_EQ(Set(), "unbound");
  EXPECT_THAT(said_, HasSubstr("'/data/out/f'"));
  Touch("/data/out/a/f");
  Link("/data/out/a/f", "/free/l");
  EXPECT_EQ(Set("/data/out", "/locks/etl", "force: true"), "crosses");
  EXPECT_THAT(Guards(), ElementsAre());
  EXPECT_TRUE(Close());
  Must<proto::DELETE>("path: '/free/l'");
  EXPECT_EQ(Set(), "ok");
}

TEST_F(GuardSetting, AClearThatWasNotCommittedLeavesTheGuard) {
  ASSERT_EQ(Set(), "ok");
  master().disk().faults.full_overwrites = master().disk().faults.full = true;
  EXPECT_NE(Try<proto::GUARD>("action: CLEAR path: '/data/out'"), "ok");
  master().disk().faults = {};
  world_.RunFor(1min);
  EXPECT_EQ(Try<proto::MKDIR>("path: '/data/out/d'"), "guarded");
}

class GuardFailover : public GuardScene {
 protected:
  GuardFailover() : GuardScene(3) {}
};

TEST_F(GuardFailover, TheNextMasterFinishesAForcedGuard) {
  OpenFile(100, 3, "/data/out/f");
  const auto pending = Must<proto::CREATE>("path: '/data/out/p' publish_at_close: true holder: 7");
  LoseRequests(proto::BEGIN_RECOVERY, "", SIZE_MAX);
  const std::string set = Body<proto::GUARD>("action: SET path: '/data/out' lock: '/locks/etl' force: true");
  EXPECT_EQ(Verdict(Send(proto::GUARD, set)), "WAITING_FOR");
  cluster_.Stop(master());
  EXPECT_EQ(Verdict(Do(fs_->Mkdir("/data/out/d", false, 0755))), "guarded");
  EXPECT_EQ(Verdict(Send(proto::GUARD, set)), "WAITING_FOR");
  NothingIsLostAnyMore();
  world_.RunFor(90s);
  EXPECT_THAT(Guards(), ElementsAre("/data/out"));
  EXPECT_EQ(Verdict(Send(proto::GUARD, set)), "ok");
  EXPECT_EQ(Try<proto::CLOSE>(SessionOf(pending)), "NOT_FOUND");
  EXPECT_FALSE(Do(writer_->Write(Buffer::Copy("late"))) && Do(writer_->Flush()));
  ExpectFile(100, "/data/out/f");
}

class GuardRestore : public DisasterScene {
 protected:
  void Guard(const std::string& path) {
    proto::GuardRequest request;
    request.set_action(proto::GuardRequest::SET);
    request.set_path(path);
    request.set_lock("/lock");
    EXPECT_TRUE(Do(fs_->Mkdir(path, false, 0755)));
    EXPECT_EQ(Said(Do(fs_->Change<proto::GuardResponse>(proto::GUARD, request))), "ok");
  }
};

TEST_F(GuardRestore, GuardsComeBackClosedAndAreReported) {
  StartCluster();
  proto::OpenRequest open;
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(
      "path: '/lock' mode: EXCLUSIVE lock: true create: true holder: 7", &open));
  CallContext job = fs_->call();
  job.sequencers = {SequencerText(Do(fs_->Change<proto::OpenResponse>(proto::OPEN_FILE, open)).value().sequencer())};
  Guard("/kept");
  BackUp();
  Guard("/lost");
  Restore(FromBackup());
  EXPECT_THAT(DescribeRestore(report_), HasSubstr("Guards: 1; set any later ones again\n  on /kept\n"));
  EXPECT_THAT(Said(Do(fs_->Mkdir("/kept/d", false, 0755))), HasSubstr("is guarded"));
  EXPECT_EQ(CodeOf(Do(fs_->As(job).Mkdir("/kept/d", false, 0755))), Code::kStaleLock);

  const auto status = [this] {
    return Do(fs_->Ask<proto::ClusterStatusResponse>(proto::CLUSTER_STATUS, proto::ClusterStatusRequest()))
        .value()
        .DebugString();
  };
  EXPECT_THAT(Said(Do(fs_->Change<proto::OpenResponse>(proto::OPEN_FILE, open))), HasSubstr("is suspended"));
  EXPECT_THAT(status(), HasSubstr("since a restore"));
  proto::GuardRequest resume;
  resume.set_action(proto::GuardRequest::RESUME);
  ASSERT_TRUE(Do(fs_->Guard(resume)));
  world_.RunFor(2min);  // the lock-delay
  EXPECT_THAT(status(), testing::Not(HasSubstr("since a restore")));
  EXPECT_EQ(Said(Do(fs_->Change<proto::OpenResponse>(proto::OPEN_FILE, open))), "ok");
}

}  // namespace
}  // namespace picket::sim
