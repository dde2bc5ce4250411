// Restoring a backup from before a conversion (I380, I381).
#include <gmock/gmock.h>

#include <memory>

#include "client/core/metadata_backup.h"
#include "master/chunks/state/replica_judge.h"
#include "master/tools/restore.h"
#include "proto/cluster_status.pb.h"
#include "proto/fsck.pb.h"
#include "proto/quarantine.pb.h"
#include "tests/sim/coding/conversion_scene.h"
#include "tests/sim/world/links.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

class RestoredCoding : public ConversionScene {
 protected:
  explicit RestoredCoding(size_t servers = 3) : ConversionScene(Servers(servers)) {}

  template <class T>
  T OnMaster(Task<T> task) {
    auto result = RunTask(world_, master(), std::move(task));
    return result ? std::move(*result) : Fail(Code::kInternal, "the task did not end");
  }
  void BackUp() { ASSERT_TRUE(OnMaster(BackupMetadata(&master(), fs_->options(), "/backup", false))); }
  void Convert() {
    SetPolicy(kRs21);
    ASSERT_TRUE(AwaitHealthy());
    data_holder_ = HolderOf(0);
    Restore();
  }
  void Restore() {
    ASSERT_TRUE(OnMaster(SaveClusterSecret(&master().fs(), "/secret", cluster_.secret())));
    ASSERT_TRUE(OnMaster(RestoreMaster(&master(), {"/backup", "/restored", "/secret"})));
  }
  void StartRestored() {
    master().Crash(Node::Death::kProcess);
    MasterOptions options = Servers(3).master;
    options.dir = "/restored";
    options.listen = cluster_.master_endpoint();
    options.cache_bytes = 1 << 20;
    options.superuser = fs_->call().user;
    master().Start([options](Env& env) { return std::make_unique<Running<Master>>(env, options); });
    ASSERT_TRUE(OnMaster(master().As<Master>()->Start()));
    world_.RunFor(30s);
  }
  // The chunkservers have seen later revisions, so the master stops until an operator adopts its history.
  void RestoreAndAdoptHistory() {
    StartRestored();
    ASSERT_TRUE(Do(fs_->admin().Adopt({}))->history_lost());
    StartRestored();
  }
  void EndSafeMode() { ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::FORCE_EXIT))); }
  // The actions, one to a line.
  std::string Adopt(bool discard = false, bool dry_run = false, ChunkId only = {}) {
    proto::AdoptRequest request;
    request.set_discard(discard);
    request.set_dry_run(dry_run);
    if (only) request.add_chunks(only.value);
    const auto response = Do(fs_->admin().Adopt(request));
    if (!response) return response.error().ToString();
    std::string actions;
    for (const auto& item : response->replicas()) actions += item.action() + "\n";
    return actions;
  }
  Result<proto::FsckResponse> GiveUp(ChunkId chunk) {
    proto::FsckRequest request;
    request.set_path(kFile);
    request.mutable_give_up()->set_inode(Do(fs_->Stat(kFile))->inode());
    request.mutable_give_up()->set_chunk(chunk.value);
    return Do(fs_->admin().Fsck(request));
  }
  // The give-up comes first, so that no earlier request has looked for the replicas.
  void ExpectToAwaitAdoption(ChunkId chunk) {
    const auto refused = GiveUp(chunk);
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().ToString(), testing::AllOf(HasSubstr("is missing"), HasSubstr("admin adopt")));
    proto::FsckRequest request;
    request.set_path(kFile);
    EXPECT_EQ(Do(fs_->admin().Fsck(request))->files().at(0).state(), proto::Health::MISSING);
    world_.RunFor(10s);
    const auto status = Do(fs_->admin().ClusterStatus(false));
    const auto check = [&status](const std::string& name) {
      return *std::ranges::find(status->checks(), name, &proto::CheckResult::name);
    };
    EXPECT_EQ(check("chunks_readable").failures(), 1U);
    EXPECT_THAT(check("chunks_readable").command(), HasSubstr("admin adopt"));
    EXPECT_EQ(check("metadata_current").failures(), 3U);
  }

  size_t data_holder_ = 0;
};

