// Small files: put whole and closed with one commit; and whatever goes wrong on the way, written all the same.
#include "proto/put.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class SmallFile : public Scene {
 protected:
  SmallFile() {
    for (const auto method : {proto::PUT_CHUNK, proto::ADD_CHUNK, proto::COMMIT_SEAL, proto::CLOSE}) Capture(method);
  }
  void WriteSmall(const std::string& path = "/f") {
    Create({}, path);
    Write(0, 5000);
    const Status closed = Close();
    ASSERT_TRUE(closed) << closed.error().ToString();
    ExpectFile(5000, path);
  }
  void WriteSeveralAtOnce() {
    std::vector<std::unique_ptr<FileWriter>> writers;
    std::vector<Task<Result<proto::FileStatus>>> closes;
    for (size_t i = 0; i < kSeveral; ++i) {
      Create({}, "/" + std::to_string(i));
      Write(0, 5000);
      closes.push_back(writers.emplace_back(std::move(writer_))->Close());
    }
    for (const auto& closed : Do(WhenAll(&me(), std::move(closes)))) ASSERT_TRUE(closed) << closed.error().ToString();
    for (size_t i = 0; i < kSeveral; ++i) ExpectFile(5000, "/" + std::to_string(i));
  }
  static constexpr size_t kSeveral = 12;
};

TEST_F(SmallFile, TakesThreeCallsAndTwoBetweenServers) {
  WriteSmall();
  EXPECT_EQ(TakeCaptured(proto::PUT_CHUNK).size(), 3u);
  EXPECT_EQ(TakeCaptured(proto::COMMIT_SEAL).size(), 1u);
  EXPECT_EQ(TakeCaptured(proto::ADD_CHUNK).size() + TakeCaptured(proto::CLOSE).size(), 0u);
  ExpectEqualReplicas(5000);
}

TEST_F(SmallFile, SeveralAtOnceGoByTheSameFirstMember) {
  std::set<std::string> first;
  AlterRequests<proto::PutChunkRequest>(proto::PUT_CHUNK, [&](auto& put, Message& message) {
    if (put.others_size() > 0) first.insert(message.to.name());
  });
  WriteSeveralAtOnce();
  EXPECT_EQ(first.size(), 1u);
  EXPECT_EQ(TakeCaptured(proto::PUT_CHUNK).size(), 3 * kSeveral);
  EXPECT_EQ(TakeCaptured(proto::ADD_CHUNK).size(), 0u);
}

TEST_F(SmallFile, OneOfSeveralThatIsRefusedTakesNoOtherWithIt) {
  bool refused = false;
  AlterRequests<proto::PutChunkRequest>(proto::PUT_CHUNK, [&](auto& put, Message&) {
    if (!std::exchange(refused, true)) put.set_block_crcs(0, 0);
  });
  WriteSeveralAtOnce();
  EXPECT_EQ(TakeCaptured(proto::ADD_CHUNK).size(), 1u);
}

TEST_F(SmallFile, GoesTheOrdinaryWayWhenItCannotBePut) {
  LoseAnswers(proto::PUT_CHUNK, server(1).name());
  WriteSmall();
  EXPECT_EQ(TakeCaptured(proto::ADD_CHUNK).size(), 1u);
}

TEST_F(SmallFile, GoesTheOrdinaryWayWhenTheMasterKnowsOfNoReservation) {
  Create();
  Write(0, 5000);
  cluster_.Apply({.kind = FaultKind::kKill, .node = master().name(), .lasts = 1s});
  const Status closed = Close();
  ASSERT_TRUE(closed) << closed.error().ToString();
  ExpectFile(5000);
  EXPECT_GE(TakeCaptured(proto::ADD_CHUNK).size(), 1u);
}

TEST_F(SmallFile, WhatIsPutLateIsRefusedOrBelongsToNobody) {
  WriteSmall();
  const ChunkId chunk(Chunk().chunk());
  const std::vector<Captured> puts = TakeCaptured(proto::PUT_CHUNK);
  ASSERT_EQ(puts.size(), 3u);
  for (const Captured& put : puts) {
    auto late = SendAgain(put);
    ASSERT_FALSE(late);
    EXPECT_EQ(late.error().code, Code::kStaleVersion);
  }
  // Deleted, it does not come to life again.
  ASSERT_TRUE(Do(fs_->Remove("/f", {.skip_trash = true})));
  ASSERT_TRUE(world_.RunUntil(
      [&] {
        for (size_t i = 0; i < 3; ++i) {
          if (Bytes(i, chunk) != "") return false;
        }
        return true;
      },
      10min));
  for (const Captured& put : puts) EXPECT_FALSE(SendAgain(put));
}

TEST_F(SmallFile, DamagedBytesAreStoredNowhere) {
  LoseRequests(proto::PUT_CHUNK, "");
  WriteSmall();
  const std::vector<Captured> puts = TakeCaptured(proto::PUT_CHUNK);
  ASSERT_EQ(puts.size(), 1u);
  Captured damaged = puts[0];
  damaged.payload[100] ^= 1;
  auto refused = SendAgain(damaged);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kCorrupt);
}

// Its bytes have no file of their own yet; what came after it says that they were durable.
TEST_F(SmallFile, RotInALogIsNoticedAtTheNextStart) {
  WriteSmall();
  WriteSmall("/next");
  const std::string bytes(PatternBuffer(1, 0, 5000).view());
  Away(0, 5s);
  cluster_.checker().OnDamage(cluster_.server_id(0));
  SimDisk& disk = server(0).disk();
  bool rotten = false;
  for (const std::string& path : disk.Files()) {
    const size_t at = disk.Contents(path)->find(bytes);
    if (at != std::string::npos) rotten = disk.FlipBit(path, at + 100, 3);
  }
  ASSERT_TRUE(rotten);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 2min));
  EXPECT_EQ(Replica(0, ChunkId(Chunk().chunk())).replica().state(), proto::CORRUPT);
  ExpectFile(5000);
}

TEST_F(SmallFile, AFlushedOneIsWrittenAsAnyOther) {
  Create();
  WriteAndFlush(0, 5000);
  ASSERT_TRUE(Close());
  ExpectFile(5000);
  EXPECT_TRUE(TakeCaptured(proto::PUT_CHUNK).empty());
}

}  // namespace
}  // namespace picket::sim
