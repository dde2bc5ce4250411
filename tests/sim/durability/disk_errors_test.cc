// A chunkserver whose files are damaged, or whose operating system refuses it something.
#include <gmock/gmock.h>

#include "chunkserver/disk/replica_format.h"
#include "chunkserver/disk/server_state.h"
#include "chunkserver/replica/redo_log.h"
#include "common/base/crc32c.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class DiskErrors : public FenceScene {
 protected:
  SimDisk& disk() { return server(0).disk(); }
  cs::Slot SlotOf(ChunkId chunk) { return **cs::NewestSlot(*disk().Contents(FileOf(chunk, "meta"))); }
  bool Logged(const std::string& text) {
    return testing::Matches(testing::Contains(testing::HasSubstr(text)))(world_.log());
  }
};

TEST_F(DiskErrors, AFlippedBitInTheNewestSlotLowersNoMark) {
  const ChunkId chunk = OpenFile(1000);
  Recover();
  const cs::Slot slot = SlotOf(chunk);
  ASSERT_TRUE(disk().FlipBit(FileOf(chunk, "meta"), slot.sequence % 2 * cs::kSlotSize + 3000, 2));
  Reboot(server(0));
  EXPECT_EQ(SlotOf(chunk), slot);
  EXPECT_EQ(Replica(0, chunk).replica().version(), slot.version.value);
  EXPECT_TRUE(Logged("a bit of the newest slot is flipped"));
}

TEST_F(DiskErrors, EitherSlotOfTheServerStateHasTheEpochMark) {
  for (const uint64_t slot : {0, 1}) {
    Reboot(master());
    const proto::OrderHeader before = HeaderFor(0);
    master().Pause();  // so that the server cannot learn the epoch again
    ASSERT_TRUE(disk().FlipBit("/picket/server_state", slot * cs::kServerSlotSize + 50, 0));
    server(0).Restart();
    world_.RunFor(1s);
    EXPECT_EQ(HeaderFor(0).epoch().number(), before.epoch().number());
    EXPECT_GT(HeaderFor(0).incarnation(), before.incarnation());
    master().Resume();
    world_.RunFor(10s);
  }
}

TEST_F(DiskErrors, AServerThatLostUnsyncedBytesDoesNotClaimToHaveKeptThem) {
  const ChunkId chunk = OpenFile(1000);
  ASSERT_TRUE(disk().FlipBit(FileOf(chunk, "data"), 500, 0));
  Reboot(server(0));
  uint64_t powered_since = 0;
  AlterAnswers<proto::BeginRecoveryResponse>(proto::BEGIN_RECOVERY, [&](auto& answer, Message& message) {
    if (&message.from == &server(0)) powered_since = answer.promise().powered_since();
  });
  Recover();
  EXPECT_EQ(powered_since, HeaderFor(0).incarnation());
  EXPECT_TRUE(Logged("acknowledged without a sync"));
  ExpectFile(1000);
}

TEST_F(DiskErrors, ARedoRecordWithAnotherSaltIsNotReplayed) {
  const ChunkId chunk = OpenFile(1000);
  const cs::Slot slot = SlotOf(chunk);
  const std::string content = Bytes(0, chunk);
  const auto record = [&](const std::string& body, uint64_t salt) {
    const auto size = static_cast<uint32_t>(body.size());
    return cs::EncodeRedoHead({slot.instance, slot.sequence, 0, size, Crc32c(body), cs::RedoHead::Kind::kBlock, salt}) +
           body;
  };
  const std::string records = record(content, 1) + record(std::string(content.size(), 'x'), 3);
  const auto redo = disk().Open(FileOf(chunk, "redo"), OpenMode::kCreate);
  ASSERT_TRUE(disk().Write(**redo, 0, std::as_bytes(std::span(records))));
  Reboot(server(0));
  EXPECT_TRUE(Bytes(0, chunk) == content);
}

TEST_F(DiskErrors, ALackOfDescriptorsFailsNoDiskAndNoReplica) {
  const ChunkId chunk = ClosedFile(200'000);
  OrderDisk(0, proto::ManageDisksRequest::ADD, "/second");
  Reboot(server(0));
  disk().faults.descriptors_left = 0;
  world_.RunFor(5min);
  disk().faults.descriptors_left.reset();
  EXPECT_FALSE(Logged("has failed"));
  EXPECT_TRUE(Counted(Chunk(), 0));
  EXPECT_EQ(Replica(0, chunk).replica().version(), Chunk().version());
}

TEST_F(DiskErrors, ADiskWithoutInodesIsAvoidedAndUsedAgainLater) {
  disk().faults.free_inodes = 5;  // creating a file would still succeed
  world_.RunFor(10s);
  EXPECT_TRUE(Logged("has no free inodes"));
  for (const char* path : {"/a", "/b", "/c", "/d"}) {
    ClosedFile(1000, 2, path);
    EXPECT_FALSE(Counted(Chunk(0, path), 0)) << path;
  }
  disk().faults.free_inodes = UINT64_MAX;
  world_.RunFor(10s);
  ClosedFile(1000);
  EXPECT_TRUE(Counted(Chunk(), 0));
}

}  // namespace
}  // namespace picket::sim
