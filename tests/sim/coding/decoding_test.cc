// Changing, copying and deleting coded files (I376, I379).
#include <gmock/gmock.h>

#include "client/core/records/record_appender.h"
#include "client/core/write/random_writer.h"
#include "tests/sim/coding/conversion_scene.h"

namespace picket::sim {
namespace {

class CodedWrites : public ConversionScene {
 protected:
  static constexpr uint64_t kChunk = 2 * kMiB;

  // Outside the policy, so that what is decoded stays so.
  void MakeCoded(uint64_t size, uint64_t chunk_size, const std::string& path = "/f") {
    CodedFile(kRs21, size, kFile, chunk_size);
    ASSERT_TRUE(Do(fs_->Rename(kFile, path, false)));
  }
};

TEST_F(CodedWrites, AnAppendDecodesWithAFragmentLost) {
  MakeCoded(kSize, 4 * kMiB);
  const uint64_t coded = Chunk().chunk();
  Destroy(HolderOf(0, "/f"));
  AppendBytes(kSize, 100, "/f");
  EXPECT_NE(Chunk().chunk(), coded);
  EXPECT_FALSE(IsCoded("/f"));
  world_.RunFor(3min);
  ExpectFile(kSize + 100);
  EXPECT_EQ(Chunk().replicas_size(), 3);
}

TEST_F(CodedWrites, WithTooFewFragmentsAnAppendFailsAndADeletionWorks) {
  MakeCoded(kSize, 4 * kMiB);
  const size_t first = HolderOf(0, "/f");
  const size_t second = HolderOf(2, "/f");
  Destroy(first);
  Destroy(second);
  world_.RunFor(30s);
  const auto opened = Do(fs_->OpenForAppend("/f", {}));
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().ToString(), testing::HasSubstr("only 1 of the 2 fragments"));
  EXPECT_TRUE(Do(fs_->Truncate("/f", 0, {})));
  Revive(first);
  Revive(second);
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(CodedWrites, OnlyTheChunksThatChangeAreDecoded) {
  MakeCoded(3 * kChunk, kChunk);
  AppendBytes(3 * kChunk, 100, "/f");
  ASSERT_TRUE(Do(fs_->Truncate("/f", 3 * kChunk, {})));
  EXPECT_EQ(Marks("coded_chunk_decoded"), 0U);
  const auto writer = Do(fs_->OpenForWrite("/f", {}));
  ASSERT_TRUE(writer);
  ASSERT_TRUE(Do((*writer)->WriteAt(10, PatternBuffer(1, 10, 100))));
  ASSERT_TRUE(Do((*writer)->Close()));
  ASSERT_TRUE(Do(fs_->Truncate("/f", (2 * kChunk) + 5, {})));
  EXPECT_EQ(Marks("coded_chunk_decoded"), 2U);
  EXPECT_TRUE(IsCoded("/f", 1));
  ExpectFile((2 * kChunk) + 5);
}

TEST_F(CodedWrites, RecordsCanBeAppended) {
  Create({.replication = 3, .chunk_size = 4 * kMiB}, kFile);
  ASSERT_TRUE(Close());
  const auto append = [this](size_t records) {
    const auto appender = Do(fs_->AppendRecords(kFile, {}));
    ASSERT_TRUE(appender) << appender.error().ToString();
    for (size_t i = 0; i < records; ++i) ASSERT_TRUE(Do((*appender)->Append(PatternBuffer(1, 0, kMiB / 2), true)));
    ASSERT_TRUE(Do((*appender)->Close()));
  };
  append(5);
  SetPolicy(kRs21);
  ASSERT_TRUE(AwaitHealthy());
  const uint64_t length = Chunk(0, kFile).length();
  append(1);
  EXPECT_EQ(Marks("coded_chunk_decoded"), 1U);
  EXPECT_EQ(Chunk(0, kFile).length(), length / 5 * 6);
}

// It names chunks by ID and does not say where it will write.
TEST_F(CodedWrites, NothingIsConvertedBackWhileAReleasedWriterOpensTheFile) {
  CodedFile(kRs21, 2 * kChunk, kFile, kChunk);
  const uint64_t last = Chunk(1, kFile).chunk();
  AlterRequests<proto::BuildFragmentRequest>(proto::BUILD_FRAGMENT, [this, last](auto& request, Message& message) {
    if (request.of().chunk() != last) return;
    Node* slow = &message.to;
    slow->Pause();
    world_.After(5s, [slow] { slow->Resume(); });
  });
  proto::OpenRequest open;
  open.set_path(kFile);
  open.set_mode(proto::EXCLUSIVE);
  open.set_holder(7);
  const auto opening = Spawn(fs_->Change<proto::OpenResponse>(proto::OPEN_FILE, open));
  world_.RunFor(1s);
  SetPolicy(kRs21);
  ASSERT_TRUE(Await(opening));
  EXPECT_EQ(Marks("coded_chunk_decoded"), 2U);
  EXPECT_FALSE(IsCoded(kFile, 0) || IsCoded(kFile, 1));
}

TEST_F(CodedWrites, AChunkFarIntoASparseFileIsConvertedAndDecoded) {
  constexpr uint64_t kOffset = uint64_t{5000} * 4 * kMiB;
  PutFile(10);
  const auto writer = Do(fs_->OpenForWrite(kFile, {}));
  ASSERT_TRUE(writer && Do((*writer)->WriteAt(kOffset, PatternBuffer(1, kOffset, kSize))) && Do((*writer)->Close()));
  SetPolicy(kRs21);
  ASSERT_TRUE(AwaitCoded(kFile, 1));
  AppendBytes(kOffset + kSize, 100);
  const auto reader = Do(fs_->Open(kFile));
  ASSERT_TRUE(reader);
  const auto bytes = Do((*reader)->ReadAt(kOffset, kSize + 200));
  ASSERT_TRUE(bytes);
  EXPECT_EQ(bytes->size(), kSize + 100);
  EXPECT_FALSE(PatternDiffers(1, kOffset, bytes->span()));
}

TEST_F(CodedWrites, SetrepSkipsItAndTheDecodedChunkGetsTheFactor) {
  MakeCoded(kSize, 4 * kMiB);
  SetGoal(4);
  world_.RunFor(1min);
  EXPECT_TRUE(IsHealthy("/f"));
  AppendBytes(kSize, 100, "/f");
  EXPECT_EQ(Chunk().replicas_size(), 4);
}

TEST_F(CodedWrites, ConcatMovesItUnlessACopySharesIt) {
  CodedFile(kRs21, kChunk, kFile, kChunk);
  ASSERT_TRUE(Reflinks(kFile, "/cold/copy"));
  for (const char* target : {"/a", "/b"}) ASSERT_TRUE(Do(fs_->WriteFile(target, Buffer(), {.chunk_size = kChunk})));
  ASSERT_TRUE(Do(fs_->Concat("/a", {kFile}, {})));
  ASSERT_TRUE(Do(fs_->Concat("/b", {"/cold/copy"}, {})));
  world_.RunFor(2min);
  EXPECT_FALSE(IsCoded("/a"));
  EXPECT_TRUE(IsHealthy("/b"));
  for (const char* target : {"/a", "/b"}) ExpectFile(kChunk, target);
  for (const char* target : {"/a", "/b"}) Delete(target);
  EXPECT_TRUE(AwaitReplicas(0));
}

TEST_F(CodedWrites, FragmentsGoOnlyWithTheLastCopyAndSnapshot) {
  CodedFile(kRs21, kSize);
  EXPECT_FALSE(Reflinks(kFile, "/elsewhere"));
  ChangeSnapshot(proto::SnapshotRequest::CREATE);
  ASSERT_TRUE(Reflinks(kFile, "/cold/copy"));
  Delete(kFile);
  world_.RunFor(2min);
  ExpectFile(kSize, "/cold/copy");
  ExpectFile(kSize, "/cold/.snapshot/s/f");
  ASSERT_FALSE(HasFailure());
  AppendBytes(kSize, 100, "/cold/copy");
  Delete("/cold/copy");
  world_.RunFor(2min);
  ExpectFile(kSize, "/cold/.snapshot/s/f");
  EXPECT_EQ(Replicas(), 3U);
  ChangeSnapshot(proto::SnapshotRequest::REMOVE);
  EXPECT_TRUE(AwaitReplicas(0));
}

}  // namespace
}  // namespace picket::sim
