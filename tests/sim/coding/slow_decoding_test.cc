// Clients wait for a chunk to be decoded or copied as long as that progresses, and no longer.
#include <gmock/gmock.h>

#include <memory>
#include <vector>

#include "client/core/write/random_writer.h"
#include "tests/sim/coding/conversion_scene.h"
#include "tests/sim/world/links.h"

namespace picket::sim {
namespace {

class SlowDecoding : public ConversionScene {
 protected:
  static constexpr uint64_t kRate = 128'000;
  // One transfer of it takes longer than the client's timeout.
  static constexpr uint64_t kLarge = 12 * kMiB;
  static constexpr uint64_t kChunk = 16 * kMiB;

  SlowDecoding() { world_.mutable_config().link_bytes_per_s = 1'000'000'000; }

  // Outside the policy, so that what is decoded stays so.
  void MakeCoded(uint64_t size = kLarge) {
    CodedFile(kRs21, size, kFile, kChunk);
    ASSERT_TRUE(Do(fs_->Rename(kFile, "/f", false)));
  }
  void SetLinks(uint64_t rate) {
    for (const Node* node : cluster_.servers()) world_.links().SetRate(*node, rate);
  }
  // The operation succeeds on slow links, after more than the timeout.
  template <class T>
  T Slowly(Task<T> operation) {
    SetLinks(kRate);
    const Nanos begun = world_.now();
    T result = Do(std::move(operation), 20min);
    EXPECT_TRUE(result) << result.error().ToString();
    EXPECT_GT(world_.now() - begun, FileSystemOptions().operation_timeout);
    SetLinks(1'000'000'000);
    return result;
  }
  std::unique_ptr<RandomWriter> OpenWriter(const std::string& path = "/f") {
    return Do(fs_->OpenForWrite(path, {})).value();
  }
  // Only one holder is left, so a second copy has to cross the network.
  void DestroyTwoHolders(ChunkId chunk) {
    const std::vector<size_t> holders = OnDisks(chunk);
    Destroy(holders.at(0));
    Destroy(holders.at(1));
  }
};

TEST_F(SlowDecoding, ARandomWriterWaits) {
  MakeCoded();
  const auto writer = OpenWriter();
  ASSERT_TRUE(Slowly(writer->WriteAt(5, PatternBuffer(1, 5, 100))));
  ASSERT_TRUE(Do(writer->Close()));
  EXPECT_EQ(Marks("coded_chunk_decoded"), 1U);
  ExpectFile(kLarge);
}

TEST_F(SlowDecoding, AnAppenderWaits) {
  MakeCoded();
  auto opened = Slowly(fs_->OpenForAppend("/f", {}));
  ASSERT_TRUE(opened);
  writer_ = std::move(*opened);
  Write(kLarge, 100);
  ASSERT_TRUE(Close());
  ExpectFile(kLarge + 100);
}

TEST_F(SlowDecoding, AnAppenderFarFromTheMasterWaits) {
  MakeCoded();
  world_.mutable_config().latency_min = world_.mutable_config().latency_max = 300ms;
  auto opened = Slowly(fs_->OpenForAppend("/f", {}));
  ASSERT_TRUE(opened);
  writer_ = std::move(*opened);
  ASSERT_TRUE(Close());
}

TEST_F(SlowDecoding, ATruncationWaits) {
  MakeCoded();
  ASSERT_TRUE(Slowly(fs_->Truncate("/f", 1000, {})));
  ExpectFile(1000);
}

TEST_F(SlowDecoding, AWriterWaitsForTheCopyOfASnapshotsChunk) {
  const ChunkId chunk = PutFile(kLarge, kFile, kChunk);
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  const auto writer = OpenWriter(kFile);
  DestroyTwoHolders(chunk);
  ASSERT_TRUE(Slowly(writer->WriteAt(kLarge, PatternBuffer(1, kLarge, 100))));
  ASSERT_TRUE(Do(writer->Close()));
  EXPECT_EQ(Marks("chunk_copied_for_snapshot"), 1U);
  ExpectFile(kLarge, "/cold/.snapshot/s/f");
}

TEST_F(SlowDecoding, AWriterGivesUpWhenNothingMovesAndLeavesNoLease) {
  MakeCoded();
  const int64_t mtime = Do(fs_->Stat("/f")).value().mtime_ns();
  const auto writer = OpenWriter();
  SetLinks(kRate);
  const auto writing = Spawn(writer->WriteAt(5, PatternBuffer(1, 5, 100)));
  world_.RunFor(30s);
  LoseRequests(proto::READ_REPLICA, "", 1'000'000);
  const Nanos stalled = world_.now();
  EXPECT_FALSE(Await(writing));
  EXPECT_LT(world_.now() - stalled, 2min);
  const proto::FileStatus status = Do(fs_->Stat("/f")).value();
  EXPECT_FALSE(status.open());
  EXPECT_EQ(status.mtime_ns(), mtime);
}

TEST_F(SlowDecoding, AWriterGivesUpWhenCopiesKeepFailingAtTheirEnd) {
  MakeCoded(kSize);
  const auto writer = OpenWriter();
  SetLinks(kRate);
  AlterAnswers<proto::CloneReplicaResponse>(
      proto::BUILD_FRAGMENT, [](auto& response, Message&) { response.set_incarnation(response.incarnation() + 1); });
  EXPECT_FALSE(Do(writer->WriteAt(5, PatternBuffer(1, 5, 100))));
}

TEST_F(SlowDecoding, AnAppenderThatGetsNoChunkLeavesNoLease) {
  PutFile(kMiB, "/f", kMiB);
  Append();
  for (size_t i = 0; i < cluster_.servers().size(); ++i) Destroy(i);
  world_.RunFor(30s);
  Write(kMiB, 100);
  EXPECT_FALSE(Close());
  EXPECT_FALSE(Do(fs_->Stat("/f")).value().open());
}

}  // namespace
}  // namespace picket::sim
