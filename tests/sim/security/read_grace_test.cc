// Readers of deleted and replaced files (I261).
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

class Grace : public SecureScene {
 protected:
  explicit Grace(size_t masters = 1) : SecureScene(proto::SecurityState::REQUIRED, masters) {}

  // Ann's new file `directory`/f.
  uint64_t FileIn(const std::string& directory, uint32_t directory_mode = 0755, uint32_t mode = 0644) {
    EXPECT_TRUE(Do(ann_, ann_.fs->Mkdir(directory, true, directory_mode)));
    return Put(ann_, directory + "/f", mode).inode();
  }
  void Remove(const std::string& path, bool skip_trash) {
    EXPECT_TRUE(Do(ann_, ann_.fs->Remove(path, true, skip_trash)));
  }
  // As a reader does that has neither a location nor a token.
  bool Reads(Client& as, uint64_t inode) {
    const auto file = GetByInode(as, inode);
    if (!file) return false;
    EXPECT_EQ(AskServer(as, proto::READ, ReadOf(file->chunks(0))).value().payload.buffer().view(), kContent);
    return true;
  }
  // One file for each way of losing its name.
  std::map<std::string, uint64_t> RemovedFiles(const std::string& top, uint32_t top_mode, uint32_t mode) {
    EXPECT_TRUE(Do(ann_, ann_.fs->Mkdir(top, false, top_mode)));
    std::map<std::string, uint64_t> files;
    for (const char* way : {"/renamed", "/overwritten", "/trashed", "/evicted", "/evicted_tree/d"}) {
      files[way] = FileIn(top + way, 0755, mode);
    }
    Put(ann_, top + "/new", 0644);
    EXPECT_TRUE(Do(ann_, ann_.fs->Rename(top + "/new", top + "/renamed/f", true)));
    EXPECT_TRUE(Do(ann_, ann_.fs->WriteFile(top + "/overwritten/f", Buffer::Copy("new"), {.overwrite = true})));
    EXPECT_TRUE(Do(admin_, admin_.fs->SetQuota(top + "/evicted_tree", {3}, {})));
    Remove(top + "/evicted_tree/d", false);
    Put(ann_, top + "/evicted_tree/f", 0644);
    Remove(top + "/trashed/f", false);
    Remove(top + "/trashed", false);
    EXPECT_TRUE(Do(admin_, admin_.fs->SetQuota(top + "/evicted", {2}, {})));
    Remove(top + "/evicted/f", false);
    Put(ann_, top + "/evicted/f", 0644);
    return files;
  }
};

class GraceInAGroup : public Grace {
 protected:
  GraceInAGroup() : Grace(3) {}
};

TEST_F(GraceInAGroup, ReadersGoOnUntilItEnds) {
  const auto files = RemovedFiles("/all/ann", 0755, 0644);
  for (const auto& [way, inode] : files) EXPECT_TRUE(Reads(bob_, inode)) << way;
  const proto::ChunkLocation chunk = GetByInode(bob_, files.at("/renamed")).value().chunks(0);
  world_.RunFor(1s);
  cluster_.master().Crash(Node::Death::kProcess);
  world_.RunFor(4min);
  for (const auto& [way, inode] : files) EXPECT_TRUE(Reads(bob_, inode)) << way;
  world_.RunFor(90s);
  for (const auto& [way, inode] : files) EXPECT_FALSE(Reads(bob_, inode)) << way;
  EXPECT_FALSE(AskServer(bob_, proto::READ, ReadOf(chunk))) << "the replica is gone";
}

TEST_F(Grace, IgnoresTheWallClock) {
  const uint64_t inode = FileIn("/all/d");
  cluster_.master().JumpWall(6h);
  ASSERT_TRUE(Do(ann_, ann_.fs->WriteFile("/all/d/f", Buffer(), {.overwrite = true})));
  cluster_.master().JumpWall(6h);
  world_.RunFor(30s);
  EXPECT_TRUE(GetByInode(ann_, inode));
  cluster_.master().JumpWall(-12h);
  world_.RunFor(7min);
  EXPECT_FALSE(GetByInode(ann_, inode));
}

TEST_F(Grace, NobodyGainsAccess) {
  for (const auto& files : {RemovedFiles("/all/hidden", 0700, 0644), RemovedFiles("/all/private", 0755, 0622)}) {
    ASSERT_TRUE(Do(ann_, ann_.fs->SetMode("/all/hidden", 0755)));
    world_.RunFor(1s);
    for (const auto& [way, inode] : files) {
      EXPECT_FALSE(Reads(bob_, inode)) << way;
      EXPECT_TRUE(Reads(ann_, inode)) << way;
    }
  }
}

TEST_F(Grace, AccessCanBeRevoked) {
  const auto files = RemovedFiles("/all/ann", 0755, 0644);
  ASSERT_TRUE(Do(ann_, ann_.fs->SetMode("/all/ann", 0700)));
  for (const auto& [way, inode] : files) EXPECT_FALSE(Reads(bob_, inode)) << way;
}

TEST_F(Grace, APermanentDeleteHasNone) {
  const std::vector<uint64_t> inodes = {FileIn("/all/file"), FileIn("/all/tree/d"), FileIn("/all/trashed")};
  Remove("/all/file/f", true);
  Remove("/all/tree", true);
  Remove("/all/trashed", false);
  Remove("/.Trash/ann", true);
  world_.RunFor(1s);
  for (const uint64_t inode : inodes) EXPECT_FALSE(Reads(ann_, inode));
}

TEST_F(Grace, TheSourceOfAConcatenationHasNone) {
  const uint64_t inode = FileIn("/all/d");
  const proto::FileStatus source = Do(ann_, ann_.fs->Stat("/all/d/f")).value();
  ASSERT_TRUE(Do(ann_, ann_.fs->WriteFile("/all/d/empty", Buffer(),
                                          {.replication = source.replication(), .chunk_size = source.chunk_size()})));
  ASSERT_EQ(Said(Do(ann_, ann_.fs->Concat("/all/d/empty", {"/all/d/f"}, {}))), "");
  EXPECT_EQ(CodeOf(GetByInode(ann_, inode)), CodeName(Code::kNotFound));
}

TEST_F(Grace, AFullClusterEndsIt) {
  const uint64_t inode = FileIn("/all/d");
  ASSERT_TRUE(Do(ann_, ann_.fs->WriteFile("/all/d/f", Buffer::Copy("new"), {.overwrite = true})));
  for (Node* node : cluster_.servers()) node->disk().faults.full = true;
  world_.RunFor(1min);
  EXPECT_TRUE(Reads(ann_, inode));
  EXPECT_FALSE(Do(ann_, ann_.fs->WriteFile("/all/new", Buffer::Copy("new"), {})));
  EXPECT_FALSE(Reads(ann_, inode));
}

}  // namespace
}  // namespace picket::sim