class RestoredCodingOnLinks : public RestoredCoding {
 protected:
  RestoredCodingOnLinks() { world_.mutable_config().link_bytes_per_s = Mbit(10'000); }
};

TEST_F(RestoredCodingOnLinks, AdoptWaitsForASlowVerification) {
  PutFile(kSize);
  BackUp();
  Convert();
  RestoreAndAdoptHistory();
  EndSafeMode();
  for (const Node* node : cluster_.servers()) world_.links().SetRate(*node, Kbit(64));
  const Nanos begun = world_.now();
  EXPECT_THAT(Adopt(), HasSubstr("adopt as a fragment"));
  EXPECT_GT(world_.now() - begun, FileSystemOptions().operation_timeout);
  EXPECT_TRUE(IsCoded());
}

TEST_F(RestoredCoding, AdoptRestoresTheCodingAndDiscardRefuses) {
  const ChunkId chunk = PutFile(kSize);
  BackUp();
  Convert();
  RestoreAndAdoptHistory();
  EndSafeMode();
  EXPECT_THAT(Adopt(/*discard=*/true), HasSubstr("no other copy"));
  EXPECT_THAT(Adopt(false, /*dry_run=*/true), HasSubstr("adopt as a fragment of chunk " + ToString(chunk)));
  EXPECT_FALSE(IsCoded());
  EXPECT_THAT(Adopt(false, false, chunk), HasSubstr("adopt as a fragment"));
  EXPECT_TRUE(IsHealthy());
  EXPECT_EQ(Adopt(), "");
  AppendBytes(kSize, 100);
  ExpectFile(kSize + 100, kFile);
  Delete(kFile);
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(RestoredCoding, AFileIsNotGivenUpWhileFragmentsAwaitAdoption) {
  const ChunkId chunk = PutFile(1000);
  BackUp();
  AppendBytes(1000, kSize - 1000);
  Convert();
  RestoreAndAdoptHistory();
  EndSafeMode();
  ASSERT_NO_FATAL_FAILURE(ExpectToAwaitAdoption(chunk));
  EXPECT_THAT(Adopt(), HasSubstr("adopt as a fragment"));
  ExpectFile(kSize, kFile);
}

TEST_F(RestoredCoding, ALostFileIsGivenUpOnceTheOtherFragmentsAreDiscarded) {
  const ChunkId chunk = PutFile(kSize);
  BackUp();
  Delete(kFile);
  ASSERT_TRUE(AwaitReplicas(0));
  PutFile(kSize);
  Convert();
  RestoreAndAdoptHistory();
  EndSafeMode();
  EXPECT_FALSE(GiveUp(chunk));
  EXPECT_EQ(Adopt(/*discard=*/true), "quarantine\nquarantine\nquarantine\n");
  EXPECT_TRUE(GiveUp(chunk));
}

TEST_F(RestoredCoding, AChunkThatWasTruncatedIsAdopted) {
  PutFile(3 * kMiB);
  BackUp();
  ASSERT_TRUE(Do(fs_->Truncate(kFile, kSize, {})));
  Convert();
  RestoreAndAdoptHistory();
  EXPECT_THAT(Adopt(), HasSubstr("adopt as a fragment"));
  ExpectFile(kSize, kFile);
}

// After a restart, a chunkserver has forgotten the revisions that it saw, and accepts the older metadata.
TEST_F(RestoredCoding, FragmentsAreNoOrphansEvenIfNobodyNoticesTheRestore) {
  PutFile(kSize);
  BackUp();
  Convert();
  for (size_t i = 0; i < 3; ++i) Destroy(i);
  StartRestored();
  for (size_t i = 0; i < 3; ++i) Revive(i);
  world_.RunFor(30s);
  EndSafeMode();
  world_.RunFor(5min);
  EXPECT_EQ(Replicas(), 3U);
  EXPECT_THAT(Adopt(), HasSubstr("adopt as a fragment"));
  ExpectFile(kSize, kFile);
}

TEST(RestoredHistory, AReplicaFromBeforeTheRestoreIsNoOrphan) {
  std::vector<record::Activation> history(2);
  history[0].set_epoch(1);
  history[1].set_epoch(2);
  const auto worth = [&history](uint32_t epoch, uint64_t length) {
    ReplicaFacts replica;
    replica.version = Version(epoch, 1);
    replica.length = length;
    return JudgeReplica(nullptr, history, replica);
  };
  EXPECT_EQ(worth(1, 2 << 20), Worth::kOrphan);
  history[1].set_timeline(7);
  EXPECT_EQ(worth(1, 2 << 20), Worth::kAhead);
  EXPECT_EQ(worth(1, 1 << 20), Worth::kAhead);
  EXPECT_EQ(worth(2, 2 << 20), Worth::kOrphan);
}

TEST_F(RestoredCoding, AMissingFragmentIsRebuilt) {
  PutFile(kSize);
  BackUp();
  Convert();
  Destroy(data_holder_);
  RestoreAndAdoptHistory();
  EXPECT_THAT(Adopt(), HasSubstr("rebuild 1 more"));
  ExpectFile(kSize, kFile);
  Revive(data_holder_);
  EXPECT_TRUE(AwaitHealthy());
}

TEST_F(RestoredCoding, OnFullDisksAMissingFragmentIsRebuiltLater) {
  PutFile(kSize);
  BackUp();
  Convert();
  Destroy(data_holder_);
  for (Node* node : cluster_.servers()) node->disk().foreign_bytes = node->disk().Space().free_bytes - (16 * kMiB);
  RestoreAndAdoptHistory();
  EXPECT_THAT(Adopt(), HasSubstr("rebuild 1 more when there is room"));
  ExpectFile(kSize, kFile);
  Revive(data_holder_);  // its fragment counts only if the computed digest is right
  EXPECT_TRUE(AwaitHealthy());
}

TEST_F(RestoredCoding, FragmentsThatFailTheVerificationAreNotAdopted) {
  PutFile(kSize);
  BackUp();
  Convert();
  const ChunkId parity = FragmentId(Chunk(0, kFile), 2);
  const size_t holder = HolderOf(2);
  RestoreAndAdoptHistory();
  Corrupt(holder, parity, kMiB / 2);
  EXPECT_THAT(Adopt(), HasSubstr("not adopted"));
  EXPECT_FALSE(IsCoded());
  world_.RunFor(10s);  // its server reports the damage
  EXPECT_THAT(Adopt(), HasSubstr("rebuild 1 more"));
  ExpectFile(kSize, kFile);
  EXPECT_EQ(HolderOf(2), holder);
}

TEST_F(RestoredCoding, AChunkThatWasOpenInTheBackupGetsItsLaterContent) {
  Create({.replication = 3, .chunk_size = 4 * kMiB}, kFile);
  WriteAndFlush(0, 1000);
  BackUp();
  Write(1000, kSize - 1000);
  ASSERT_TRUE(Close());
  AppendBytes(kSize, 100);
  Convert();
  RestoreAndAdoptHistory();
  EXPECT_THAT(Adopt(), HasSubstr("adopt as a fragment"));
  EndSafeMode();
  Recover(kFile);
  ExpectFile(kSize + 100, kFile);
  EXPECT_EQ(Do(fs_->Stat(kFile))->stored_bytes(), kSize + 100);
}

TEST_F(RestoredCoding, AChunkThatWasConvertedBackIsRestoredFromItsCopy) {
  const ChunkId chunk = CodedFile(kRs21, kSize);
  BackUp();
  SetPolicy(kNoCode);
  ASSERT_TRUE(Eventually([&] { return !IsCoded() && Replicas() == 3; }));
  Restore();
  RestoreAndAdoptHistory();
  EndSafeMode();
  EXPECT_THAT(Adopt(/*discard=*/true), HasSubstr("no other copy"));
  ASSERT_NO_FATAL_FAILURE(ExpectToAwaitAdoption(chunk));
  EXPECT_THAT(Adopt(), HasSubstr("restore the missing chunk " + ToString(chunk)));
  EXPECT_TRUE(AwaitHealthy());
  EXPECT_TRUE(AwaitReplicas(3));
  ExpectFile(kSize, kFile);
}

TEST_F(RestoredCoding, CopiesThatMatchSeveralChunksNeedTheOperatorsChoice) {
  const std::string zeros(4 * kMiB, '\0');
  ASSERT_TRUE(Do(fs_->WriteFile(kFile, Buffer::Copy(zeros), {.chunk_size = 2 * kMiB})));
  const ChunkId first(Chunk(0, kFile).chunk());
  BackUp();
  SetPolicy(kRs21);
  ASSERT_TRUE(AwaitHealthy(kFile, 0) && AwaitHealthy(kFile, 1));
  SetPolicy(kNoCode);
  ASSERT_TRUE(Eventually([&] { return Marks("chunk_decoded_for_policy") == 2 && Replicas() == 6; }));
  Restore();
  RestoreAndAdoptHistory();
  EXPECT_THAT(Adopt(false, /*dry_run=*/true), HasSubstr("matches 2 missing chunks"));
  EXPECT_THAT(Adopt(false, false, first), HasSubstr("restore the missing chunk"));
  EXPECT_THAT(Adopt(), HasSubstr("restore the missing chunk"));
  const auto bytes = Do(fs_->ReadFile(kFile, zeros.size()));
  EXPECT_TRUE(bytes && bytes->view() == zeros);
}

class RestoredRecoding : public RestoredCoding {
 protected:
  RestoredRecoding() : RestoredCoding(5) {}
};

TEST_F(RestoredRecoding, AChunkIsRestoredFromTheFragmentsOfItsNewCode) {
  CodedFile(kRs21, 3 * kMiB);
  BackUp();
  SetPolicy(kRs32);
  ASSERT_TRUE(Eventually([&] { return Marks("chunk_converted") == 2 && Replicas() == 5; }));
  Restore();
  RestoreAndAdoptHistory();
  EndSafeMode();
  EXPECT_THAT(Adopt(/*discard=*/true), HasSubstr("no other copy"));
  EXPECT_THAT(Adopt(), HasSubstr("restore the missing chunk"));
  ExpectFile(3 * kMiB, kFile);
  EXPECT_TRUE(AwaitHealthy());
}

TEST_F(RestoredCoding, FragmentsOfAnUnknownChunkCanBeDiscarded) {
  BackUp();
  PutFile(kSize);
  Convert();
  RestoreAndAdoptHistory();
  EndSafeMode();
  EXPECT_THAT(Adopt(false, /*dry_run=*/true), HasSubstr("no record"));
  EXPECT_EQ(Adopt(/*discard=*/true), "quarantine\nquarantine\nquarantine\n");
  EXPECT_EQ(Replicas(), 0U);
}

}  // namespace
}  // namespace picket::sim
