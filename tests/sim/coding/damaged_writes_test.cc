// Appends, overwrites and truncations of a chunk with bad blocks, where no server is left for a further replica.
#include <cstdint>

#include "tests/sim/coding/salvage_scene.h"

namespace picket::sim {
namespace {

class DamagedWrites : public SalvageScene {
 protected:
  DamagedWrites() : SalvageScene(Servers(3)) { PutReplicated(); }
};

TEST_F(DamagedWrites, AnAppendGoesOnOnceTheSalvageHasFailed) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  Scrub();
  ASSERT_TRUE(Eventually([&] { return RepairStatus().blocked_count() == 1; }, 2min));
  Append({}, kFile);
  Write(kLength, 10);
  const Status closed = Close();
  ASSERT_TRUE(closed) << closed.error().ToString();
  world_.RunFor(8s);
  EXPECT_EQ(InState(proto::CORRUPT), 3U);
  EXPECT_EQ(CodeOf(ReadBlock(2)), Code::kCorrupt);
  EXPECT_TRUE(ReadBlock(32).value().view() == PatternBuffer(1, 32 * kBlockSize, 1010).view());
}

TEST_F(DamagedWrites, ALostBlockIsOverwrittenOnlyAsAWhole) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  const auto overwrite = [&](uint64_t size) {
    const auto writer = Do(fs_->OpenForWrite(kFile, {})).value();
    Status written = Do(writer->WriteAt(2 * kBlockSize, PatternBuffer(1, 2 * kBlockSize, size)));
    if (written) written = Do(writer->Sync());
    return written ? CodeOf(Do(writer->Close())) : CodeOf(written);
  };
  EXPECT_EQ(overwrite(4), Code::kIntegrity);
  EXPECT_FALSE(Do(fs_->Stat(kFile))->open());
  EXPECT_EQ(CodeOf(ReadBlock(2)), Code::kCorrupt);
  EXPECT_EQ(overwrite(kBlockSize), Code::kOk);
  ExpectRepaired();
}

TEST_F(DamagedWrites, ATruncationKeepsALostBlock) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  DamageBlock(0, 3);
  for (const size_t i : holders_) Reboot(server(i));
  const auto cut = Do(fs_->Truncate(kFile, kMiB + 5, {}));
  ASSERT_TRUE(cut) << cut.error().ToString();
  EXPECT_EQ(cut->length(), kMiB + 5);
  EXPECT_EQ(InState(proto::CORRUPT), 3U);
  EXPECT_EQ(CodeOf(ReadBlock(2)), Code::kCorrupt);
  EXPECT_TRUE(ReadBlock(3).value().view() == PatternBuffer(1, 3 * kBlockSize, kBlockSize).view());
  EXPECT_TRUE(ReadBlock(16).value().view() == PatternBuffer(1, kMiB, 5).view());
}

TEST_F(DamagedWrites, ATruncationInsideALostBlockIsGivenUp) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  for (const size_t i : holders_) Reboot(server(i));
  EXPECT_EQ(CodeOf(Do(fs_->Truncate(kFile, (2 * kBlockSize) + 100, {}))), Code::kCorrupt);
  EXPECT_TRUE(Eventually([&] { return !Do(fs_->Stat(kFile))->open(); }, 1min));
  EXPECT_EQ(Do(fs_->Stat(kFile))->length(), kLength);
  EXPECT_TRUE(ReadBlock(20).value().view() == PatternBuffer(1, 20 * kBlockSize, kBlockSize).view());
  ASSERT_TRUE(Do(fs_->Truncate(kFile, 2 * kBlockSize, {})));
  ExpectRepaired(2 * kBlockSize);
}

TEST_F(DamagedWrites, ATruncationThatFindsTheLossLeavesAChunkThatCanBeMended) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(CodeOf(Do(fs_->Truncate(kFile, (2 * kBlockSize) + 100, {}))), Code::kCorrupt);
    EXPECT_FALSE(Do(fs_->Stat(kFile))->open());
  }
  const auto mended = Do(fs_->admin().MendChunk(chunk_.value, PutFile(kLength, "/same").value));
  ASSERT_TRUE(mended) << mended.error().ToString();
  ExpectRepaired();
}

TEST_F(DamagedWrites, AnAppendToALostBlockFailsAndLeavesTheFileClosed) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, kLength / kBlockSize);
  Append({}, kFile);
  Write(kLength, 10);
  EXPECT_EQ(CodeOf(Close()), Code::kIntegrity);
  EXPECT_FALSE(Do(fs_->Stat(kFile))->open());
  EXPECT_EQ(Do(fs_->Stat(kFile))->length(), kLength);
  EXPECT_EQ(CodeOf(ReadBlock(kLength / kBlockSize)), Code::kCorrupt);
}

