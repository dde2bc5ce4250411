// Changes whose reading takes many steps, and what happens in between (I462).
#include <fmt/format.h>

#include "master/chunks/state/chunk_reading.h"
#include "master/metadata/store/keys.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class LongChanges : public MetadataTest {
 protected:
  void TearDown() override {
    EXPECT_EQ(world.violation().value_or(sim::Violation()).detail, "");
    world.AllowRowsPerStep(UINT64_MAX);
    MetadataTest::TearDown();
  }
  void Commit(Batch batch) {
    ASSERT_TRUE(sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))).value());
  }
  // A closed file with so many full chunks.
  InodeId PutChunks(const std::string& path, uint64_t count) {
    const auto created = Create(path).value();
    const InodeId file(created.status().inode());
    for (uint64_t i = 0; i < count; ++i) AddChunk(file, /*sealed=*/true, created.status().chunk_size());
    EXPECT_TRUE(Close(created));
    return file;
  }
};

TEST_F(LongChanges, AConcatOnlyCommitsInItsLastStep) {
  constexpr uint64_t kChunks = 1000;
  const InodeId target = PutChunks("/all", 1);
  PutChunks("/part", kChunks);
  proto::ConcatRequest request;
  Identify(request.mutable_mutation());
  request.set_target("/all");
  request.add_sources("/part");
  world.AllowRowsPerStep(5 * kChunks);  // three rows are staged for each, and a page is read
  ASSERT_TRUE(Call<proto::ConcatResponse>(proto::CONCAT, request));
  EXPECT_EQ(half().chunks.OfFile(target, 0, 2 * kChunks).value().size(), kChunks + 1);
}

TEST_F(LongChanges, AReadingIsDroppedOnlyWhenItsChunksChange) {
  const InodeId file = PutChunks("/f", 10);
  size_t checks = 0;
  ChunkWatch watch(half().chunks);
  auto reading = watch.Begin([&checks](const ChunkRow&) { return ++checks > 0; });
  ChunkRow chunk = reading->Of(file, 100).value().back().row;
  PutChunks("/other", 10);
  EXPECT_EQ(reading->Of(file, 100).value().size(), 10U);
  EXPECT_EQ(checks, 10U);

  chunk.record.set_digest(chunk.record.digest() + 1);
  Batch batch;
  batch.Put(keys::Chunk(chunk.id), chunk.record);
  Commit(std::move(batch));
  EXPECT_EQ(reading->Of(file, 100).value().back().row.record.digest(), chunk.record.digest());
  Restart();  // the store must not outlive the watch
}

TEST_F(LongChanges, AFailedCommitRereadsOnlyTheChangedSessions) {
  constexpr size_t kFiles = 400;
  const auto first = Create("/first").value();
  for (size_t i = 1; i < kFiles; ++i) ASSERT_TRUE(Create(fmt::format("/{}", i)));
  world.AllowRowsPerStep(kFiles / 2);
  node.disk().faults.fail_syncs = true;
  EXPECT_EQ(CodeOf(Close(first)), Code::kUnavailable);
  EXPECT_TRUE(half().sessions.IsOpen(InodeId(first.status().inode())));
  EXPECT_EQ(half().sessions.open_count(), kFiles);
  node.disk().faults.fail_syncs = false;
  world.AllowRowsPerStep(UINT64_MAX);
  Restart();
}

}  // namespace
}  // namespace picket::test
