// Changes under a lock (I390 to I393).
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "client/core/records/record_appender.h"
#include "common/identity/sequencer_text.h"
#include "tests/sim/attachments/test_mount.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

MasterOptions WithShortKeys() {
  MasterOptions options;
  options.token_key_rotation = 10min;
  return options;
}

class UnderALock : public Scene {
 protected:
  static constexpr Nanos kTtl = 5s;

  UnderALock() : Scene(3, 11, WithShortKeys()) {
    EXPECT_TRUE(Do(fs_->WriteFile("/f", Buffer::Copy("old"), {})));
    lock_ = Take("/lock").value();
    job_ = ViewOf(*lock_);
  }
  ~UnderALock() override { writer_.reset(); }

  static LockOptions Options(Nanos wait = 1min) {
    LockOptions options{.wait = wait, .lock_delay_ms = 1};
    options.limits.set_soft_ms(kTtl / 1ms);
    return options;
  }
  Result<std::shared_ptr<LockSession>> Take(const std::string& path, const LockOptions& options = Options()) {
    return Do(fs_->Lock(path, options));
  }
  std::unique_ptr<FileSystem> ViewOf(const LockSession& lock, FileSystem* of = nullptr) {
    return Do((of != nullptr ? of : fs_.get())->UnderLock(SequencerText(lock.sequencer()))).value();
  }
  std::unique_ptr<FileSystem> Carrying(const proto::Sequencer& sequencer) {
    CallContext call = fs_->call();
    call.sequencers = {SequencerText(sequencer)};
    return std::make_unique<FileSystem>(fs_->As(call));
  }
  std::string Release(const std::shared_ptr<LockSession>& lock) {
    return Outcome(Do(LockSession::Release(lock, 1min)));
  }
  std::string Mkdir(FileSystem& fs) { return Outcome(Do(fs.Mkdir(fmt::format("/d{}", ++directories_), false, 0755))); }
  void OpenStream() {
    writer_ = Do(job_->OpenForAppend("/f", {})).value();
    ASSERT_EQ(Send("1"), "OK");
  }
  std::string Send(std::string_view bytes) {
    const Status written = Do(writer_->Write(Buffer::Copy(bytes)));
    return Outcome(written ? Do(writer_->Flush()) : written);
  }
  std::string Content() { return std::string(Do(fs_->ReadFile("/f", 100)).value().view()); }
  // The replicas have stopped the stream by the time that the successor has the lock, although recovery is slow.
  void ExpectTheSuccessorToWait(const LockOptions& options = Options()) {
    LoseRequests(proto::BEGIN_RECOVERY, "", 100'000);
    const auto successor = Spawn(fs_->Lock("/lock", options));
    world_.RunFor(20s);
    EXPECT_FALSE(successor->value.has_value());
    NothingIsLostAnyMore();
    const auto lock = Await(successor);
    ASSERT_EQ(Outcome(lock), "OK");
    EXPECT_GT((*lock)->left(), 0s) << "the wait has used up the lock's time";
    EXPECT_FALSE(Do(fs_->Stat("/f"))->open());
    if (writer_) EXPECT_THAT(Send("late"), testing::StartsWith("STALE_"));
  }

  std::shared_ptr<LockSession> lock_;
  std::unique_ptr<FileSystem> job_;
  int directories_ = 0;
};

TEST_F(UnderALock, EveryKindOfChangeIsRefusedAfterATakeover) {
  EXPECT_EQ(Mkdir(*job_), "OK");
  lock_->Detach();
  ASSERT_EQ(Outcome(Take("/lock")), "OK");
  const uint64_t revision = Do(fs_->Stat("/f"))->mod_revision();
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  snapshot.set_path("/d1");
  const std::vector<std::string> outcomes = {
      Mkdir(*job_),
      Outcome(Do(job_->WriteFile("/f", Buffer::Copy("late"), {.overwrite = true}))),
      Outcome(Do(job_->Create("/new", {}))),
      Outcome(Do(job_->OpenForAppend("/f", {}))),
      Outcome(Do(job_->OpenForWrite("/f", {}))),
      Outcome(Do(job_->AppendRecords("/records", {}))),
      Outcome(Do(job_->Truncate("/f", 1, {}))),
      Outcome(Do(job_->Rename("/f", "/g", false))),
      Outcome(Do(job_->Remove("/f", false, true))),
      Outcome(Do(job_->Remove("/d1", true, false))),
      Outcome(Do(job_->Reflink({"/f", "/copy", {}}))),
      Outcome(Do(job_->SetMode("/f", 0600))),
      Outcome(Do(job_->SetXattr("/f", "user.a", "1", {}, {}))),
      Outcome(Do(job_->SetQuota("/d1", {.max = 5}, {}))),
      Outcome(Do(job_->Snapshot(snapshot))),
      Outcome(Do(job_->RecoverLease("/lock", false))),
      Outcome(Do(job_->Lock("/other", Options()))),
  };
  EXPECT_THAT(outcomes, testing::Each("STALE_LOCK"));
  EXPECT_EQ(Do(job_->Stat("/f"))->mod_revision(), revision);
  EXPECT_EQ(Do(job_->ReadFile("/f", 100)).value().view(), "old");
}

TEST_F(UnderALock, FilesInABatchAreRefused) {
  ASSERT_EQ(Release(lock_), "OK");
  std::vector<std::string> outcomes;
  const auto give = [](size_t i) { return WholeFile{fmt::format("/small{}", i), Buffer::Copy("late"), {}}; };
  const auto take = [&](size_t, const auto& status, const auto&) { outcomes.push_back(Outcome(status)); };
  ASSERT_TRUE(RunTask(world_, me(), job_->WriteFiles(20, give, take)));
  EXPECT_THAT(outcomes, testing::AllOf(testing::SizeIs(20), testing::Each("STALE_LOCK")));
}

TEST_F(UnderALock, ARetryOfAChangeThatWasMadeGetsItsResponse) {
  LoseAnswers(proto::MKDIR, "");
  const auto made = Spawn(job_->Mkdir("/d", false, 0755));
  world_.RunFor(1s);
  ASSERT_EQ(Release(lock_), "OK");
  EXPECT_EQ(Outcome(Await(made)), "OK");
}

TEST_F(UnderALock, AnOverwriteIsNotSwappedInLate) {
  writer_ = Do(job_->Create("/f", {.overwrite = true})).value();
  ASSERT_EQ(Send("late"), "OK");
  ASSERT_EQ(Release(lock_), "OK");
  EXPECT_THAT(Outcome(Do(writer_->Close())), testing::AnyOf("STALE_LOCK", "STALE_GENERATION"));
  world_.RunFor(10s);
  EXPECT_EQ(Content(), "old");
}

TEST_F(UnderALock, ASessionStepIsRefusedWhateverLocksItNames) {
  proto::OpenRequest open;
  open.set_path("/f");
  open.set_mode(proto::EXCLUSIVE);
  open.set_holder(7);
  const auto opened = Do(job_->Change<proto::OpenResponse>(proto::OPEN_FILE, open)).value();
  ASSERT_EQ(Release(lock_), "OK");
  proto::CloseRequest close;
  close.set_inode(opened.status().inode());
  close.set_generation(opened.generation());
  close.set_holder(7);
  EXPECT_EQ(Outcome(Do(fs_->Change<proto::CloseResponse>(proto::CLOSE, close))), "STALE_LOCK");
}

TEST_F(UnderALock, AStreamEndsBeforeTheNextHolderComes) {
  OpenStream();
  lock_->Detach();
  ExpectTheSuccessorToWait();
  EXPECT_EQ(Content(), "old1");
}

TEST_F(UnderALock, AStreamEndsWithTheLockAlsoAfterARestart) {
  OpenStream();
  Reboot(master(), Node::Death::kPower);
  lock_->Detach();
  ExpectTheSuccessorToWait();
}

TEST_F(UnderALock, AStreamEndsBeforeItsWriterTakesTheLockOver) {
  ASSERT_EQ(Release(lock_), "OK");
  LockOptions options = Options();
  options.writer_id = "job";
  lock_ = Take("/lock", options).value();
  job_ = ViewOf(*lock_);
  OpenStream();
  ExpectTheSuccessorToWait(options);
}

TEST_F(UnderALock, AStreamEndsBeforeANewFileAtThePathIsLocked) {
  OpenStream();
  ASSERT_TRUE(Do(fs_->Remove("/lock", false, true)));
  ExpectTheSuccessorToWait();
}

TEST_F(UnderALock, AStreamEndsWithoutASuccessor) {
  OpenStream();
  ASSERT_EQ(Release(lock_), "OK");
  world_.RunFor(5s);
  EXPECT_FALSE(Do(fs_->Stat("/f"))->open());
  EXPECT_THAT(Send("late"), testing::StartsWith("STALE_"));
}

TEST_F(UnderALock, AnAppenderThatLeftInOrderCostsTheOthersNothing) {
  const auto other = Do(fs_->AppendRecords("/log", {})).value();
  const auto own = Do(job_->AppendRecords("/log", {})).value();
  ASSERT_TRUE(Do(own->Append(Buffer::Copy("job"), false)));
  ASSERT_TRUE(Do(own->Close()));
  ASSERT_EQ(Release(lock_), "OK");
  ASSERT_EQ(Outcome(Take("/lock")), "OK");
  EXPECT_EQ(Outcome(Do(other->Append(Buffer::Copy("other"), false))), "OK");
}

TEST_F(UnderALock, AnAppenderThatWasDroppedIsStillStopped) {
  ASSERT_TRUE(Do(fs_->Remove("/f", false, true)));
  const auto other = Do(fs_->AppendRecords("/f", {})).value();
  ASSERT_TRUE(Do(other->Append(Buffer::Copy("other"), false)));
  proto::OpenRequest join;  // and never renews
  join.set_path("/f");
  join.set_mode(proto::RECORD_APPEND);
  join.set_holder(7);
  ASSERT_TRUE(Do(job_->Change<proto::OpenResponse>(proto::OPEN_FILE, join)));
  world_.RunFor(2min);
  ASSERT_EQ(Do(fs_->ShowLease("/f"))->lease().holders_size(), 1);
  ASSERT_EQ(Release(lock_), "OK");
  ExpectTheSuccessorToWait();
}

TEST_F(UnderALock, MovingTheFileBackDoesNotReviveTheLock) {
  ASSERT_TRUE(Do(fs_->Rename("/lock", "/away", false)));
  EXPECT_EQ(Mkdir(*job_), "STALE_LOCK");
  ASSERT_EQ(Release(Take("/lock").value()), "OK");
  ASSERT_TRUE(Do(fs_->Rename("/away", "/lock", true)));
  EXPECT_EQ(Mkdir(*job_), "STALE_LOCK");
}

TEST_F(UnderALock, NestedLocksAllCountAndEndSeparately) {
  const auto inner = Do(job_->Lock("/inner", Options())).value();
  const auto both = ViewOf(*inner, job_.get());
  EXPECT_EQ(Mkdir(*both), "OK");
  ASSERT_EQ(Release(lock_), "OK");
  world_.RunFor(10s);
  EXPECT_EQ(Mkdir(*both), "STALE_LOCK");
  EXPECT_EQ(Mkdir(*ViewOf(*inner)), "OK");
  EXPECT_EQ(Release(inner), "OK");
}

TEST_F(UnderALock, OneHolderOfASharedLockEndsAlone) {
  LockOptions shared = Options();
  shared.shared = true;
  const auto first = Take("/shared", shared).value();
  const auto second = Do(job_->Lock("/shared", shared)).value();
  ASSERT_EQ(Release(first), "OK");
  EXPECT_EQ(Mkdir(*ViewOf(*first)), "STALE_LOCK");
  EXPECT_EQ(Mkdir(*ViewOf(*second)), "OK");
}

TEST_F(UnderALock, AHeldLockOutlastsItsKey) {
  world_.RunFor(45min);
  ASSERT_EQ(Do(fs_->CheckSequencer(SequencerText(lock_->sequencer())))->verdict(),
            proto::CheckSequencerResponse::EXPIRED);
  EXPECT_EQ(Mkdir(*job_), "OK");
  ASSERT_EQ(Release(lock_), "OK");
  EXPECT_EQ(Mkdir(*job_), "STALE_LOCK");
}

TEST_F(UnderALock, ASequencerThatWasNeverIssuedIsRefused) {
  proto::Sequencer forged = lock_->sequencer();
  forged.mutable_signature()->front() ^= 1;
  EXPECT_EQ(Mkdir(*Carrying(forged)), "TOKEN_FORGED");
  forged.set_key(forged.key() + 1000);
  EXPECT_EQ(Mkdir(*Carrying(forged)), "STALE_LOCK");
  EXPECT_EQ(Outcome(Do(fs_->UnderLock("picket1.nonsense"))), "TOKEN_FORGED");
}

TEST_F(UnderALock, ALockOfAnotherClusterIsLeftOutButMakesNoView) {
  proto::Sequencer foreign = lock_->sequencer();
  foreign.set_cluster("0123456789abcdef");
  EXPECT_EQ(Mkdir(*Carrying(foreign)), "OK");
  EXPECT_EQ(Outcome(Do(fs_->UnderLock(SequencerText(foreign)))), "WRONG_CLUSTER");
}

}  // namespace
}  // namespace picket::sim
