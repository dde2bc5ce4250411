// Operations on a directory with more names than one step may read. The world fails such a step (I462).
#include <fmt/format.h>

#include "common/base/inode_path.h"
#include "proto/fsck.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class LargeTree : public Scene {
 protected:
  static constexpr uint64_t kNames = 26'000;

  void Fill(const std::string& directory, uint64_t count) {
    ASSERT_TRUE(Do(fs_->Mkdir(directory, true, 0755)));
    std::vector<std::string> paths;
    paths.reserve(count);
    for (uint64_t i = 0; i < count; ++i) paths.push_back(fmt::format("{}/{}", directory, i));
    ASSERT_TRUE(Do(MakeAll(fs_.get(), std::move(paths))));
  }
  static Task<bool> MakeAll(FileSystem* fs, std::vector<std::string> paths) {
    bool all = true;
    co_await fs->MkdirMany(paths, false, 0755, [&all](size_t, const auto& made) { all = all && made; });
    co_return all;
  }
  Result<proto::QuotaResponse> Limit(const std::string& path, std::optional<uint64_t> names) {
    proto::QuotaRequest request;
    request.set_action(proto::QuotaRequest::SET);
    request.set_path(path);
    if (names) request.set_max_names(*names);
    request.set_clear_names(!names);
    return Do(fs_->Quota(request));
  }
  uint64_t NamesIn(const std::string& path) { return Do(fs_->ListQuotas(path)).value().quotas(0).names(); }
  Result<proto::SnapshotResponse> Snapshot(proto::SnapshotRequest::Action action, const std::string& path) {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path(path);
    request.set_name("s");
    return Do(fs_->Snapshot(request));
  }
};

TEST_F(LargeTree, IsCountedMovedAndDeletedInSteps) {
  Fill("/a/big", kNames);
  ASSERT_TRUE(Do(fs_->Mkdir("/b", false, 0755)) && Limit("/b", kNames + 1));
  EXPECT_EQ(Limit("/a", 2 * kNames).value().quotas(0).names(), kNames + 2);
  EXPECT_TRUE(Do(fs_->Summary("/a")));
  EXPECT_TRUE(Do(fs_->admin().FsckPage("/", "")));
  EXPECT_TRUE(Do(fs_->List("/a/big", "", UINT32_MAX)));
  EXPECT_EQ(CodeOf(Do(fs_->Rename("/a/big", "/b/big", {}))), Code::kQuotaExceeded);
  ASSERT_TRUE(Limit("/b", kNames + 2) && Do(fs_->Rename("/a/big", "/b/big", {})));
  EXPECT_EQ(NamesIn("/a"), 1U);
  EXPECT_EQ(NamesIn("/b"), kNames + 2);

  world_.RunFor(25min);  // its account goes
  const auto trashed = Do(fs_->Remove("/b/big", true, false));
  ASSERT_TRUE(trashed);
  master().Restart();
  world_.RunFor(2min);
  EXPECT_EQ(NamesIn("/b"), 1U);
  ASSERT_TRUE(Do(fs_->Rename(*trashed, "/a/big", {})));
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE, "/a"));
  ASSERT_TRUE(Do(fs_->Remove("/a/big", true, true)));
  world_.RunFor(1min);
  EXPECT_TRUE(Snapshot(proto::SnapshotRequest::DIFF, "/a"));
  EXPECT_EQ(NamesIn("/a"), kNames + 2);
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::REMOVE, "/a"));
  world_.RunFor(1min);
  EXPECT_EQ(NamesIn("/a"), 1U);
}

TEST_F(LargeTree, AnAccountStaysWhileAnOverwriteIsChargedToIt) {
  ASSERT_TRUE(Do(fs_->Mkdir("/a/d", true, 0755)) && Do(fs_->Mkdir("/b", false, 0755)));
  ASSERT_TRUE(Limit("/a", 10) && Limit("/a/d", std::nullopt));
  ClosedFile(10, 3, "/a/d/f");
  Create({.overwrite = true}, PathAt(Do(fs_->Stat("/a/d"))->inode(), "f"));  // which follows the rename
  world_.RunFor(25min);
  ASSERT_TRUE(Do(fs_->Rename("/a/d", "/b/d", {})));
  ASSERT_TRUE(Close());
  EXPECT_EQ(NamesIn("/a"), 1U);
}

}  // namespace
}  // namespace picket::sim
