// Restoring a backup from before a conversion (I380, I381).
#include <gmock/gmock.h>

#include <memory>

#include "client/core/metadata_backup.h"
#include "master/restore.h"
#include "proto/quarantine.pb.h"
#include "tests/sim/coding/conversion_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

class RestoredCoding : public ConversionScene {
 protected:
  RestoredCoding() : ConversionScene(Servers(3)) {}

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

  size_t data_holder_ = 0;
};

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

TEST_F(RestoredCoding, FragmentsOfAnUnknownChunkCanBeDiscarded) {
  BackUp();
  PutFile(kSize);
  Convert();
  RestoreAndAdoptHistory();
  EndSafeMode();
  EXPECT_THAT(Adopt(), HasSubstr("no record"));
  EXPECT_EQ(Adopt(/*discard=*/true), "quarantine\nquarantine\nquarantine\n");
  EXPECT_EQ(Replicas(), 0U);
}

}  // namespace
}  // namespace picket::sim
