// The clock by which old data is deleted (I1075 to I1083).
#include <gmock/gmock.h>

#include "client/core/bucket.h"
#include "master/metadata/store/keys.h"
#include "proto/buckets.pb.h"
#include "proto/cluster_status.pb.h"
#include "proto/operations.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/watch.pb.h"
#include "tests/sim/cluster/scene.h"
#include "tests/support/test_duty.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

struct NewestStore {
  MetaStore* store = nullptr;
};

class SafeClock : protected NewestStore, public Scene {
 protected:
  static constexpr Nanos kDay = 2min;
  static constexpr Nanos kRetention = 3 * kDay;
  static constexpr Nanos kSweep = 65s;  // the master looks at the trash once a minute
  static constexpr Nanos kJump = 96h;

  explicit SafeClock(size_t masters = 1) : Scene(ShapeOf(masters, &store), 11) {}
  static Cluster::Shape ShapeOf(size_t masters, MetaStore** newest) {
    Cluster::Shape shape{.chunkservers = 3, .clients = 0, .masters = masters, .quarantined_for = kRetention};
    shape.master.age_clock_day = shape.master.s3_expiry_day = kDay;
    shape.master.trash_retention = shape.master.upload_idle_limit = shape.master.watch_retention = kRetention;
    shape.master.backup = {"/backups", 1h, 1};
    shape.master.on_store = [newest](MetaStore& opened) { *newest = &opened; };
    return shape;
  }

  std::string Trashed(const std::string& path = "/d") {
    EXPECT_TRUE(Do(fs_->Mkdir(path, false, 0755)));
    return Do(fs_->Remove(path, true, false)).value();
  }
  bool Exists(const std::string& path) { return Do(fs_->Stat(path)).has_value(); }
  void JumpAll(Nanos by) {
    for (Node* node : cluster_.masters()) node->JumpWall(by);
    for (Node* node : cluster_.servers()) node->JumpWall(by);
  }
  // The whole cluster has been off for that long.
  void Outage(Nanos length) {
    cluster_.Stop(master());
    JumpAll(length);
    cluster_.Boot(&master());
    world_.RunFor(15s);
  }
  proto::AgeClockResponse Clock() {
    const proto::AgeClockRequest request;
    return Do(fs_->Ask<proto::AgeClockResponse>(proto::AGE_CLOCK, request)).value();
  }
  // Simulated monotonic clocks drift a little.
  static Nanos Rounded(int64_t ns) { return std::chrono::round<std::chrono::seconds>(Nanos(ns)); }
  Nanos Lead() {
    const proto::AgeClockResponse clock = Clock();
    return Rounded(clock.wall_ns() - clock.safe_ns());
  }
  Result<proto::AgeClockResponse> Accept(bool force = false) {
    proto::AgeClockRequest request;
    request.set_action(proto::AgeClockRequest::ACCEPT);
    request.set_force(force);
    return Do(fs_->Change<proto::AgeClockResponse>(proto::AGE_CLOCK, request));
  }
  std::string Warning() {
    const auto status = Do(fs_->admin().ClusterStatus(false)).value();
    const auto check = std::ranges::find(status.checks(), "safe_clock", &proto::CheckResult::name);
    return check->findings().empty() ? "" : check->findings(0);
  }
  int Quarantined() {
    proto::QuarantineRequest request;
    request.set_server(cluster_.server_id(0).value);
    return Do(fs_->admin().Quarantine(request)).value().entries_size();
  }
  void FillQuarantine() {
    ClosedFile(100);
    ASSERT_TRUE(Do(fs_->Remove("/f", false, true)));
    for (int i = 0; i < 60 && Quarantined() == 0; ++i) world_.RunFor(1s);
    ASSERT_EQ(Quarantined(), 1);
  }
};

TEST_F(SafeClock, AMasterThatIsAheadDeletesNothingEarly) {
  const std::string trashed = Trashed();
  master().JumpWall(kJump);
  world_.RunFor(kRetention - 5s);
  EXPECT_TRUE(Exists(trashed));
  world_.RunFor(kSweep + 5s);
  EXPECT_FALSE(Exists(trashed));
}

