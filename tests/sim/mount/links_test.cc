// The master's rules for links, special files and paths at an inode (I320 to I331), on a whole cluster.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>

#include <string>
#include <vector>

#include "common/base/inode_path.h"
#include "common/rpc/methods.h"
#include "proto/attachments.pb.h"
#include "proto/links.pb.h"
#include "proto/watch.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class ClusterLinks : public Scene {
 protected:
  static constexpr uint64_t kBytes = 100;

  ClusterLinks() {
    for (const char* path : {"/a", "/b"}) {
      EXPECT_TRUE(Do(fs_->Mkdir(path, false, 0777)));
      EXPECT_TRUE(Do(fs_->SetQuota(path, {}, {.max = 1'000'000'000})));
    }
    EXPECT_TRUE(Do(fs_->Mkdir("/a/d", false, 0755)));
    ClosedFile(kBytes, 3, "/a/d/first");
    EXPECT_TRUE(Link(*fs_, "/a/d/first", "/b/second"));
  }

  template <proto::Method method>
  Result<typename proto::Messages<method>::Response> Send(FileSystem& as, const std::string& text) {
    typename proto::Messages<method>::Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request));
    return Do(as.Change<typename proto::Messages<method>::Response>(method, request));
  }
  Result<proto::NewNameResponse> Link(FileSystem& as, const std::string& existing, const std::string& path) {
    return Send<proto::LINK>(as, fmt::format("existing: '{}' path: '{}'", existing, path));
  }
  FileSystem Mounted(CallContext call) {
    call.attachment = Send<proto::ATTACH>(*fs_, "").value().attachment();
    return fs_->As(std::move(call));
  }
  proto::FileStatus StatusAt(const std::string& path) { return Do(fs_->Stat(path)).value(); }
  uint64_t Charged(const std::string& path) {
    const proto::QuotaResponse listed = Do(fs_->ListQuotas(path)).value();
    return std::ranges::find(listed.quotas(), path, &proto::QuotaInfo::path)->bytes() / 3;
  }

  FileSystem bob_ = fs_->As({.user = "bob", .group = "guests"});
};

TEST_F(ClusterLinks, APathAtAnInodeRevealsAndOpensNothingAboveIt) {
  ASSERT_TRUE(Do(fs_->SetMode("/a", 0711)));
  const std::string directory = PathAt(StatusAt("/a/d").inode());
  EXPECT_TRUE(Do(bob_.Stat(directory)));
  EXPECT_THAT(Do(bob_.Stat(directory + "/missing")).error().message, testing::Not(testing::HasSubstr("/a/d")));
  EXPECT_EQ(CodeOf(Do(bob_.Summary(directory))), Code::kPermissionDenied);
  ASSERT_TRUE(Do(fs_->SetMode("/a", 0700)));
  EXPECT_EQ(CodeOf(Do(bob_.Stat(directory))), Code::kPermissionDenied);
  EXPECT_EQ(CodeOf(Do(bob_.List(directory, "", 0))), Code::kPermissionDenied);
}

TEST_F(ClusterLinks, EachNameIsListedAndReported) {
  EXPECT_EQ(Do(fs_->List("/b", "", 0)).value().entries(0).name(), "second");
  const std::string cursor = Do(fs_->Watch({.path = "/", .recursive = true})).value().cursor();
  const int64_t before = StatusAt("/b/second").ctime_ns();
  world_.RunFor(1s);
  ASSERT_TRUE(Do(fs_->SetMode("/b/second", 0600)));
  EXPECT_GT(StatusAt("/a/d/first").ctime_ns(), before);
  EXPECT_EQ(Do(fs_->Watch({.path = "/", .recursive = true, .cursor = cursor})).value().events_size(), 2);
}

TEST_F(ClusterLinks, QuotasChargeTheFirstName) {
  ASSERT_TRUE(Do(fs_->SetMode("/b/second", 0600)));
  EXPECT_EQ(std::pair(Charged("/a"), Charged("/b")), std::pair(kBytes, uint64_t{0}));
  ASSERT_TRUE(Do(fs_->Mkdir("/b/e", false, 0755)));
  ASSERT_TRUE(Do(fs_->Rename("/b/second", "/b/e/second", false)));
  ASSERT_TRUE(Do(fs_->Rename("/b/e", "/a/e", false)));
  EXPECT_EQ(std::pair(Charged("/a"), Charged("/b")), std::pair(kBytes, uint64_t{0}));
}

TEST_F(ClusterLinks, OnlyTheLastNameTakesTheFile) {
  ASSERT_TRUE(Do(fs_->Rename("/a/d/first", "/b/second", true)));
  EXPECT_EQ(StatusAt("/b/second").link_count(), 2U);
  ASSERT_TRUE(Do(fs_->WriteFile("/b/target", {}, {})));
  const auto joined = Do(fs_->Concat("/b/target", {"/b/second"}, {}));
  EXPECT_THAT(joined ? "" : joined.error().message, testing::HasSubstr("has other names"));
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(Link(*fs_, "/b/second", fmt::format("/a/d/{}", i)));
  EXPECT_EQ(Do(fs_->Remove("/a/d/0", false, /*skip_trash=*/false)).value(), "");
  ASSERT_TRUE(Do(fs_->Remove("/a/d", true, /*skip_trash=*/true)));
  world_.RunFor(1min);
  EXPECT_FALSE(StatusAt("/b/second").has_link_count());
  ExpectFile(kBytes, "/b/second");
}

TEST_F(ClusterLinks, ASnapshotOfTheSecondNameDoesNotChange) {
  ASSERT_TRUE(Send<proto::SNAPSHOT>(*fs_, "action: CREATE path: '/b' name: 's'"));
  ASSERT_TRUE(Do(fs_->Truncate("/a/d/first", 1, {})));
  ExpectFile(kBytes, "/b/.snapshot/s/second");
}

TEST_F(ClusterLinks, AFileHasAtMost1024Names) {
  for (int i = 2; i < 1024; ++i) ASSERT_TRUE(Link(*fs_, "/b/second", fmt::format("/b/{}", i)));
  EXPECT_EQ(CodeOf(Link(*fs_, "/b/second", "/b/more")), Code::kInvalidArgument);
}

TEST_F(ClusterLinks, OtherUsersGainNoRights) {
  EXPECT_EQ(CodeOf(Link(bob_, "/b/second", "/b/mine")), Code::kPermissionDenied);
  EXPECT_TRUE(Send<proto::MAKE_NODE>(bob_, "path: '/b/pipe' owner: 'bob' mode: 420 special { kind: FIFO }"));
  EXPECT_EQ(CodeOf(Do(bob_.Open("/b/pipe"))), Code::kUnsupported);
  EXPECT_EQ(CodeOf(Send<proto::MAKE_NODE>(bob_, "path: '/b/disk' owner: 'bob' special { kind: BLOCK_DEVICE }")),
            Code::kPermissionDenied);
  ASSERT_TRUE(Do(fs_->SetMode("/b/second", 04666)));
  FileSystem mounted = Mounted(bob_.call());
  EXPECT_EQ(CodeOf(Do(mounted.SetMode("/b/second", 0660))), Code::kPermissionDenied);
  EXPECT_TRUE(Do(mounted.SetMode("/b/second", 0666)));
}

TEST_F(ClusterLinks, AKeptFileBelongsToOneMount) {
  FileSystem keeper = Mounted(fs_->call());
  FileSystem other = Mounted(fs_->call());
  ClosedFile(kBytes, 3, "/f");
  const uint64_t kept = Send<proto::DELETE>(keeper, "path: '/f' keep: true").value().kept_inode();
  EXPECT_EQ(CodeOf(Do(other.Stat(PathAt(kept)))), Code::kNotFound);
  EXPECT_TRUE(Send<proto::RELEASE_KEPT>(other, fmt::format("inodes: {}", kept)));
  EXPECT_TRUE(Do(keeper.Stat(PathAt(kept))));
}

}  // namespace
}  // namespace picket::sim
