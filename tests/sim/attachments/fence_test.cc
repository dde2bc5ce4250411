// Attachments as a fence (I335 to I337, I339, I340).
#include "client/core/records/record_appender.h"
#include "proto/events.pb.h"
#include "proto/operations.pb.h"
#include "tests/sim/attachments/test_mount.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class Attachments : public Scene {
 protected:
  Attachments() { EXPECT_TRUE(Do(fs_->SetMode("/", 0777))); }
  void Silence(Nanos lasts) {
    a_.node.Pause();
    world_.RunFor(lasts);
  }
  // Recoveries cannot stop a writer at the replicas until NothingIsLostAnyMore.
  void StallRecoveries() { LoseRequests(proto::BEGIN_RECOVERY, "", 100'000); }

  TestMount a_{world_, cluster_, "a", "ann"};
  TestMount b_{world_, cluster_, "b", "ann"};
};

TEST_F(Attachments, AMountThatHeldOnlyALockChangesNothingAfterATakeover) {
  const uint64_t file = a_.Put("/f");
  ASSERT_EQ(a_.Lock(file), "OK");
  Silence(TestMount::kSoft - 5s);
  EXPECT_EQ(b_.Lock(file), "held");
  world_.RunFor(6s);
  EXPECT_EQ(b_.Lock(file), "OK");
  a_.node.Resume();
  EXPECT_EQ(a_.Renew(), "STALE_ATTACHMENT");
  EXPECT_EQ(a_.Append("/f", "late"), "STALE_ATTACHMENT");
  EXPECT_EQ(a_.Mkdir("/d"), "STALE_ATTACHMENT");
  EXPECT_EQ(Outcome(a_.Do(a_.fs->Truncate("/f", 1, {}))), "STALE_ATTACHMENT");
  EXPECT_EQ(Outcome(a_.Do(a_.fs->Remove("/f", false, true))), "STALE_ATTACHMENT");
  EXPECT_EQ(Outcome(a_.Do(a_.fs->WriteFile("/f", Buffer::Copy("late"), {.overwrite = true}))), "STALE_ATTACHMENT");
  EXPECT_EQ(a_.Lock(file, Range(proto::RangeLock::SHARED, 500, 500)), "STALE_ATTACHMENT");
  EXPECT_EQ(a_.Read("/f"), "old");

  const uint64_t ended = a_.id();
  ASSERT_TRUE(a_.Attach("a"));
  EXPECT_EQ(a_.Mkdir("/d"), "OK");
  EXPECT_EQ(a_.Lock(file), "held");
  const auto events = Do(fs_->Ask<proto::EventsResponse>(proto::EVENTS, proto::EventsRequest())).value();
  std::set<int> kinds;
  for (const auto& event : events.events()) {
    if (event.token() == ended && event.inode() == 0) kinds.insert(event.kind());
  }
  EXPECT_EQ(kinds.size(), 3U) << "a grant, a takeover and a refusal";
}

TEST_F(Attachments, LocksAreFreedOnlyWhenRecoveryHasFinishedAlsoAfterARestart) {
  const uint64_t lock = a_.Put("/lock");
  a_.Put("/f");
  ASSERT_EQ(a_.Lock(lock), "OK");
  ASSERT_EQ(a_.Append("/f", "1"), "OK");
  Silence(TestMount::kSoft + 1s);
  StallRecoveries();
  EXPECT_EQ(b_.Lock(lock), "held");
  Reboot(master(), Node::Death::kPower);
  EXPECT_EQ(b_.Lock(lock), "held");
  const proto::AttachmentInfo info = b_.List().attachments(0);
  EXPECT_TRUE(info.ending());
  EXPECT_EQ(std::pair(info.sessions(), info.locks()), std::pair(uint64_t{1}, uint64_t{1}));

  NothingIsLostAnyMore();
  for (int i = 0; i < 100 && b_.Lock(lock) == "held"; ++i) world_.RunFor(1s);
  ASSERT_EQ(b_.Lock(lock), "OK");
  a_.node.Resume();
  EXPECT_THAT(a_.Write("late"), testing::StartsWith("STALE_"));
  EXPECT_EQ(b_.Read("/f"), "old1");
  EXPECT_EQ(b_.List().attachments_size(), 1);
}

TEST_F(Attachments, ARenewalRevivesNothing) {
  a_.Put("/f");
  ASSERT_EQ(a_.Append("/f", "1"), "OK");
  StallRecoveries();
  ASSERT_EQ(b_.Detach(a_.id()), "OK");
  EXPECT_EQ(a_.Renew(), "STALE_ATTACHMENT");
  EXPECT_EQ(a_.Mkdir("/d"), "STALE_ATTACHMENT");
}

TEST_F(Attachments, TakingOneFileEndsAllSessionsAndLocks) {
  const uint64_t lock = a_.Put("/lock");
  a_.Put("/f");
  const auto created = a_.Do(a_.fs->Create("/g", {})).value();
  ASSERT_EQ(a_.Lock(lock), "OK");
  ASSERT_EQ(a_.Append("/f", "1"), "OK");
  Silence(TestMount::kSoft + 1s);
  ASSERT_EQ(b_.Append("/f", "2"), "OK");
  world_.RunFor(3s);
  EXPECT_FALSE(Do(fs_->ShowLease("/g"))->open());
  EXPECT_EQ(b_.List().attachments_size(), 1);
  a_.node.Resume();
  EXPECT_FALSE(a_.Do(created->Close()));
  EXPECT_THAT(a_.Write("late"), testing::StartsWith("STALE_"));
  ASSERT_TRUE(b_.Do(b_.writer->Close()));
  EXPECT_EQ(b_.Read("/f"), "old12");
}

TEST_F(Attachments, AnOpenThatWaitedDuringTheEndGetsNoSession) {
  b_.Put("/f");
  ASSERT_EQ(b_.Append("/f", "1"), "OK");
  b_.node.Pause();
  world_.RunFor(TestMount::kSoft + 1s);
  // A chunkserver that does not answer holds up the recovery for a few seconds.
  for (size_t i = 0; i < 3; ++i) server(i).Pause();
  auto opened = std::make_shared<internal::TaskResult<Result<std::unique_ptr<FileWriter>>>>();
  a_.node.Spawn(internal::RunAndKeep(opened, a_.fs->OpenForAppend("/f", {})));
  world_.RunFor(500ms);
  ASSERT_FALSE(opened->value);
  ASSERT_EQ(a_.Detach(), "OK");
  for (size_t i = 0; i < 3; ++i) server(i).Resume();
  EXPECT_EQ(Outcome(Await(opened)), "STALE_ATTACHMENT");
  EXPECT_FALSE(Do(fs_->ShowLease("/f"))->open());
}

// In safe mode the master recovers nothing, so the session outlasts its attachment.
TEST_F(Attachments, ASessionStepIsRefusedWhateverAttachmentItNames) {
  const auto created = a_.Do(a_.fs->CreateFor(a_.fs->id(), "/f", {})).value();
  proto::SafeModeRequest enter;
  enter.set_action(proto::SafeModeRequest::ENTER);
  ASSERT_TRUE(Do(fs_->Change<proto::SafeModeResponse>(proto::SAFE_MODE, enter)));
  ASSERT_EQ(a_.Detach(), "OK");
  ASSERT_TRUE(a_.Attach("a"));
  ASSERT_TRUE(Do(fs_->ShowLease("/f"))->open());
  proto::RenewRequest renew;
  renew.set_holder(a_.fs->id().value);
  renew.add_sessions()->set_inode(created.status().inode());
  renew.mutable_sessions(0)->set_generation(created.generation());
  EXPECT_EQ(a_.Do(a_.fs->Ask<proto::RenewResponse>(proto::RENEW, renew))->lost_inodes_size(), 1);
  proto::RefreshTokenRequest refresh;
  refresh.set_inode(created.status().inode());
  refresh.set_generation(created.generation());
  refresh.set_holder(a_.fs->id().value);
  EXPECT_EQ(Outcome(a_.Do(a_.fs->master().ReadBytes(proto::REFRESH_TOKEN, refresh, a_.node.Now() + 5s))),
            "STALE_ATTACHMENT");
}

TEST_F(Attachments, OneRenewalKeepsSessionsAndLocks) {
  const uint64_t file = a_.Put("/f");
  ASSERT_TRUE(a_.Do(a_.fs->AppendFor(a_.fs->id(), "/f")));  // the client does not renew this session
  ASSERT_EQ(a_.Lock(file), "OK");
  for (Nanos passed{}; passed < TestMount::kHard + 20s; passed += 10s) {
    world_.RunFor(10s);
    ASSERT_EQ(a_.Renew(), "OK");
    ASSERT_EQ(b_.Lock(file), "held");
    ASSERT_EQ(b_.Append("/f", "2"), "LEASE_CONFLICT");
  }
}

TEST_F(Attachments, ItOutlastsTheSoftLimitAndEndsAtTheHardOne) {
  world_.RunFor(TestMount::kHard - 10s);
  EXPECT_EQ(a_.Renew(), "OK");
  world_.RunFor(20s);
  EXPECT_EQ(a_.Renew(), "OK");
  EXPECT_EQ(b_.Renew(), "STALE_ATTACHMENT");
}

TEST_F(Attachments, MountingAgainDoesNotWaitForTheSoftLimit) {
  const uint64_t file = a_.Put("/f");
  ASSERT_EQ(a_.Lock(file), "OK");
  ASSERT_EQ(a_.Append("/f", "1"), "OK");
  a_.node.Pause();
  TestMount other(world_, cluster_, "other", "bob");
  ASSERT_TRUE(other.Attach("a"));
  EXPECT_EQ(other.Lock(file), "held");
  ASSERT_TRUE(b_.Attach("a"));
  EXPECT_EQ(b_.Lock(file), "OK");
  EXPECT_EQ(b_.Append("/f", "2"), "OK");
  EXPECT_EQ(b_.Read("/f"), "old12");
}

TEST_F(Attachments, AChangeThatWasMadeKeepsItsAnswer) {
  Capture(proto::MKDIR);
  ASSERT_EQ(a_.Mkdir("/d"), "OK");
  ASSERT_EQ(b_.Detach(a_.id()), "OK");
  EXPECT_EQ(Outcome(SendAgain(TakeCaptured(proto::MKDIR).at(0))), "OK");
}

TEST_F(Attachments, AreListedInPagesAndCheckTheirInput) {
  proto::ListAttachmentsRequest request;
  request.set_limit(1);
  EXPECT_TRUE(a_.List(request).more());
  request.set_start_after(a_.id());
  EXPECT_FALSE(a_.List(request).more());
  EXPECT_EQ(a_.List(request).attachments(0).attachment(), b_.id());
  EXPECT_EQ(Outcome(a_.Attach("x", 1ms)), "INVALID_ARGUMENT");
  EXPECT_EQ(Outcome(a_.Attach(std::string(5000, 'x'))), "INVALID_ARGUMENT");
  EXPECT_EQ(a_.Detach(12345), "NOT_FOUND");
  EXPECT_EQ(Outcome(a_.Do(a_.fs->AppendRecords("/records", {}))), "INVALID_ARGUMENT");
  EXPECT_EQ(a_.Detach(), "OK");
  EXPECT_EQ(a_.Detach(), "OK");
  a_.Use(b_.id() + 1);
  EXPECT_EQ(Outcome(a_.Do(a_.fs->Stat("/"))), "STALE_ATTACHMENT");
}

using AttachmentsInAGroup = GroupScene;

TEST_F(AttachmentsInAGroup, AFailOverKeepsThemAndCountsAsARenewal) {
  ASSERT_TRUE(Do(fs_->SetMode("/", 0777)));
  TestMount a(world_, cluster_, "a", "ann");
  TestMount b(world_, cluster_, "b", "ann");
  const uint64_t file = a.Put("/f");
  ASSERT_EQ(a.Lock(file), "OK");
  ASSERT_EQ(a.Append("/f", "1"), "OK");
  a.node.Pause();
  world_.RunFor(TestMount::kSoft - 2s);
  const uint32_t before = epoch();
  Stop(0);
  ASSERT_TRUE(AwaitEpochAfter(before));
  world_.RunFor(10s);
  EXPECT_EQ(b.Lock(file), "held");
  const auto hello = b.Do(b.fs->master().channel().Hello(5s)).value();
  EXPECT_THAT(hello.features(),
              testing::ElementsAre(
                  proto::HelloResponse::LINKS, proto::HelloResponse::ATTACHMENTS, proto::HelloResponse::CODING,
                  proto::HelloResponse::LOCK_FENCE, proto::HelloResponse::OBJECTS, proto::HelloResponse::ROUTES,
                  proto::HelloResponse::VOLUMES, proto::HelloResponse::PUBLISH_AT_CLOSE, proto::HelloResponse::GUARDS,
                  proto::HelloResponse::OUTSIDE_TOKENS, proto::HelloResponse::BUCKETS,
                  proto::HelloResponse::PUBLIC_STATUS, proto::HelloResponse::NAME_LEASES));

  world_.RunFor(TestMount::kSoft);
  EXPECT_EQ(b.Lock(file), "OK");
  a.node.Resume();
  EXPECT_THAT(a.Write("late"), testing::StartsWith("STALE_"));
  EXPECT_EQ(b.Read("/f"), "old1");
}

}  // namespace
}  // namespace picket::sim
