// Who holds a file, in a whole cluster: what the master refuses a writer that is not the one, or not ready; locks, and
// the sequencers that prove them.
#include <gmock/gmock.h>

#include "client/core/records/record_appender.h"
#include "common/identity/sequencer_text.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Sessions : public FenceScene {
 protected:
  using Verdict = proto::CheckSequencerResponse;

  std::unique_ptr<FileSystem> AnotherClient() {
    FileSystemOptions options;
    options.master = cluster_.master_endpoint();
    return std::make_unique<FileSystem>(me(), options);
  }
  template <class T>
  static Code Of(const Result<T>& result) {
    return result ? Code::kOk : result.error().code;
  }
  // Closes the file in the background: what it says to the master does not arrive at once.
  proto::CommitSealRequest SealThatDoesNotArrive() {
    Capture(proto::COMMIT_SEAL);
    LoseRequests(proto::COMMIT_SEAL, "");
    closed_ = std::make_shared<std::optional<Status>>();
    me().Spawn(CloseLater(writer_.get(), closed_));
    std::vector<Captured> seals;
    EXPECT_TRUE(world_.RunUntil([&] { return !(seals = TakeCaptured(proto::COMMIT_SEAL)).empty(); }, 1min));
    proto::CommitSealRequest seal;
    if (!seals.empty()) EXPECT_TRUE(seal.ParseFromString(seals[0].body));
    return seal;
  }
  void AwaitClosed() {
    ASSERT_TRUE(world_.RunUntil([&] { return closed_->has_value(); }, 10min));
    EXPECT_TRUE(**closed_) << (*closed_)->error().ToString();
  }
  Verdict::Verdict Check(const std::string& text, Endpoint server = {}) {
    auto checked = Do(fs_->CheckSequencer(text, std::move(server)));
    return checked ? checked->verdict() : Verdict::UNKNOWN;
  }

 private:
  static Task<> CloseLater(FileWriter* writer, std::shared_ptr<std::optional<Status>> into) {
    auto closed = co_await writer->Close();
    *into = closed ? Status() : Status(Fail(closed.error()));
  }
  std::shared_ptr<std::optional<Status>> closed_;
};

TEST_F(Sessions, WhatAWriterAsks) {
  Capture(proto::GRANT);
  Create();
  WriteAndFlush(0, 1000);
  BreakConnections(me());
  WriteAndFlush(1000, 500);
  const auto grant = Newest<proto::GrantRequest>(TakeCaptured(proto::GRANT));
  const proto::ChunkLocation chunk = Chunk();
  proto::RefreshTokenRequest refresh;
  refresh.set_inode(grant.inode());
  refresh.set_chunk(grant.chunk());
  refresh.set_version(chunk.version());
  refresh.set_generation(grant.generation());
  refresh.set_holder(grant.holder());
  EXPECT_EQ(AskMaster(proto::REFRESH_TOKEN, refresh), Code::kOk);
  EXPECT_EQ(AskMaster(proto::REFRESH_TOKEN, refresh, [](auto& r) { r.set_version(r.version() - 1); }),
            Code::kStaleVersion);
  EXPECT_EQ(AskMaster(proto::REFRESH_TOKEN, refresh, [](auto& r) { r.set_holder(r.holder() ^ 1); }),
            Code::kNotLeaseHolder);
  EXPECT_EQ(AskMaster(proto::GRANT, grant, [](auto& r) { r.set_holder(r.holder() ^ 1); }), Code::kNotLeaseHolder);
  proto::CloseRequest close;
  close.set_inode(grant.inode());
  close.set_generation(grant.generation());
  close.set_holder(grant.holder());
  EXPECT_EQ(AskMaster(proto::CLOSE, close), Code::kConflict) << "a chunk is open";
  ASSERT_TRUE(Close());
  Append();
  proto::AbandonRequest abandon;
  abandon.set_inode(grant.inode());
  abandon.set_generation(writer_->status().generation());
  abandon.set_holder(grant.holder());
  EXPECT_EQ(AskMaster(proto::ABANDON, abandon), Code::kInvalidArgument) << "it was there before";
  ASSERT_TRUE(Close());
  ExpectFile(1500);
}

TEST_F(Sessions, ASeal) {
  Create();
  WriteAndFlush(0, 1000);
  ASSERT_TRUE(Close());
  Append();
  WriteAndFlush(1000, 500);
  const auto seal = SealThatDoesNotArrive();
  const auto refusal = [&](auto change) { return AskMaster(proto::COMMIT_SEAL, seal, change); };
  EXPECT_EQ(refusal([](auto& r) { r.set_version(r.version() - 1); }), Code::kStaleVersion);
  EXPECT_EQ(refusal([](auto& r) { r.mutable_sealed_servers()->RemoveLast(); }), Code::kConflict);
  EXPECT_EQ(refusal([](auto& r) { r.set_length(999); }), Code::kIntegrity);
  AwaitClosed();
  ExpectFile(1500);
}

