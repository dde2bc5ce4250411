// What clients and chunkservers see of a fail-over, and how long it takes.
#include "client/core/records/record_appender.h"
#include "client/core/records/record_reader.h"
#include "common/identity/sequencer_text.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class GroupTakeover : public GroupScene {
 protected:
  explicit GroupTakeover(const GroupOptions& options = {}) : GroupScene(options) {}

  static constexpr std::array kLosses = {FaultKind::kKill, FaultKind::kPower, FaultKind::kPause, FaultKind::kIsolate,
                                         FaultKind::kFailover};
  void LoseActive(FaultKind kind, Nanos lasts = 4s) { cluster_.Apply({.kind = kind, .lasts = lasts}); }
  // From the fault to the next acknowledged mutation of a new master.
  Nanos TimeOf(FaultKind kind, Nanos lasts) {
    EXPECT_TRUE(Exists("/"));
    const uint32_t before = epoch();
    const Nanos begun = world_.now();
    LoseActive(kind, lasts);
    world_.RunFor(50ms);
    EXPECT_EQ(MakeDirectory(fmt::format("/after-{}", before)), Code::kOk);
    const Nanos took = world_.now() - begun;
    EXPECT_EQ(epoch(), before + 1) << FaultName(kind);
    world_.RunFor(lasts);
    Settle();
    return took;
  }
  // m1 takes over, and no chunkserver completes its report to it.
  void FailOverWithoutReports() {
    for (size_t i = 0; i < 3; ++i) WithholdReports(i);
    const uint32_t before = epoch();
    Stop(0);
    ASSERT_TRUE(AwaitEpochAfter(before));
  }
};

// Times are simulated, and so the same on every machine.
TEST_F(GroupTakeover, TakesLittleMoreThanTheLease) {
  for (const FaultKind kind : kLosses) {
    EXPECT_LE(TimeOf(kind, 6s), kind == FaultKind::kFailover ? 500ms : 3s) << FaultName(kind);
  }
  ExpectEqualMembers();
}

class GroupKubernetesTimes : public GroupTakeover {
 protected:
  GroupKubernetesTimes() : GroupTakeover({.lease_duration = 15s, .renew_deadline = 10s, .retry_period = 2s}) {}
};

TEST_F(GroupKubernetesTimes, Work) {
  const uint32_t before = epoch();
  LoseActive(FaultKind::kPause, 9s);
  EXPECT_EQ(MakeDirectory("/d"), Code::kOk);
  EXPECT_EQ(epoch(), before);
  EXPECT_THAT(TimeOf(FaultKind::kPause, 30s), testing::AllOf(testing::Ge(13s), testing::Le(22500ms)));
  EXPECT_LE(TimeOf(FaultKind::kFailover, 0s), 3750ms);
  ExpectEqualMembers();
}

// A second execution would find the source gone, or the directory there.
TEST_F(GroupTakeover, AMutationInFlightTakesEffectOnce) {
  ASSERT_EQ(MakeDirectory("/0"), Code::kOk);
  int name = 0;
  for (const FaultKind kind : {FaultKind::kPower, FaultKind::kPause}) {
    for (const EtcdFault fault : {EtcdFault::kLostRequest, EtcdFault::kLostResponse, EtcdFault::kFailedThenLate}) {
      const uint32_t before = epoch();
      const std::string from = fmt::format("/{}", name), to = fmt::format("/{}", ++name);
      Disturb(master(), "/log/", fault, SIZE_MAX);
      const auto renamed = Spawn(fs_->Rename(from, to, false));
      world_.RunFor(100ms);
      LoseActive(kind);
      EXPECT_EQ(CodeOf(Await(renamed)), Code::kOk) << to;
      EXPECT_GT(epoch(), before);
      etcd().HealAll();
      Settle();
      EXPECT_TRUE(!Exists(from) && Exists(to));
    }
  }
  ExpectEqualMembers();
}

TEST_F(GroupTakeover, AWriterGoesOnAcrossChunks) {
  constexpr size_t kStep = 700'000;
  OpenFile(kStep);
  size_t written = kStep;
  for (const FaultKind kind : kLosses) {
    const uint32_t before = epoch();
    LoseActive(kind);
    WriteAndFlush(written, kStep);
    written += kStep;
    ASSERT_TRUE(AwaitEpochAfter(before));
    Settle();
  }
  ASSERT_TRUE(Close());
  ExpectFile(written);
}

