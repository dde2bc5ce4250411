// The margin and the background tasks in the cluster's status. Each test ends by doing what the status advises.
#include <gmock/gmock.h>

#include <string>

#include "common/obs/background_tasks.h"
#include "proto/cluster_status.pb.h"
#include "proto/explain.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/coding/repair_scene.h"

namespace picket::sim {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class Verdicts : public FragmentScene {
 protected:
  static Cluster::Shape InRacks(size_t servers, size_t racks) {
    Cluster::Shape shape = Servers(servers);
    shape.racks = racks;
    shape.master.archive_copies = 3;
    shape.master.backup.dir = "/backups";
    return shape;
  }
  explicit Verdicts(const Cluster::Shape& shape = InRacks(5, 1)) : FragmentScene(shape) {}

  proto::ClusterStatusResponse Ask() { return Do(fs_->admin().ClusterStatus(false)).value(); }
  proto::CheckResult Check(const std::string& name) {
    const proto::ClusterStatusResponse status = Ask();
    return *std::ranges::find(status.checks(), name, &proto::CheckResult::name);
  }
  // The names of the checks that fail, but for those about the size of the simulated disks.
  std::string Failing() {
    const proto::ClusterStatusResponse status = Ask();
    std::string names;
    for (const proto::CheckResult& check : status.checks()) {
      if (check.failures() > 0 && check.name() != "metadata_space") names += (names.empty() ? "" : " ") + check.name();
    }
    return names;
  }
  void AwaitFailing(const std::string& names, Nanos limit = 5min) {
    EXPECT_TRUE(Eventually([&] { return Failing() == names; }, limit)) << "expected " << names << ", got " << Failing();
  }
  proto::FsckTotals FsckOfRoot() { return Do(fs_->admin().FsckPage("/", "")).value().totals(); }
};

class VerdictsInThreeRacks : public Verdicts {
 protected:
  VerdictsInThreeRacks() : Verdicts(InRacks(9, 3)) {}
};

TEST_F(VerdictsInThreeRacks, FragmentsThatCrowdIntoTwoRacksAreReportedEverywhere) {
  CodedFile(kRs32, kBytes);
  AwaitFailing("");
  EXPECT_TRUE(Eventually([&] {
    return Ask().margin_text() == "All data survives the loss of any 2 servers, any 2 hosts and any 1 rack.";
  }));
  for (const size_t i : {2U, 5U, 8U}) Destroy(i);
  AwaitFailing("chunkservers placement");
  EXPECT_EQ(Ask().margin().racks().total(), 3U);
  for (const size_t i : {2U, 5U, 8U}) Administer(i, proto::ServerAdminRequest::DECOMMISSION);
  AwaitFailing("placement");
  EXPECT_EQ(Ask().margin_text(), "All data survives the loss of any 2 servers and any 2 hosts, but not of a rack.");
  EXPECT_EQ(FsckOfRoot().chunks_misplaced(), 1U);
  EXPECT_EQ(Do(fs_->Report()).value().chunks_misplaced(), 1U);
  EXPECT_THAT(Do(fs_->admin().Explain(kFile)).value().state(), HasSubstr("misplaced"));

  EXPECT_THAT(Check("placement").remedy(), HasSubstr("store coded files as replicas"));
  SetPolicy(kNoCode);
  AwaitFailing("");
  EXPECT_EQ(Ask().margin().racks().losses(), 1U);
}

TEST_F(Verdicts, TheMarginFallsInTheMomentInWhichAServerIsReportedDead) {
  ClosedFile(100);
  Destroy(Holder());
  proto::ClusterStatusResponse status;
  ASSERT_TRUE(Eventually([&] {
    status = Ask();
    return status.DebugString().contains(" is dead");
  }));
  EXPECT_EQ(status.margin().servers().losses(), 1U);
}

TEST_F(Verdicts, FsckOfTheRootAgreesAboutTheTrash) {
  ClosedFile(100, 1);
  const size_t holder = Holder();
  ASSERT_TRUE(Do(fs_->Remove("/f", false, /*skip_trash=*/false)));
  Destroy(holder);
  EXPECT_TRUE(Eventually([&] { return Ask().margin().unreadable_chunks() == 1; }));
  EXPECT_EQ(FsckOfRoot().trash_chunks_unreadable(), 1U);
  EXPECT_EQ(FsckOfRoot().bytes(), 0U);
  Revive(holder);
  AwaitFailing("");
  EXPECT_EQ(FsckOfRoot().trash_chunks_unreadable(), 0U);
}

class VerdictsWithReadGrace : public Verdicts {
 protected:
  VerdictsWithReadGrace() : Verdicts(WithReadGrace()) {}
  static Cluster::Shape WithReadGrace() {
    Cluster::Shape shape = InRacks(3, 1);
    shape.master.read_grace = 1h;
    return shape;
  }
  void LoseTheOnlyReplica() {
    Destroy(Holder(kFile));
    EXPECT_TRUE(Eventually([&] { return Check("chunks_readable").failures() == 1; }));
  }
  void DeleteForGood() {
    EXPECT_TRUE(Do(fs_->Remove(kFile, false, /*skip_trash=*/true)));
    world_.RunFor(10s);
  }
};

TEST_F(VerdictsWithReadGrace, ADeletedFileIsNoAlarmAnywhere) {
  ClosedFile(100, 1, kFile);
  LoseTheOnlyReplica();
  DeleteForGood();
  AwaitFailing("chunkservers", 1min);
  EXPECT_EQ(Ask().margin().unreadable_chunks(), 0U);
  EXPECT_EQ(Do(fs_->Report()).value().chunks_missing(), 0U);
  EXPECT_EQ(FsckOfRoot().chunks(proto::Health::MISSING), 0U);
}

TEST_F(VerdictsWithReadGrace, ADeletedFileInASnapshotIsAnAlarmEverywhere) {
  ClosedFile(100, 1, kFile);
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path(kDirectory);
  snapshot.set_name("s");
  ASSERT_TRUE(Do(fs_->Snapshot(snapshot)));
  LoseTheOnlyReplica();
  DeleteForGood();
  EXPECT_EQ(Check("chunks_readable").failures(), 1U);
  EXPECT_EQ(Do(fs_->Report()).value().chunks_missing(), 1U);
  EXPECT_EQ(FsckOfRoot().chunks(proto::Health::MISSING), 1U);
}

TEST_F(Verdicts, AConversionThatMakesNoProgressIsReported) {
  PutFile(kBytes);
  LoseRequests(proto::BUILD_FRAGMENT, "", SIZE_MAX);
  SetPolicy(kRs32);
  world_.RunFor(25min);
  EXPECT_EQ(Failing(), "");
  world_.RunFor(10min);
  EXPECT_THAT(Check("background_tasks").findings(), ElementsAre(HasSubstr("conversion has made no progress")));
  NothingIsLostAnyMore();
  AwaitFailing("", 30min);
  EXPECT_TRUE(IsCoded());
}

TEST_F(Verdicts, ALeaseRecoveryThatWaitsIsReported) {
  OpenFile(100, 1);
  const size_t holder = Holder();
  Destroy(holder);
  const auto recovered = Spawn(fs_->RecoverLease("/f", false));
  EXPECT_TRUE(Eventually([&] { return Check("open_chunks").failures() > 0; }));
  EXPECT_TRUE(Await(recovered));
  Revive(holder);
  AwaitFailing("");
}

Task<Status> StepOfTask(Env* env, Nanos lasts, bool fails) {
  co_await env->Sleep(lasts);
  if (fails) co_return Fail(Code::kIoError, "bad row");
  co_return Status();
}

TEST_F(Verdicts, ATaskThatFailsOrHangsIsInTrouble) {
  BackgroundTasks tasks(me());
  const BackgroundTasks::Reporter reporter = tasks.ReporterOf("sweep");
  const auto troubled_by = [](const std::string& text) {
    return ElementsAre(testing::Field(&BackgroundTasks::Trouble::text, HasSubstr(text)));
  };
  EXPECT_FALSE(Do(reporter.Step(StepOfTask(&me(), 2min, true))));
  EXPECT_THAT(tasks.Troubles(), IsEmpty());
  EXPECT_FALSE(Do(reporter.Step(StepOfTask(&me(), 2min, true))));
  EXPECT_THAT(tasks.Troubles(), troubled_by("bad row"));
  EXPECT_TRUE(Do(reporter.Step(StepOfTask(&me(), 1s, false))));

  for (size_t i = 0; i < 5; ++i) Destroy(i);  // an hour of a running cluster is not needed
  cluster_.Stop(master());
  const auto slow = Spawn(reporter.Step(StepOfTask(&me(), 63min, false)));
  world_.RunFor(62min);
  EXPECT_THAT(tasks.Troubles(), troubled_by("has not finished a step"));
  EXPECT_TRUE(Await(slow));
  EXPECT_THAT(tasks.Troubles(), IsEmpty());
}

}  // namespace
}  // namespace picket::sim
