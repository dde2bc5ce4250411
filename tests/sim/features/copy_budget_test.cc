// Copies that need more chunks than one step may read (whole_files.h, I462).
#include <fmt/format.h>

#include "common/env/sync.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class ManyChunkCopies : public Scene {
 protected:
  static constexpr size_t kChunk = 1 << 20;

  ManyChunkCopies() {
    world_.RunFor(1min);  // safe mode is over
    EXPECT_TRUE(Do(fs_->Mkdir("/d", false, 0755)));
  }
};

TEST_F(ManyChunkCopies, ThoseBeyondTheBudgetOfABatchAreMadeAndCounted) {
  constexpr size_t kCopies = 60;
  constexpr size_t kSize = (9 * kChunk) + 1;
  ASSERT_TRUE(Do(fs_->WriteFile("/d/source", PatternBuffer(1, 0, kSize), {.replication = 1, .chunk_size = kChunk})));
  const ChunkId shared(Chunk(9, "/d/source").chunk());
  world_.mutable_config().shuffle = false;  // the copies form one batch, in order
  std::vector<Task<FileSystem::Reflinked>> copies;
  copies.reserve(kCopies);
  for (size_t i = 1; i < kCopies; ++i) copies.push_back(fs_->Reflink({"/d/source", fmt::format("/d/{}", i), {}}));
  copies.push_back(fs_->Reflink({"/d/source", "/last", {}}));
  for (const auto& made : Do(WhenAll(&me(), std::move(copies)))) EXPECT_TRUE(made && made->has_value());

  ASSERT_TRUE(Do(fs_->Remove("/d", true, /*skip_trash=*/true)));
  world_.RunFor(10min);
  EXPECT_EQ(Do(fs_->DescribeChunk(shared)).value().chunk().chunk(), shared.value);
  ExpectFile(kSize, "/last");
}

TEST_F(ManyChunkCopies, ALongSourceIsJudgedAfterItHasBeenRead) {
  ASSERT_TRUE(Do(fs_->WriteFile("/d/sparse", PatternBuffer(1, 0, 10), {.chunk_size = kChunk})));
  const auto sparse = Do(fs_->OpenForWrite("/d/sparse", {}));
  ASSERT_TRUE(sparse && Do((*sparse)->WriteAt(600 * kChunk, PatternBuffer(1, 0, 1))) && Do((*sparse)->Close()));
  Capture(proto::COPY_FILE);
  const auto made = Do(fs_->Reflink({"/d/sparse", "/d/copy", {}}));
  EXPECT_TRUE(made && !made->has_value()) << "it has holes";
  EXPECT_EQ(TakeCaptured(proto::COPY_FILE).size(), 1U) << "the client is not told to wait";
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/d/copy"))), Code::kNotFound);
}

}  // namespace
}  // namespace picket::sim
