// Restoring files and trees from snapshots (I800, I801).
#include "client/core/snapshot_restore.h"

#include "client/core/links.h"
#include "client/core/snapshot_calls.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class SnapshotRestore : public FenceScene {
 protected:
  static constexpr size_t kSize = 5000;

  SnapshotRestore() : FenceScene(3, 11, EagerSweeps()) {
    world_.RunFor(1min);
    EXPECT_TRUE(Do(fs_->Mkdir("/d", false, 0777)));
    Put("/d/t/a");
  }

  void Put(const std::string& path, size_t size = kSize, uint32_t mode = 0644) {
    ASSERT_TRUE(
        Do(fs_->WriteFile(path, PatternBuffer(1, 0, size), {.overwrite = true, .parents = true, .mode = mode})));
  }
  void Take() { ASSERT_TRUE(Do(snapshots::Take(*fs_, "/d", "s"))); }
  void Delete(const std::string& path) { ASSERT_TRUE(Do(fs_->Remove(path, true, /*skip_trash=*/true))); }
  proto::FileStatus StatusAt(const std::string& path) { return Do(fs_->Stat(path)).value(); }
  Result<snapshots::RestoreSummary> Restore(const std::string& below, const std::string& to, bool overwrite = false) {
    return Do(snapshots::Restore(&*fs_, "/d/.snapshot/s" + below, to, overwrite));
  }
};

TEST_F(SnapshotRestore, ATreeSharesItsChunksAndOutlivesTheSnapshot) {
  ASSERT_TRUE(Do(links::Link(&*fs_, "/d/t/a", "/d/t/b", false)));
  ASSERT_TRUE(Do(fs_->SetMode("/d/t", 0500)));
  const proto::FileStatus before = StatusAt("/d/t");
  const ChunkId chunk(Chunk(0, "/d/t/a").chunk());
  Take();
  Delete("/d/t");
  world_.RunFor(5min);
  EXPECT_EQ(Restore("/t", "/d/t").value().restored, 3);
  EXPECT_EQ(Chunk(0, "/d/t/b").chunk(), chunk.value);
  EXPECT_EQ(StatusAt("/d/t/a").inode(), StatusAt("/d/t/b").inode());
  EXPECT_EQ(StatusAt("/d/t").mode(), before.mode());
  EXPECT_EQ(StatusAt("/d/t").mtime_ns(), before.mtime_ns());
  ASSERT_TRUE(Do(snapshots::Remove(*fs_, "/d", "s")));
  world_.RunFor(5min);
  ExpectFile(kSize, "/d/t/a");
  Delete("/d/t");
  world_.RunFor(5min);
  EXPECT_FALSE(Do(fs_->DescribeChunk(chunk)));
}

TEST_F(SnapshotRestore, ARollbackKeepsWhatItReplacesAndLeavesTheRest) {
  Put("/d/same");
  const uint64_t same = StatusAt("/d/same").inode();
  Take();
  Put("/d/t/a", 7);
  Put("/d/added", 7);
  EXPECT_EQ(CodeOf(Restore("", "/d")), Code::kAlreadyExists);
  const auto done = Restore("", "/d", /*overwrite=*/true).value();
  EXPECT_EQ(done.restored, 1);
  EXPECT_EQ(done.trashed, 2);
  EXPECT_EQ(StatusAt("/d/same").inode(), same);
  EXPECT_EQ(Do(fs_->List("/d", "", 0)).value().entries_size(), 2);
  const std::string trash = "/.Trash/" + Do(fs_->List("/.Trash", "", 0)).value().entries(0).name();
  const auto kept = Do(fs_->List(trash, "", 0)).value();
  ASSERT_EQ(kept.entries_size(), 2);
  for (const auto& entry : kept.entries()) ExpectFile(7, trash + "/" + entry.name());
  Append({}, "/d/t/a");
  Write(kSize, 100);
  ASSERT_TRUE(Close());
  ExpectFile(kSize + 100, "/d/t/a");
  ExpectFile(kSize, "/d/.snapshot/s/t/a");
}

TEST_F(SnapshotRestore, TheSnapshotOfAFileDoesNotEmptyItsDirectory) {
  Put("/d/one");
  ASSERT_TRUE(Do(snapshots::Take(*fs_, "/d/one", "s")));
  EXPECT_EQ(CodeOf(Restore("", "/d", /*overwrite=*/true)), Code::kInvalidArgument);
  EXPECT_EQ(CodeOf(Restore("/one", "/d/t/", /*overwrite=*/true)), Code::kIsDirectory);
  ExpectFile(kSize, "/d/t/a");
}

