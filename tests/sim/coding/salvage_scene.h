// What the tests of salvage share: a file of one chunk, and ways to damage its copies.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "common/base/block.h"
#include "proto/scrub.pb.h"
#include "proto/snapshot.pb.h"
#include "tests/sim/coding/repair_scene.h"

namespace picket::sim {

class SalvageScene : public FragmentScene {
 protected:
  static constexpr uint64_t kLength = (2 * kMiB) + 1000;

  explicit SalvageScene(const Cluster::Shape& shape = Servers(3)) : FragmentScene(shape) {}

  // Returns once the master has begun to repair, and knows of all replicas.
  void PutReplicated(uint64_t length = kLength) {
    chunk_ = PutFile(length);
    world_.RunFor(30s);
    holders_ = OnDisks(chunk_);
    ASSERT_EQ(holders_.size(), 3U);
  }
  void DamageBlock(size_t replica, uint64_t block) { Corrupt(holders_[replica], chunk_, (block * kBlockSize) + 7); }
  // Another block of each replica, all in the first piece.
  void Scatter() {
    for (size_t i = 0; i < holders_.size(); ++i) DamageBlock(i, 1 + (2 * i));
  }
  // Safe mode stops repair, but not reads.
  void HoldRepair() { ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::ENTER))); }
  void ResumeRepair() { ASSERT_TRUE(Do(fs_->admin().SetSafeMode(proto::SafeModeRequest::LEAVE))); }
  // Of all servers if none is given. Returns when the master has heard the result.
  void Scrub(ServerId only = {}) {
    proto::ScrubRequest request;
    request.set_server(only.value);
    request.set_now(true);
    ASSERT_TRUE(Do(fs_->admin().Scrub(request)));
    world_.RunFor(8s);
  }
  void TakeSnapshot() {
    proto::SnapshotRequest request;
    request.set_action(proto::SnapshotRequest::CREATE);
    request.set_path(kDirectory);
    request.set_name("s");
    ASSERT_TRUE(Do(fs_->Snapshot(request)));
  }
  static constexpr const char* kInSnapshot = "/cold/.snapshot/s/f";

  size_t InState(proto::ReplicaState state) {
    const proto::ChunkLocation chunk = Coded();
    return static_cast<size_t>(std::ranges::count(chunk.replicas(), state, &proto::ReplicaLocation::state));
  }
  // Three replicas count, no corrupt one is left, and a further scrub finds nothing.
  void ExpectRepaired(uint64_t length = kLength) {
    EXPECT_TRUE(Eventually([&] { return CountedEntries() == 3 && InState(proto::CORRUPT) == 0; }, 5min))
        << Coded().DebugString();
    const uint64_t failed = RepairStatus().clones_failed();
    Scrub();
    EXPECT_EQ(InState(proto::CORRUPT), 0U);
    EXPECT_EQ(RepairStatus().clones_failed(), failed);
    for (const size_t i : OnDisks(chunk_)) EXPECT_TRUE(Bytes(i, chunk_) == PatternBuffer(1, 0, length).view());
    ExpectFile(length, kFile);
  }
  // With the bytes that it had.
  Status OverwriteBlock(uint64_t offset) {
    const auto writer = Do(fs_->OpenForWrite(kFile, {}));
    if (!writer) return Fail(writer.error());
    PICKET_TRY(Do((*writer)->WriteAt(offset, PatternBuffer(1, offset, kBlockSize))));
    PICKET_TRY(Do((*writer)->Sync()));
    const auto closed = Do((*writer)->Close());
    return closed ? Status() : Fail(closed.error());
  }
  Result<Buffer> ReadBlock(uint64_t block) {
    const auto reader = Do(fs_->Open(kFile)).value();
    return Do(reader->ReadAt(block * kBlockSize, kBlockSize));
  }

  ChunkId chunk_;
  std::vector<size_t> holders_;
};

}  // namespace picket::sim