// The file is taken from its writer while servers make the replicas of a new chunk for him.
TEST_F(Sessions, AChunkForAWriterWhoWasFencedMeanwhile) {
  Create();
  LoseAnswers(proto::CREATE_REPLICA, "", 1);
  BeginFlush(0, 1000);
  world_.RunFor(500ms);
  Recover();
  EXPECT_FALSE(FlushResult());
  world_.RunFor(1min);
  EXPECT_EQ(Do(fs_->Stat("/f"))->chunk_count(), 0u);
  EXPECT_TRUE(Do(fs_->Chunks("/f"))->empty());
}

TEST_F(Sessions, WhoMayHaveAFile) {
  auto other = AnotherClient();
  AppendFileOptions records;
  records.made.chunk_size = 1 << 20;
  auto appender = Do(fs_->AppendRecords("/r", records));
  ASSERT_TRUE(appender) << appender.error().ToString();
  EXPECT_EQ(Of(Do(other->OpenForAppend("/r", {}))), Code::kLeaseConflict) << "not all alone";
  ASSERT_TRUE(Do((*appender)->Close()));

  CreateFileOptions mine;
  mine.session.writer_id = "w";
  Create(mine);
  WriteAndFlush(0, 1000);
  EXPECT_EQ(Of(Do(other->OpenForAppend("/f", {}))), Code::kLeaseConflict) << "its holder lives";
  auto again = Do(other->OpenForAppend("/f", {.session = {.writer_id = "w"}}));
  ASSERT_TRUE(again) << "started again, it goes on at once: " << again.error().ToString();
  EXPECT_FALSE(Do(writer_->Close()));
  ASSERT_TRUE(Do((*again)->Close()));
  ExpectFile(1000);
}

TEST_F(Sessions, ALockAndItsProof) {
  auto lock = Do(fs_->Lock("/lock", {}));
  ASSERT_TRUE(lock) << lock.error().ToString();
  const proto::Sequencer sequencer = (*lock)->sequencer();
  const std::string text = SequencerText(sequencer);
  EXPECT_EQ(Check(text), Verdict::VALID);
  proto::Sequencer altered = sequencer;
  altered.set_path("/another");
  EXPECT_EQ(Check(SequencerText(altered)), Verdict::FORGED);
  altered = sequencer;
  altered.set_cluster("0123456789abcdef");
  EXPECT_THAT(Do(fs_->CheckSequencer(SequencerText(altered)))->detail(), testing::HasSubstr("0123456789abcdef"));
  ASSERT_TRUE(Do(LockSession::Release(*lock, 10s)));
  lock = Do(fs_->Lock("/lock", {}));
  ASSERT_TRUE(lock) << lock.error().ToString();
  EXPECT_EQ(Check(text), Verdict::STALE) << "the same holder, but not in one go";
  ASSERT_TRUE(Do(LockSession::Release(*lock, 10s)));
}

// Its holder is cut off: it knows that the lock is lost before anybody else gets it, and that is not at once.
TEST_F(Sessions, ALockThatWasNotReleased) {
  LockOptions options;
  options.limits.set_soft_ms(10'000);
  auto lock = Do(fs_->Lock("/lock", options));
  ASSERT_TRUE(lock) << lock.error().ToString();
  world_.Cut(me(), master());
  world_.RunFor(11s);
  EXPECT_TRUE((*lock)->lost());
  (*lock)->Detach();
  world_.HealAll();
  auto other = AnotherClient();
  EXPECT_EQ(Of(Do(other->Lock("/lock", options))), Code::kLockDelayed);
}

// The master is away, and a replica has seen a newer writer than the lock's holder.
TEST_F(Sessions, AServerKnowsOfANewerWriter) {
  Create();
  WriteAndFlush(0, 1000);
  ASSERT_TRUE(Close());
  auto lock = Do(fs_->Lock("/f", {}));
  ASSERT_TRUE(lock) << lock.error().ToString();
  const std::string text = SequencerText((*lock)->sequencer());
  ASSERT_TRUE(Do(LockSession::Release(*lock, 10s)));
  Append();
  WriteAndFlush(1000, 500);
  ASSERT_TRUE(Close());
  cluster_.Apply({.kind = FaultKind::kKill, .node = master().name(), .lasts = 5min});
  EXPECT_EQ(Check(text, Endpoint(server(0).host(), Cluster::kChunkserverPort)), Verdict::STALE);
}

}  // namespace
}  // namespace picket::sim