TEST_F(SafeClock, AMasterThatWasBehindHasShortenedNothing) {
  ASSERT_TRUE(Do(fs_->Mkdir("/b", false, 0777)));
  ASSERT_TRUE(Do(fs_->SetOwner("/b", "ann", "ann")));
  proto::BucketRequest rules;
  rules.set_action(proto::BucketRequest::SET_LIFECYCLE);
  rules.set_path("/b");
  proto::LifecycleRule* const rule = rules.mutable_settings()->mutable_lifecycle()->add_rules();
  rule->set_id("old");
  rule->set_enabled(true);
  rule->set_days(3);
  rule->set_upload_days(3);
  ASSERT_TRUE(Do(CallBucket(fs_.get(), rules)));
  Bucket bucket(fs_.get(), "/b");
  master().JumpWall(-kJump);
  const std::string trashed = Trashed();
  ASSERT_TRUE(Do(fs_->WriteFile("/b/object", Buffer(), {})));
  const std::string upload = Do(bucket.BeginUpload("upload", {})).value().id();
  master().JumpWall(kJump);
  world_.RunFor(kRetention - 5s);
  EXPECT_TRUE(Exists(trashed));
  EXPECT_TRUE(Exists("/b/object"));
  EXPECT_TRUE(Do(bucket.GetUpload("upload", upload)));
  world_.RunFor(kDay + kSweep);
  EXPECT_FALSE(Exists(trashed));
  EXPECT_FALSE(Exists("/b/object"));
  EXPECT_FALSE(Do(bucket.GetUpload("upload", upload)));
}

TEST_F(SafeClock, APartKeepsItsUploadWhileTheClockIsBehind) {
  ASSERT_TRUE(Do(fs_->Mkdir("/b", false, 0777)));
  Bucket bucket(fs_.get(), "/b");
  const std::string upload = Do(bucket.BeginUpload("key", {})).value().id();
  world_.RunFor(2 * kDay);
  master().JumpWall(-kJump);
  proto::ContentTag tag;
  tag.set_etag("e");
  ASSERT_TRUE(Do(bucket.Put({.key = "key", .upload_id = upload, .part_number = 1}, Buffer(), tag)));
  master().JumpWall(kJump);
  world_.RunFor(kRetention - 5s);
  EXPECT_TRUE(Do(bucket.GetUpload("key", upload)));
}

TEST_F(SafeClock, EventsOutlastAJump) {
  const uint64_t before = Do(fs_->Mkdir("/a", false, 0755)).value().create_revision();
  ASSERT_TRUE(Do(fs_->Mkdir("/b", false, 0755)));
  master().JumpWall(kJump);
  world_.RunFor(10s);
  EXPECT_TRUE(Do(fs_->Watch({.path = "/", .cursor = std::to_string(before)})));
  world_.RunFor(kRetention);
  EXPECT_FALSE(Do(fs_->Watch({.path = "/", .cursor = std::to_string(before)})));
}

TEST_F(SafeClock, ARestartContinuesIt) {
  const std::string trashed = Trashed();
  world_.RunFor(kDay);
  master().JumpWall(kJump);
  Reboot(master(), Node::Death::kPower);
  world_.RunFor(kSweep);
  EXPECT_TRUE(Exists(trashed));
  EXPECT_LT(Lead() - kJump, 15s) << "an idle master has saved it too";
}

Task<Result<uint64_t>> RemoveClockRow(MetaStore* store) {
  Batch batch;
  batch.Remove(keys::Counter("age_clock"));
  return TestDuty::Of(*store).Commit(std::move(batch));
}

TEST_F(SafeClock, AfterFormat8TheHostsConfirmItFirst) {
  const std::string trashed = Trashed();
  // The second batch follows too soon to take the row along.
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(RunTask(world_, master(), RemoveClockRow(store)).value());
  ASSERT_FALSE(store->Get(keys::Counter("age_clock")).value());
  cluster_.Stop(master());
  JumpAll(1h);
  master().JumpWall(kJump);
  cluster_.Boot(&master());
  world_.RunFor(kSweep);
  EXPECT_TRUE(Exists(trashed));
  EXPECT_THAT(Warning(), HasSubstr("set right"));
  master().JumpWall(-kJump);
  world_.RunFor(45s);
  EXPECT_EQ(Lead(), 0ns) << "it takes no day";
}

TEST_F(SafeClock, AMasterAloneIsNeverBelieved) {
  master().JumpWall(kJump);
  server(0).JumpWall(kJump);
  world_.RunFor(3 * kDay);
  EXPECT_EQ(Lead(), kJump);
  EXPECT_THAT(Warning(), AllOf(HasSubstr("4d ahead of"), HasSubstr("set right"), HasSubstr("(2 of 4 do)")));
  for (size_t i = 1; i < 3; ++i) cluster_.Stop(server(i));
  master().Restart();
  world_.RunFor(3 * kDay);
  EXPECT_GE(Lead(), kJump) << "absent hosts confirm nothing";
}

TEST_F(SafeClock, AllClocksMayBeWrongForLessThanADay) {
  // One of these lasts over the end of a day.
  for (int round = 0; round < 3; ++round) {
    JumpAll(kJump);
    world_.RunFor(kDay - 10s);
    EXPECT_EQ(Lead(), kJump);
    JumpAll(-kJump);
    world_.RunFor(kDay / 6);
  }
  EXPECT_EQ(Warning(), "");
}

