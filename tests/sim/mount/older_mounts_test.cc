// What the master does for the caches of mounts up to release 0.5.0 (I480, I611).
#include <fmt/format.h>

#include "common/base/inode_path.h"
#include "common/base/inode_watch.h"
#include "proto/watch.pb.h"
#include "tests/sim/mount/mount_scene.h"

namespace picket::sim {
namespace {

class OlderMounts : public MountScene {
 protected:
  OlderMounts() { EXPECT_TRUE(Do(fs_->Mkdir("/m/a", false, 0777)) && Do(fs_->Mkdir("/m/a/b", false, 0777))); }

  // The inodes that have changed since the last call.
  Result<std::set<uint64_t>> Poll() {
    const auto changes = Do(fs_->Watch({.path = std::string(kEveryInode), .cursor = cursor_}));
    if (!changes) return Fail(changes.error());
    cursor_ = changes->cursor();
    std::set<uint64_t> inodes;
    for (const proto::WatchEvent& event : changes->events()) inodes.insert(event.inode());
    return inodes;
  }
  uint64_t InodeOf(const std::string& path) { return Do(fs_->Stat(path)).value().inode(); }

  std::string cursor_;
};

TEST_F(OlderMounts, TheWatchOfAllInodesNamesEachChangeOrFails) {
  ASSERT_TRUE(Poll());
  ASSERT_TRUE(Do(fs_->WriteFile("/m/a/f", Buffer::Copy("x"), {})));
  EXPECT_EQ(Poll().value(), std::set({InodeOf("/m/a"), InodeOf("/m/a/f")}));
  ASSERT_TRUE(Do(fs_->SetMode("/m/a", 0755)));
  EXPECT_EQ(Poll().value(), std::set({uint64_t{0}, InodeOf("/m/a")}));
  for (int i = 0; i < 2100; ++i) ASSERT_TRUE(Do(fs_->Mkdir(fmt::format("/{}", i), false, 0755)));
  EXPECT_EQ(Outcome(Poll()), "COMPACTED");
}

TEST_F(OlderMounts, ARouteMustStillLeadItsCallerToTheSameInode) {
  proto::StatRequest request;
  request.set_path("/m");
  request.mutable_route()->set_path(PathAt(InodeOf("/m"), "a/b"));
  request.mutable_route()->set_inode(InodeOf("/m/a/b"));
  FileSystem eve = fs_->As({.user = "eve", .group = "eve"});
  const auto ask = [&](FileSystem& fs) { return Outcome(Do(fs.Ask<proto::StatResponse>(proto::STAT, request))); };
  EXPECT_EQ(ask(eve), "ok");
  ASSERT_TRUE(Do(fs_->SetMode("/m/a", 0700)));
  EXPECT_EQ(ask(eve) + " " + ask(*fs_), "CONFLICT ok");
  ASSERT_TRUE(Do(fs_->Rename("/m/a/b", "/m/a/old", false)) && Do(fs_->Mkdir("/m/a/b", false, 0777)));
  EXPECT_EQ(ask(*fs_), "CONFLICT");
}

}  // namespace
}  // namespace picket::sim
