// What a writer is told when too few servers can take its data, and how soon.
#include <gmock/gmock.h>

#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class FullCluster : public Scene {
 protected:
  FullCluster() { world_.RunFor(1min); }

  void SetFull(bool full) {
    for (Node* node : cluster_.servers()) node->disk().faults.full = full;
  }
  void Fill() {
    SetFull(true);
    world_.RunFor(10s);
  }
  auto Put() { return fs_->WriteFile("/new", PatternBuffer(1, 0, 100), {}); }
};

TEST_F(FullCluster, IsNamedFirstAndSoon) {
  Fill();
  const Nanos begun = world_.now();
  const auto put = Do(Put());
  ASSERT_EQ(CodeOf(put), Code::kNotEnoughReplicas);
  EXPECT_LT(world_.now() - begun, 5s);
  EXPECT_EQ(put.error().detail, ErrorDetail::kClusterFull);
  EXPECT_THAT(put.error().message, testing::HasSubstr("/new: the cluster is full: 0 of 3 live chunkservers"));
  EXPECT_THAT(put.error().next_step, testing::HasSubstr("picket trash empty"));
}

TEST_F(FullCluster, SpaceThatWasJustFreedIsUsed) {
  Fill();
  SetFull(false);
  EXPECT_TRUE(Do(Put()));
}

TEST_F(FullCluster, AWriterWaitsForDeletionsInProgress) {
  ClosedFile(100);
  Fill();
  LoseRequests(proto::DELETE_REPLICA, "", 100);
  ASSERT_TRUE(Do(fs_->Remove("/f", false, /*skip_trash=*/true)));
  const auto put = Spawn(Put());
  world_.RunFor(4900ms);
  SetFull(false);
  EXPECT_TRUE(Await(put));
}

TEST_F(FullCluster, TooFewServersForAnOpenFileNameTheSetting) {
  OpenFile(100);
  Away(0, 20min);
  Away(1, 20min);
  Write(100, 100);
  const Status flushed = Do(writer_->Flush());
  ASSERT_FALSE(flushed);
  EXPECT_EQ(flushed.error().detail, ErrorDetail::kNone);
  EXPECT_THAT(flushed.error().message, testing::HasSubstr("min_write_replicas"));
}

TEST_F(FullCluster, APutThatFindsNoMemoryIsSentAgain) {
  Capture(proto::PUT_CHUNK);
  AlterAnswers<proto::SealResponse>(proto::PUT_CHUNK, [first = true](auto&, Message& answer) mutable {
    if (std::exchange(first, false)) answer.header.mutable_error()->set_code(static_cast<uint32_t>(Code::kWaitingFor));
  });
  ASSERT_TRUE(Do(fs_->WriteFile("/f", PatternBuffer(1, 0, 100'000), {.replication = 1})));
  const std::vector<Captured> puts = TakeCaptured(proto::PUT_CHUNK);
  ASSERT_GE(puts.size(), 2U);
  EXPECT_EQ(puts[0].body, puts[1].body);
  ExpectFile(100'000);
}

// Each server has room for exactly one more chunk, but owes a part of it to the metadata archive.
class FullButForTheArchive : public Scene {
 protected:
  static Cluster::Shape Shape() {
    Cluster::Shape shape{.chunkservers = 3, .capacity_bytes = kChunk};
    shape.master.archive_copies = 3;
    return shape;
  }
  FullButForTheArchive() : Scene(Shape(), 11) { world_.RunFor(1min); }

  static constexpr uint64_t kChunk = 4 << 20;
};

// A mount waits for missing servers without a limit, but not for space.
TEST_F(FullButForTheArchive, IsCalledFull) {
  const auto put = Do(fs_->WriteFile("/new", PatternBuffer(1, 0, 100'000), {.chunk_size = kChunk}));
  ASSERT_EQ(CodeOf(put), Code::kNotEnoughReplicas);
  EXPECT_EQ(put.error().detail, ErrorDetail::kClusterFull);
}

}  // namespace
}  // namespace picket::sim