TEST_F(SafeClock, ItCatchesUpWhenTheWarningSays) {
  const std::string trashed = Trashed();
  Outage(kJump);
  EXPECT_THAT(Warning(), HasSubstr("it resumes in "));
  const Nanos left = std::chrono::milliseconds(Clock().accepted_in_ms());
  ASSERT_LE(left, 2 * kDay);
  ASSERT_GT(left, kDay / 2);
  world_.RunFor(left - 10s);
  EXPECT_TRUE(Exists(trashed));
  EXPECT_GE(Lead(), kJump);
  world_.RunFor(20s);
  EXPECT_EQ(Lead(), 0ns);
  EXPECT_EQ(Warning(), "");
  world_.RunFor(kSweep);
  EXPECT_FALSE(Exists(trashed));
}

TEST_F(SafeClock, ItFollowsClocksThatWereSetBack) {
  JumpAll(-kJump);
  world_.RunFor(10s);
  EXPECT_THAT(Warning(), HasSubstr("4d behind"));
  world_.RunFor(2 * kDay);
  EXPECT_EQ(Lead(), 0ns);
}

TEST_F(SafeClock, AcceptingNeedsTheHostsOrForceAndIsDurable) {
  const std::string trashed = Trashed();
  master().JumpWall(kJump);
  world_.RunFor(10s);
  EXPECT_EQ(CodeOf(Accept()), Code::kConflict);
  EXPECT_EQ(Lead(), kJump);
  for (Node* node : cluster_.servers()) node->JumpWall(kJump);
  world_.RunFor(10s);
  EXPECT_EQ(Rounded(Accept().value().moved_ns()), kJump);
  Reboot(master(), Node::Death::kPower);
  EXPECT_LT(Lead(), 5s);
  world_.RunFor(kSweep);
  EXPECT_FALSE(Exists(trashed));
  master().JumpWall(kJump);
  world_.RunFor(10s);
  EXPECT_GE(Rounded(Accept(/*force=*/true).value().moved_ns()), kJump);
}

TEST_F(SafeClock, AJumpPushesOutNoSnapshotOrBackup) {
  ASSERT_TRUE(Do(fs_->Mkdir("/s", false, 0755)));
  proto::SnapshotRequest request;
  request.set_path("/s");
  const auto snapshot = [&] { return Do(fs_->Snapshot(request)).value().snapshots().at(0).name(); };
  proto::SnapshotRequest schedule = request;
  schedule.set_action(proto::SnapshotRequest::SCHEDULE);
  schedule.mutable_schedule()->set_every_ms(kRetention / 1ms);
  schedule.mutable_schedule()->set_keep(1);
  ASSERT_TRUE(Do(fs_->Snapshot(schedule)));
  world_.RunFor(5s);
  const std::string first = snapshot();
  const auto backups = master().disk().List("/backups").value();
  ASSERT_EQ(backups.size(), 1U);
  for (const Nanos jump : {kJump, -2 * kJump}) {
    master().JumpWall(jump);
    world_.RunFor(kSweep);
    Reboot(master());
    world_.RunFor(5s);
    EXPECT_EQ(snapshot(), first);
    EXPECT_EQ(master().disk().List("/backups").value(), backups);
  }
  world_.RunFor(kRetention - kDay);
  EXPECT_NE(snapshot(), first);
}

TEST_F(SafeClock, SpaceIsFreedAtOnceAfterAnOutage) {
  Outage(kJump);
  world_.RunFor(30s);
  FillQuarantine();
  EXPECT_GE(Lead(), kJump);
}

TEST_F(SafeClock, AChunkserverAgesItsQuarantineByTheMaster) {
  server(0).JumpWall(-kJump);
  FillQuarantine();
  server(0).JumpWall(2 * kJump);
  Reboot(server(0));
  world_.RunFor(kRetention - 30s);
  EXPECT_EQ(Quarantined(), 1);
  world_.RunFor(40s);
  EXPECT_EQ(Quarantined(), 0);
}

class SafeClockOfGroup : public SafeClock {
 protected:
  SafeClockOfGroup() : SafeClock(3) {}
};

TEST_F(SafeClockOfGroup, AStandbyWithAWrongClockContinuesIt) {
  const std::string trashed = Trashed();
  Node& first = master();
  for (Node* node : cluster_.masters()) {
    if (node != &first) node->JumpWall(kJump);
  }
  cluster_.Stop(first);
  world_.RunFor(kRetention - 5s);
  ASSERT_NE(&master(), &first);
  EXPECT_TRUE(Exists(trashed));
  world_.RunFor(kSweep + 30s);
  EXPECT_FALSE(Exists(trashed));
}

}  // namespace
}  // namespace picket::sim