TEST_F(GroupTakeover, AnAppenderGoesOnAcrossChunks) {
  AppendFileOptions options;
  options.made.chunk_size = 1 << 20;
  const auto appender = Do(fs_->AppendRecords("/r", options)).value();
  std::vector<uint64_t> offsets;
  for (const FaultKind kind : kLosses) {
    LoseActive(kind);
    for (int i = 0; i < 4; ++i) offsets.push_back(Do(appender->Append(PatternBuffer(1, 0, 200'000), false)).value());
    Settle();
  }
  ASSERT_TRUE(Do(appender->Close()));
  const auto reader = Do(fs_->ReadRecords("/r")).value();
  std::vector<uint64_t> found;
  while (const auto record = Do(reader->Next()).value()) found.push_back(record->offset);
  EXPECT_EQ(found, offsets);
}

TEST_F(GroupTakeover, ALockAndItsSequencerStayValid) {
  const auto lock = Do(fs_->Lock("/lock", {})).value();
  const std::string sequencer = SequencerText(lock->sequencer());
  const auto rival = Client(1min);
  for (const FaultKind kind : kLosses) {
    LoseActive(kind);
    world_.RunFor(20s);
    EXPECT_EQ(CodeOf(Do(rival->Lock("/lock", {}))), Code::kLeaseConflict);
    EXPECT_EQ(Do(rival->CheckSequencer(sequencer)).value().verdict(), proto::CheckSequencerResponse::VALID);
  }
  EXPECT_FALSE(lock->lost());
  ASSERT_TRUE(Do(LockSession::Release(lock, 10s)));
  LoseActive(FaultKind::kKill);
  const auto next = Do(rival->Lock("/lock", {})).value();
  EXPECT_GT(next->sequencer().generation(), lock->sequencer().generation());
  EXPECT_EQ(Do(rival->CheckSequencer(sequencer)).value().verdict(), proto::CheckSequencerResponse::STALE);
  ASSERT_TRUE(Do(LockSession::Release(next, 10s)));
}

TEST_F(GroupTakeover, AClientThatKnowsOneMemberFindsTheOthers) {
  FileSystem fs(me(), {.master = AddressOf(member(1))});
  EXPECT_TRUE(Do(fs.Stat("/")));
  Stop(0);
  Stop(1);
  EXPECT_TRUE(Do(fs.Mkdir("/d", false, 0755)));
}

TEST_F(GroupTakeover, MastersNeedNotReachEachOther) {
  for (Node* from : cluster_.masters()) {
    for (Node* to : cluster_.masters()) world_.Cut(*from, *to);
  }
  EXPECT_LE(TimeOf(FaultKind::kKill, 6s), 3s);
}

TEST_F(GroupTakeover, ReadsNeedNoFullReport) {
  ClosedFile(1000);
  world_.RunFor(10s);  // heartbeats have nothing more to tell of it
  FailOverWithoutReports();
  fs_ = Client(1s);
  ExpectFile(1000);
}

class GroupShortReports : public GroupTakeover {
 protected:
  static constexpr size_t kFiles = 30;

  void WriteFiles() {
    for (size_t i = 0; i < kFiles; ++i) ClosedFile(100, 3, fmt::format("/f{}", i));
    world_.RunFor(10s);
  }
  // Returns how many replicas the reports to the successor list.
  size_t FailOverAndCountReplicas() {
    Capture(proto::CHUNK_REPORT);
    const uint32_t before = epoch();
    Stop(0);
    EXPECT_TRUE(AwaitEpochAfter(before));
    world_.RunFor(20s);
    size_t listed = 0;
    for (const Captured& captured : TakeCaptured(proto::CHUNK_REPORT)) {
      proto::ChunkReportRequest page;
      EXPECT_TRUE(page.ParseFromString(captured.body));
      listed += static_cast<size_t>(page.replicas_size());
    }
    return listed;
  }
  size_t ReplicasAtTheMaster() {
    proto::ClusterReportRequest request;
    const auto reply = Ask(master(), proto::CLUSTER_REPORT, request);
    proto::ClusterReportResponse report;
    EXPECT_TRUE(reply && report.ParseFromString(reply->body));
    return (3 * report.chunk_count()) - report.chunks_under_goal();
  }
};

TEST_F(GroupShortReports, ListOnlyWhatTheStandbyWasNotTold) {
  WriteFiles();
  LoseRequests(proto::STANDBY_REPORT, "", SIZE_MAX);
  ClosedFile(100, 3, "/late");
  EXPECT_EQ(FailOverAndCountReplicas(), 3U);
  EXPECT_EQ(Marks("hints_confirmed"), 3U);
  EXPECT_EQ(ReplicasAtTheMaster(), 3 * (kFiles + 1));
}

// I465. The standbys believe in a replica that no server has.
TEST_F(GroupShortReports, AreFollowedByFullOnesIfTheStandbyKnowsSomethingElse) {
  AlterRequests<proto::StandbyReportRequest>(proto::STANDBY_REPORT, [](auto& report, Message&) {
    if (report.replicas().empty()) return;
    *report.add_replicas() = proto::ReplicaReport(report.replicas(0));
    report.mutable_replicas()->rbegin()->set_chunk(12345);
  });
  WriteFiles();
  EXPECT_EQ(FailOverAndCountReplicas(), 3 * kFiles);
  EXPECT_EQ(Marks("hints_differ"), 3U);
  EXPECT_EQ(ReplicasAtTheMaster(), 3 * kFiles);
}

TEST_F(GroupTakeover, AStandbyThatWasToldNothingMakesReadersWait) {
  LoseRequests(proto::STANDBY_REPORT, "", SIZE_MAX);
  ClosedFile(1000);
  FailOverWithoutReports();
  proto::GetFileRequest request;
  request.set_path("/f");
  EXPECT_EQ(CodeOf(Ask(master(), proto::GET_FILE, request)), Code::kWaitingFor);
}

// I157. The standby was told of three replicas of a chunk that needs one. Only one server confirms its replica.
TEST_F(GroupTakeover, NothingIsDeletedOnWhatAStandbyWasTold) {
  ClosedFile(1000);
  world_.RunFor(10s);  // heartbeats have nothing more to tell of it
  WithholdReports(0);
  WithholdReports(1);
  cluster_.Stop(server(1));
  Stop(0);
  cluster_.Stop(server(0));
  proto::SafeModeRequest leave;
  leave.set_action(proto::SafeModeRequest::FORCE_EXIT);
  ASSERT_TRUE(Do(fs_->admin().SafeMode(leave)));
  SetGoal(1);
  cluster_.Boot(&server(0));
  cluster_.Boot(&server(1));
  EXPECT_FALSE(Arrives(proto::DELETE_REPLICA, 5min));
  NothingIsLostAnyMore();
  for (size_t i = 0; i < 2; ++i) Reboot(server(i));
  EXPECT_TRUE(Arrives(proto::DELETE_REPLICA, 5min));
}

}  // namespace
}  // namespace picket::sim