TEST_F(SnapshotRestore, TheWriterOfTheOriginalGoesOn) {
  Create({}, "/d/log");
  WriteAndFlush(0, kSize);
  Take();
  ASSERT_TRUE(Restore("/log", "/copy"));
  EXPECT_NE(Chunk(0, "/copy").chunk(), Chunk(0, "/d/log").chunk());
  WriteAndFlush(kSize, 100);
  ASSERT_TRUE(Close());
  ExpectFile(kSize + 100, "/d/log");
  ExpectFile(kSize, "/copy");
}

TEST_F(SnapshotRestore, ASparseFileOfManyChunksTakesSeveralRequests) {
  constexpr uint64_t kChunks = proto::RestoreEntryResponse::CHUNKS_PER_REQUEST + 3;
  const auto writer =
      Do(fs_->OpenForWrite("/d/big", {.create = true, .made = {.replication = 1, .chunk_size = 1 << 20}})).value();
  for (uint64_t i = 0; i < kChunks; ++i) ASSERT_TRUE(Do(writer->WriteAt(i << 21, Buffer::Copy("x"))));
  const proto::FileStatus original = Do(writer->Close()).value();
  Take();
  ASSERT_TRUE(Restore("/big", "/d/t/big"));
  EXPECT_EQ(StatusAt("/d/t/big").length(), original.length());
  EXPECT_EQ(StatusAt("/d/t/big").stored_bytes(), kChunks);
  EXPECT_EQ(StatusAt("/d/t/big").chunk_count(), original.chunk_count());
  EXPECT_EQ(Do(fs_->List("/d/t", "", 0)).value().entries_size(), 2);
}

TEST_F(SnapshotRestore, AUserGetsNoMoreThanACopyWouldGiveHer) {
  Put("/d/t/secret", kSize, 0600);
  ASSERT_TRUE(Do(fs_->SetMode("/d/t/a", 04755)));
  Take();
  FileSystem ann(me(), {.master = cluster_.master_endpoint(), .user = "ann", .group = "anns"});
  const auto done = Do(snapshots::Restore(&ann, "/d/.snapshot/s/t", "/d/hers", false)).value();
  EXPECT_EQ(done.failed, 1);
  EXPECT_EQ(done.reassigned, 2);
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/d/hers/secret"))), Code::kNotFound);
  EXPECT_EQ(StatusAt("/d/hers/a").owner(), "ann");
  EXPECT_EQ(StatusAt("/d/hers/a").mode(), 0755);
}

TEST_F(SnapshotRestore, ASnapshotProtectsWhateverTreeItIsMovedInto) {
  ASSERT_TRUE(Do(snapshots::Take(*fs_, "/d/t", "s")));
  ASSERT_TRUE(Do(fs_->Mkdir("/x/y", true, 0755)));
  ASSERT_TRUE(Do(fs_->Rename("/d", "/x/y/d", false)));
  EXPECT_EQ(CodeOf(Do(fs_->Remove("/x", true, true))), Code::kConflict);
  Reboot(master());
  EXPECT_EQ(CodeOf(Do(fs_->Remove("/x", true, true))), Code::kConflict);
  ASSERT_TRUE(Do(fs_->Rename("/x/y", "/z", false)));
  Delete("/x");
  EXPECT_EQ(CodeOf(Do(fs_->Remove("/z", true, true))), Code::kConflict);
  ASSERT_TRUE(Do(snapshots::Remove(*fs_, "/z/d/t", "s")));
  Delete("/z");
}

TEST_F(SnapshotRestore, EachOfMoreThanAThousandSnapshotsKeepsItsState) {
  constexpr int kSnapshots = 1100;
  for (int i = 1; i <= kSnapshots; ++i) {
    ASSERT_TRUE(Do(fs_->SetTime("/d/t/a", i)));
    ASSERT_TRUE(Do(snapshots::Take(*fs_, "/d", std::to_string(i))));
  }
  for (int i = 1; i <= kSnapshots; i += 100) ASSERT_TRUE(Do(snapshots::Remove(*fs_, "/d", std::to_string(i))));
  Reboot(master());
  Delete("/d/t");
  world_.RunFor(1min);
  const auto all = Do(snapshots::List(*fs_, "/")).value();
  EXPECT_EQ(all.snapshots_size(), kSnapshots - 11);
  for (const auto& one : all.snapshots()) ASSERT_EQ(StatusAt(one.content() + "/t/a").mtime_ns(), std::stoi(one.name()));
}

}  // namespace
}  // namespace picket::sim