TEST_F(DamagedWrites, AnAppendDoesNotContinueABadBlock) {
  DamageBlock(0, kLength / kBlockSize);
  Append({}, kFile);
  Write(kLength, 10);
  ASSERT_TRUE(Close());
  ExpectRepaired(kLength + 10);
}

TEST_F(DamagedWrites, TwoDamagedMembersOfThreeAreFilledAgain) {
  for (size_t i = 0; i < 2; ++i) DamageBlock(i, kLength / kBlockSize);
  Append({}, kFile);
  Write(kLength, 10);
  const Status closed = Close();
  ASSERT_TRUE(closed) << closed.error().ToString();
  ExpectRepaired(kLength + 10);
}

TEST_F(DamagedWrites, AMemberThatIsFilledAgainOutlastsTheMaster) {
  for (size_t i = 1; i < 3; ++i) DamageBlock(i, 2);
  const auto writer = Do(fs_->OpenForWrite(kFile, {})).value();
  ASSERT_TRUE(Do(writer->WriteAt((2 * kBlockSize) + 3, PatternBuffer(1, (2 * kBlockSize) + 3, 10))));
  const uint64_t created = Marks("joiner_filled");
  const auto synced = Spawn(writer->Sync());
  ASSERT_TRUE(world_.RunUntil([&] { return Marks("joiner_filled") > created; }, 1min));
  master().Crash(Node::Death::kProcess);
  world_.RunFor(2min);
  const auto closed = Do(writer->Close());
  ASSERT_TRUE(closed) << closed.error().ToString();
  ExpectRepaired();
}

// The cut would leave one replica out, and with it the only intact copy of block 1.
TEST_F(DamagedWrites, ATruncationCutsAllDamagedReplicasOrNone) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  for (size_t i = 1; i < 3; ++i) DamageBlock(i, 1);
  DamageBlock(0, 16);
  for (const size_t i : holders_) Reboot(server(i));
  EXPECT_EQ(CodeOf(Do(fs_->Truncate(kFile, kMiB + 100, {}))), Code::kCorrupt);
  world_.RunFor(1min);
  for (const uint64_t block : {1, 16, 20}) {
    EXPECT_TRUE(ReadBlock(block).value().view() == PatternBuffer(1, block * kBlockSize, kBlockSize).view()) << block;
  }
}

TEST_F(DamagedWrites, ATruncationOfDamagedReplicasOutlastsTheMaster) {
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  for (const size_t i : holders_) Reboot(server(i));
  const auto cut = Spawn(fs_->Truncate(kFile, kMiB + 5, {}));
  ASSERT_TRUE(world_.RunUntil([&] { return Bytes(holders_[0], chunk_).size() == kMiB + 5; }, 5min));
  master().Crash(Node::Death::kPower);
  world_.RunFor(5min);
  EXPECT_FALSE(Do(fs_->Stat(kFile))->open());
  EXPECT_EQ(Do(fs_->Stat(kFile))->length(), kMiB + 5);
  EXPECT_TRUE(ReadBlock(16).value().view() == PatternBuffer(1, kMiB, 5).view());
}

TEST_F(DamagedWrites, ALostBlockIsCutOffInOneOfTwoCopies) {
  ASSERT_TRUE(Do(fs_->Reflink({kFile, "/copy", {}})).value());
  for (size_t i = 0; i < 3; ++i) DamageBlock(i, 2);
  Scrub();
  const auto cut = Do(fs_->Truncate("/copy", kBlockSize + 5, {}));
  ASSERT_TRUE(cut) << cut.error().ToString();
  ExpectFile(kBlockSize + 5, "/copy");
  EXPECT_TRUE(ReadBlock(20).value().view() == PatternBuffer(1, 20 * kBlockSize, kBlockSize).view());
}

TEST_F(DamagedWrites, TheOnlyReplicaIsCutBesideItsBadBlock) {
  ASSERT_TRUE(Do(fs_->SetReplication(kFile, 1, {})));
  ASSERT_TRUE(Eventually([&] { return OnDisks(chunk_).size() == 1; }, 10min));
  holders_ = OnDisks(chunk_);
  DamageBlock(0, 2);
  Scrub();
  const auto cut = Do(fs_->Truncate(kFile, kBlockSize + 5, {}));
  ASSERT_TRUE(cut) << cut.error().ToString();
  ExpectFile(kBlockSize + 5, kFile);
}

}  // namespace
}  // namespace picket::sim
