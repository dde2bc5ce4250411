// Diffs of snapshots (I257), their names and their listings.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <array>

#include "client/core/snapshot_calls.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class SnapshotDiff : public Scene {
 protected:
  void Make(std::initializer_list<const char*> directories) {
    for (const char* path : directories) ASSERT_TRUE(Do(fs_->Mkdir(path, true, 0755)));
  }
  void Move(const std::string& from, const std::string& to) { ASSERT_TRUE(Do(fs_->Rename(from, to, false))); }
  void Take(const std::string& path, const std::string& name) { ASSERT_TRUE(Do(snapshots::Take(*fs_, path, name))); }
  // Also checks that pages of any size give the same.
  std::string Diff(const std::string& path, const std::string& from, const std::string& to) {
    std::array<std::string, 2> texts;
    for (const uint32_t limit : {0, 1}) {
      proto::SnapshotRequest request;
      request.set_action(proto::SnapshotRequest::DIFF);
      request.set_path(path);
      request.set_name(from);
      request.set_to(to);
      request.set_limit(limit);
      do {
        const auto page = Do(fs_->Snapshot(request));
        if (!page) return page.error().ToString();
        for (const auto& change : page->changes()) {
          texts[limit] += fmt::format("{}{}{}{} ", "M+-R"[change.kind()], change.path(),
                                      change.target().empty() ? "" : ">", change.target());
        }
        request.set_cursor(page->cursor());
      } while (!request.cursor().empty() && texts[limit].size() < 1000);
    }
    EXPECT_EQ(texts[0], texts[1]);
    return texts[0];
  }
};

TEST_F(SnapshotDiff, FollowsRenamesAsHdfsDoes) {
  Make({"/d/a/x", "/d/gone/saved", "/d/out", "/d/same/y", "/in"});
  ClosedFile(100, 3, "/d/a/f");
  ClosedFile(100, 3, "/d/a/g");
  Take("/d", "s");
  EXPECT_EQ(Diff("/d", "s", ""), "");
  Make({"/d/new", "/d/a/x/z"});
  ASSERT_TRUE(Do(fs_->Truncate("/d/a/f", 50, {})));
  Move("/d/a/g", "/d/g");
  Move("/d/a", "/d/new/b");
  Move("/d/gone/saved", "/d/saved");
  Move("/d/out", "/out");
  Move("/in", "/d/out");
  ASSERT_TRUE(Do(fs_->Remove("/d/gone", true, false)));
  const std::string changes = "M Ra>new/b Ma/f Ma Ra/g>g Ma/x +a/x/z -gone +new +out -out +saved ";
  EXPECT_EQ(Diff("/d", "s", ""), changes);
  Take("/d", "t");
  Move("/out", "/d/same/back");
  EXPECT_EQ(Diff("/d", "s", "t"), changes);
  EXPECT_EQ(Diff("/d", "t", "s"), "M Rnew/b>a Ma/f Ma Rg>a/g Ma/x -a/x/z +gone -new -out +out -saved ");
  EXPECT_EQ(Diff("/d/same", "s", ""), "M +back ");
  EXPECT_EQ(CodeOf(Do(snapshots::Diff(*fs_, "/d", "s", "t", "1:2:/-a"))), Code::kConflict);
}

TEST_F(SnapshotDiff, ShowsOpenFilesAndLeavesOutTheTrash) {
  Make({"/d"});
  OpenFile(100);
  Take("/", "s");
  ASSERT_TRUE(Do(fs_->Remove("/d", true, false)));
  EXPECT_EQ(Diff("/", "s", ""), "M -d ");
  WriteAndFlush(100, 1);
  EXPECT_EQ(Diff("/", "s", ""), "M -d Mf ");
  EXPECT_EQ(Diff("/f", "s", ""), "M ");
}

TEST_F(SnapshotDiff, NamesNothingInADirectoryThatTheCallerMayNotList) {
  CallContext call;
  call.user = "bob";
  FileSystem bob = fs_->As(call);
  Make({"/d/a"});
  Take("/d", "s");
  ASSERT_TRUE(Do(fs_->Mkdir("/d/private", false, 0700)));
  Take("/d", "t");
  Move("/d/a", "/d/private/secret");
  EXPECT_EQ(CodeOf(Do(snapshots::Diff(bob, "/d", "s", "t", ""))), Code::kOk);
  EXPECT_EQ(CodeOf(Do(snapshots::Diff(bob, "/d", "s", "", ""))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(snapshots::Diff(bob, "/d/private", "t", "", ""))), Code::kPermissionDenied);
}

TEST_F(SnapshotDiff, ARefusalNamesTheOutermostDirectory) {
  FileSystem bob = fs_->As({"bob", "", {}});
  Make({"/d/a"});
  Take("/d", "s");
  for (const char* path : {"/d/private", "/d/private/secret"}) ASSERT_TRUE(Do(fs_->Mkdir(path, false, 0700)));
  Move("/d/a", "/d/private/secret/a");
  const auto refused = Do(snapshots::Diff(bob, "/d", "s", "", ""));
  ASSERT_EQ(CodeOf(refused), Code::kPermissionDenied);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("'/d/private'"));
}

TEST_F(SnapshotDiff, ARefusalDoesNotShowWhereAnEntryOfASnapshotIsNow) {
  FileSystem bob = fs_->As({"bob", "", {}});
  Make({"/d"});
  for (const char* path : {"/d/a", "/private"}) ASSERT_TRUE(Do(fs_->Mkdir(path, false, 0700)));
  Take("/d", "s");
  Make({"/d/a/new"});
  Take("/d", "t");
  Move("/d/a", "/private/secret");
  const auto diff = Do(snapshots::Diff(bob, "/d", "s", "t", ""));
  ASSERT_EQ(CodeOf(diff), Code::kPermissionDenied);
  EXPECT_THAT(diff.error().message, testing::Not(testing::HasSubstr("secret")));
  const auto status = Do(bob.Stat("/d/.snapshot/t/a/new"));
  ASSERT_EQ(CodeOf(status), Code::kPermissionDenied);
  EXPECT_THAT(status.error().message, testing::HasSubstr("'/d/.snapshot/t/a'"));
}

TEST_F(SnapshotDiff, NamesAndMarksSurviveARestart) {
  Make({"/d", "/marked", "/plain"});
  Take("/d", "s");
  ASSERT_TRUE(Do(snapshots::Rename(*fs_, "/d", "s", "t")));
  ASSERT_TRUE(Do(snapshots::Mark(*fs_, "/marked", true)));
  Reboot(master(), Node::Death::kPower);
  EXPECT_TRUE(Do(fs_->Stat("/d/.snapshot/t")));
  EXPECT_FALSE(Do(fs_->Stat("/d/.snapshot/s")));
  EXPECT_TRUE(Do(fs_->Stat("/marked"))->snapshottable());
  EXPECT_EQ(Do(snapshots::ListDirectories(*fs_))->directories_size(), 2);
}

}  // namespace
}  // namespace picket::sim
