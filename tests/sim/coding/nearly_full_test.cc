// The ways out of a cluster that is nearly full, and a server's `capacity`.
#include <fmt/format.h>

#include <string>

#include "chunkserver/replica/put_record.h"
#include "tests/sim/coding/repair_scene.h"
#include "tests/sim/workloads/streamed_file.h"

namespace picket::sim {
namespace {

class SmallDisks : public FragmentScene {
 protected:
  explicit SmallDisks(const Cluster::Shape& shape = Servers(4)) : FragmentScene(shape) {}

  static std::string Numbered(const std::string& stem, int number) { return fmt::format("{}{}", stem, number); }
  // Beyond the reserve.
  uint64_t FreeBytes(size_t i) {
    const uint64_t free = server(i).disk().Space().free_bytes;
    return free - std::min(free, ChunkserverOptions().reserve_bytes);
  }
  size_t SealedReplicas(size_t i) const {
    return static_cast<size_t>(std::ranges::count_if(cluster_.ReplicasOf(i), [](const auto& replica) {
      return replica.second.slot.state == cs::ReplicaState::kSealed;
    }));
  }
};

TEST_F(SmallDisks, RepairLeavesRoomToConvertAndGoesOnAfterwards) {
  constexpr int kLargeFiles = 16;
  constexpr int kSmallFiles = 24;
  for (int i = 0; i < kLargeFiles; ++i) PutFile(2 * kMiB, Numbered(kFile, i));
  for (int i = 0; i < kSmallFiles; ++i) PutFile(kMiB / 4, Numbered("/small", i));
  world_.RunFor(5s);  // the put logs reserve their spare files; they then grow by 1 MiB at a time
  for (size_t i = 0; i < 4; ++i) server(i).disk().foreign_bytes = FreeBytes(i) - (37 * kMiB / 16);
  Destroy(3);
  world_.RunFor(2min);
  for (size_t i = 0; i < 3; ++i) ASSERT_GT(FreeBytes(i), 5 * kMiB / 4) << "a fragment would not fit on server " << i;
  const proto::RepairStatusResponse repair = RepairStatus();
  EXPECT_TRUE(std::ranges::any_of(repair.blocked(), [](const auto& blocked) {
    return blocked.reason().contains("for writes and erasure coding");
  })) << repair.DebugString();

  SetPolicy(kRs21);
  for (int i = 0; i < kLargeFiles; ++i) ASSERT_TRUE(AwaitHealthy(Numbered(kFile, i))) << i;
  EXPECT_TRUE(Eventually([&] {
    return SealedReplicas(0) + SealedReplicas(1) + SealedReplicas(2) == size_t{3} * (kLargeFiles + kSmallFiles);
  }));
  ExpectFile(2 * kMiB, Numbered(kFile, 0));
}

TEST_F(SmallDisks, TheLastRoomOfAServerGoesToAChunkThatFreesSpaceThere) {
  constexpr int kFiles = 12;
  Destroy(3);
  world_.RunFor(1min);
  for (int i = 0; i < kFiles; ++i) {
    ASSERT_TRUE(Do(WriteStreamed(fs_.get(), Numbered(kFile, i), PatternBuffer(1, 0, 2 * kMiB),
                                 {.replication = 2, .chunk_size = 4 * kMiB})));
  }
  // The policy takes the files in the order of their names, and the first has nothing on this server.
  const proto::ChunkLocation first = Chunk(0, Numbered(kFile, 0));
  size_t tight = 0;
  while (Counted(first, tight)) ++tight;
  std::vector<std::string> freeing;
  for (int i = 0; i < kFiles; ++i) {
    if (Counted(Chunk(0, Numbered(kFile, i)), tight)) freeing.push_back(Numbered(kFile, i));
  }
  ASSERT_GE(freeing.size(), 2U);
  // Whatever the placement, the fragments of the other files must fit into what these free.
  for (const size_t others = kFiles - freeing.size(); freeing.size() <= others;) {
    freeing.push_back(Numbered(std::string(kFile) + "z", static_cast<int>(freeing.size())));
    PutFile(2 * kMiB, freeing.back(), 4 * kMiB);
  }
  server(tight).disk().foreign_bytes = FreeBytes(tight) - (3 * kMiB / 2);
  world_.RunFor(1min);

  SetPolicy(kRs21);
  for (const std::string& path : freeing) ASSERT_TRUE(AwaitHealthy(path)) << path;
  EXPECT_TRUE(AwaitHealthy(Numbered(kFile, 0)));
}

class ThreeSmallDisks : public SmallDisks {
 protected:
  ThreeSmallDisks() : SmallDisks(Servers(3)) {}
};

TEST_F(ThreeSmallDisks, ALowerReplicationFreesSpaceOnEveryServer) {
  constexpr int kFiles = 30;
  for (int i = 0; i < kFiles; ++i) PutFile(100'000, Numbered(kFile, i));
  for (size_t i = 0; i < 3; ++i) server(i).disk().foreign_bytes = FreeBytes(i) - ((i == 1 ? 47 : 50) * kMiB);
  world_.RunFor(1min);
  for (int i = 0; i < kFiles; ++i) SetGoal(2, Numbered(kFile, i));
  ASSERT_TRUE(
      Eventually([&] { return SealedReplicas(0) + SealedReplicas(1) + SealedReplicas(2) == size_t{2} * kFiles; }));
  for (size_t i = 0; i < 3; ++i) EXPECT_THAT(SealedReplicas(i), testing::AllOf(testing::Ge(17U), testing::Le(23U)));
}

class LimitedCapacity : public SmallDisks {
 protected:
  static constexpr uint64_t kCapacity = 4 * kMiB;

  LimitedCapacity() : SmallDisks(Limited()) {}
  static Cluster::Shape Limited() {
    Cluster::Shape shape = Servers(3);
    shape.capacity_bytes = kCapacity;
    return shape;
  }
  // Much faster than heartbeats report the space.
  void Fill(const std::string& stem) {
    for (int i = 0; i < 8; ++i) {
      if (!Do(fs_->WriteFile(Numbered(stem, i), PatternBuffer(1, 0, kMiB), {.chunk_size = kMiB}))) return;
    }
  }
  // Of replicas and of the quarantine.
  uint64_t DataBytes(size_t i) {
    uint64_t bytes = 0;
    for (const std::string& path : server(i).disk().Files()) {
      if (path.ends_with(".data")) bytes += server(i).disk().Find(path)->size();
      uint64_t log = 0;
      if (!path.contains("/puts/") || !FromHex(path.substr(path.rfind('/') + 1), &log)) continue;
      const cs::PutScan scan = cs::PutScanner(*server(i).disk().Contents(path), log).Finish();
      for (const auto& found : scan.found) bytes += found.record.size;
    }
    return bytes;
  }
};

TEST_F(LimitedCapacity, HoldsForAFastWriterAndForTheQuarantine) {
  Fill(kFile);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(DataBytes(i), kCapacity);
  ASSERT_TRUE(Do(fs_->Remove(kDirectory, true, /*skip_trash=*/true)));
  ASSERT_TRUE(Eventually([&] { return SealedReplicas(0) + SealedReplicas(1) + SealedReplicas(2) == 0; }));
  world_.RunFor(1min);
  Fill("/again");
  EXPECT_EQ(SealedReplicas(0), kCapacity / kMiB);
  EXPECT_TRUE(Eventually([&] { return DataBytes(0) == kCapacity; }));
}

}  // namespace
}  // namespace picket::sim
