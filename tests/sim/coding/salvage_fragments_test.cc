// Reads and repair of coded chunks with more damaged fragments than their code can do without.
#include <gmock/gmock.h>

#include <vector>

#include "client/core/read/salvaging_reader.h"
#include "proto/explain.pb.h"
#include "tests/sim/coding/salvage_scene.h"

namespace picket::sim {
namespace {

// The parameter is the number of servers.
class SalvageFragments : public SalvageScene, public testing::WithParamInterface<size_t> {
 protected:
  SalvageFragments() : SalvageScene(Servers(GetParam())) {
    chunk_ = CodedFile(kRs32, kBytes);
    world_.RunFor(30s);
    location_ = Coded();
    for (uint32_t i = 0; i < kRs32.fragments(); ++i) holders_.push_back(HolderOf(i));
  }

  void DamageAt(uint32_t fragment, uint64_t offset) {
    Corrupt(holders_[fragment], FragmentId(location_, fragment), offset);
  }
  void DamageRow(uint32_t fragment, uint64_t row) {
    DamageAt(fragment, FragmentLayout(kRs32, kBytes).HeaderLength() + (row * kBlockSize) + 7);
  }
  void ExpectRebuilt() {
    EXPECT_TRUE(Eventually([&] { return IsHealthy() && InState(proto::CORRUPT) == 0; })) << Coded().DebugString();
    Scrub();
    EXPECT_EQ(InState(proto::CORRUPT), 0U);
    ExpectFile(kBytes, kFile);
  }

  proto::ChunkLocation location_;
};

TEST_P(SalvageFragments, AllAreDamagedInDifferentRowsAndInTheirHeaders) {
  HoldRepair();
  for (uint32_t fragment = 0; fragment < kRs32.fragments(); ++fragment) {
    // Each row has two bad blocks, which is all that the code can bear.
    DamageRow(fragment, fragment);
    DamageRow(fragment, (fragment + 1) % kRs32.fragments());
    DamageAt(fragment, FragmentLayout::kHeaderFixedBytes + (4 * uint64_t{fragment}));
  }
  ExpectFile(kBytes, kFile);
  Scrub();
  ASSERT_EQ(InState(proto::CORRUPT), 5U);
  ExpectFile(kBytes, kFile);
  ResumeRepair();
  ExpectRebuilt();
}

TEST_P(SalvageFragments, DamageInTransitIsNotCalledALoss) {
  HoldRepair();
  for (uint32_t fragment = 0; fragment < kRs32.fragments(); ++fragment) {
    DamageRow(fragment, fragment);
    DamageRow(fragment, (fragment + 1) % kRs32.fragments());
  }
  Scrub();
  world_.mutable_config().payload_corruption = 0.1;
  int successes = 0;
  for (int round = 0; round < 10; ++round) {
    const auto bytes = Do(fs_->ReadFile(kFile, kBytes));
    if (bytes) {
      ++successes;
    } else {
      EXPECT_THAT(bytes.error().message, testing::Not(testing::HasSubstr("no copy has the block")));
    }
  }
  EXPECT_GT(successes, 0);
  world_.mutable_config().payload_corruption = 0;
  ExpectFile(kBytes, kFile);
}

TEST_P(SalvageFragments, TheDamageIsFoundByTheRepair) {
  DamageRow(3, 1);
  DamageRow(4, 2);
  for (const uint32_t fragment : {0, 1}) DamageRow(fragment, 5);
  Scrub(cluster_.server_id(holders_[3]));
  world_.RunFor(1min);
  Scrub();
  ExpectRebuilt();
}

TEST_P(SalvageFragments, NothingIsCalledLostWhileAbsentServersCouldCompleteIt) {
  HoldRepair();
  for (const uint32_t fragment : {0, 1, 2}) DamageRow(fragment, fragment);
  Scrub();
  for (const uint32_t fragment : {3, 4}) Destroy(holders_[fragment]);
  world_.RunFor(2min);
  ResumeRepair();
  ASSERT_TRUE(Eventually([&] { return RepairStatus().clones_failed() > 0; }, 5min));
  EXPECT_THAT(Do(fs_->admin().Explain(kFile))->state(), testing::StartsWith("missing"));
  const auto cut = Spawn(fs_->Truncate(kFile, kBytes - 1, {}));
  world_.RunFor(3s);
  for (const uint32_t fragment : {3, 4}) Revive(holders_[fragment]);
  EXPECT_NE(CodeOf(Await(cut)), Code::kCorrupt);
}

TEST_P(SalvageFragments, ALostRowIsListedAndMended) {
  for (const uint32_t fragment : {0, 1, 3}) DamageRow(fragment, 3);
  Scrub();
  ASSERT_TRUE(Eventually([&] { return RepairStatus().blocked_count() == 1; }, 2min));
  SalvagingReader reader(Do(fs_->Open(kFile)).value(), fs_->chunks());
  std::vector<uint64_t> lost;
  for (int i = 0; i < 4; ++i) {
    const SalvagedPiece piece = Do(reader.Next()).value();
    lost.insert(lost.end(), piece.lost.begin(), piece.lost.end());
  }
  EXPECT_THAT(lost, testing::ElementsAre(3 * kBlockSize, FragmentLayout(kRs32, kBytes).Begin(1) + (3 * kBlockSize)));

  const auto mended = Do(fs_->admin().MendChunk(chunk_.value, PutFile(kBytes, "/same").value));
  ASSERT_TRUE(mended) << mended.error().ToString();
  EXPECT_TRUE(Eventually([&] { return RepairStatus().blocked_count() == 0; }, 2s));
  ExpectFile(kBytes, kFile);
  ExpectRebuilt();
}

TEST_P(SalvageFragments, ALostRowCostsAWriterOnlyItsBlocks) {
  for (const uint32_t fragment : {0, 3, 4}) DamageRow(fragment, 3);
  const Status written = OverwriteBlock(0);
  ASSERT_TRUE(written) << written.error().ToString();
  EXPECT_EQ(CodeOf(ReadBlock(3)), Code::kCorrupt);
  ASSERT_TRUE(OverwriteBlock(3 * kBlockSize));
  ExpectFile(kBytes, kFile);
}

TEST_P(SalvageFragments, ALostRowIsCutOff) {
  for (const uint32_t fragment : {0, 3, 4}) DamageRow(fragment, 3);
  const auto cut = Do(fs_->Truncate(kFile, kBlockSize + 5, {}));
  ASSERT_TRUE(cut) << cut.error().ToString();
  ExpectFile(kBlockSize + 5, kFile);
}

INSTANTIATE_TEST_SUITE_P(Servers, SalvageFragments, testing::Values(5, 6));

}  // namespace
}  // namespace picket::sim
