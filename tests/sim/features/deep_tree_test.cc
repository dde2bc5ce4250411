// Many files at the bottom of a deep tree. Each path costs a row for each level, and the world fails a step that reads
// too many (I462).
#include <fmt/format.h>

#include "client/core/links.h"
#include "common/base/inode_path.h"
#include "master/metadata/namespace/path.h"
#include "proto/watch.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class DeepTree : public Scene {
 protected:
  static constexpr size_t kLevels = 400;
  static constexpr size_t kFiles = 120;

  DeepTree() : Scene(4) {
    world_.RunFor(1min);
    world_.mutable_config().shuffle = false;  // concurrent files form batches
    EXPECT_TRUE(Do(fs_->Mkdir(bottom_, false, 0755)));
    proto::QuotaRequest limit;
    limit.set_action(proto::QuotaRequest::SET);
    limit.set_path(bottom_);
    limit.set_max_names(1'000'000);
    EXPECT_TRUE(Do(fs_->Quota(limit)));
    for (size_t i = 1; i < kLevels; ++i) bottom_ += "/d";
    EXPECT_TRUE(Do(fs_->Mkdir(bottom_, true, 0755)));
  }

  std::string NameOf(size_t file) const { return fmt::format("{}/{}", bottom_, file); }
  uint64_t ChargedNames() { return Do(fs_->ListQuotas("/top")).value().quotas(0).names(); }
  void WriteAll(size_t bytes) {
    std::vector<Task<Result<proto::FileStatus>>> writes;
    writes.reserve(kFiles);
    for (size_t i = 0; i < kFiles; ++i) writes.push_back(fs_->WriteFile(NameOf(i), PatternBuffer(1, 0, bytes), {}));
    for (size_t i = 0; const auto& written : Do(WhenAll(&me(), std::move(writes)))) {
      EXPECT_EQ(written.value().name(), std::to_string(i++));
    }
  }
  Result<proto::SnapshotResponse> Snapshot(proto::SnapshotRequest::Action action, const std::string& path = "/top") {
    proto::SnapshotRequest request;
    request.set_action(action);
    request.set_path(path);
    request.set_name("s");
    return Do(fs_->Snapshot(request));
  }
  std::unique_ptr<FileSystem> OrdinaryUser() {
    FileSystemOptions options;
    options.master = cluster_.master_endpoint();
    options.user = "ann";
    return std::make_unique<FileSystem>(me(), options);
  }
  // With a page for each file.
  uint64_t CheckedBytes(FileSystem* fs, const std::string& path) {
    proto::FsckRequest request;
    request.set_path(path);
    request.set_all_files(true);
    request.set_max_bytes(1);
    for (uint64_t bytes = 0;;) {
      const proto::FsckResponse page = Do(fs->admin().Fsck(request)).value();
      bytes += page.totals().bytes();
      if (page.cursor().empty()) return bytes;
      request.set_cursor(page.cursor());
    }
  }
  static std::string Chain(std::string top, size_t levels) {
    for (size_t i = 1; i < levels; ++i) top += "/d";
    return top;
  }
  static Task<uint64_t> SumLengths(FileSystem* fs, std::vector<std::string> paths) {
    uint64_t sum = 0;
    co_await fs->StatMany(paths, [&sum](size_t, const auto& status) { sum += status.value().length(); });
    co_return sum;
  }

  std::string bottom_ = "/top";
};

TEST_F(DeepTree, IsWrittenAndRepairedInSteps) {
  WriteAll(10);
  EXPECT_EQ(ChargedNames(), kLevels + kFiles);
  const size_t lost = Holder(NameOf(0));
  Away(lost, 1h);
  world_.RunFor(5min);
  for (size_t file = 0; file < kFiles; ++file) {
    const proto::ChunkLocation chunk = Chunk(0, NameOf(file));
    for (size_t i = 0; i < 4; ++i) EXPECT_TRUE(i == lost || Counted(chunk, i)) << file;
  }
}

TEST_F(DeepTree, AConcatFollowsTheCommonPathOnce) {
  WriteAll(0);
  ASSERT_TRUE(Do(fs_->WriteFile("/top/1", PatternBuffer(1, 0, 10), {})));
  EXPECT_EQ(CodeOf(Do(fs_->Concat(NameOf(0), {NameOf(1), NameOf(kFiles)}, {}))), Code::kNotFound);
  EXPECT_EQ(CodeOf(Do(fs_->Concat(NameOf(0), {bottom_ + "x/1"}, {}))), Code::kNotFound);
  std::vector<std::string> sources;
  for (size_t i = 1; i < kFiles; ++i) sources.push_back(NameOf(i));
  sources.emplace_back("/top/1");
  ASSERT_TRUE(Do(fs_->Concat(NameOf(0), sources, {})));
  ExpectFile(10, NameOf(0));
  EXPECT_EQ(ChargedNames(), kLevels + 1);
}

TEST_F(DeepTree, AConcatFromManyDirectoriesBesideASnapshotDoesSoToo) {
  std::vector<std::string> sources;
  for (size_t i = 0; i < kFiles; ++i) {
    ASSERT_TRUE(Do(fs_->Mkdir(NameOf(i), false, 0755)));
    ASSERT_TRUE(Do(fs_->WriteFile(sources.emplace_back(NameOf(i) + "/f"), PatternBuffer(1, 0, 0), {})));
  }
  ASSERT_TRUE(Do(fs_->WriteFile("/top/all", PatternBuffer(1, 0, 0), {})));
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE, "/top/all"));
  ASSERT_TRUE(Do(fs_->Concat("/top/all", sources, {})));
  EXPECT_EQ(ChargedNames(), kLevels + kFiles + 1);
}

TEST_F(DeepTree, AConcatOfFilesInASnapshotDoesSoToo) {
  std::vector<std::string> sources;
  for (size_t i = 0; i < kFiles; ++i) {
    // Each forks from the common path at another level.
    sources.push_back(Chain("/top", kLevels - kFiles + i) + "/f");
    ASSERT_TRUE(Do(fs_->WriteFile(sources.back(), Buffer(), {})));
  }
  std::swap(sources.front(), sources.back());
  ASSERT_TRUE(Do(fs_->WriteFile("/top/all", Buffer(), {})));
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
  ASSERT_TRUE(Do(fs_->Concat("/top/all", sources, {})));
  EXPECT_EQ(ChargedNames(), kLevels + kFiles + 1);
  EXPECT_FALSE(Do(fs_->Stat(sources[5])));
  EXPECT_TRUE(Do(fs_->Stat(sources[5].replace(0, 4, "/top/.snapshot/s"))));
}

TEST_F(DeepTree, AConcatThroughTooManyDirectoriesIsRefused) {
  ASSERT_TRUE(Do(fs_->WriteFile("/all", Buffer(), {})));
  std::vector<std::string> sources(999);
  for (size_t i = 0; i < sources.size(); ++i) sources[i] = Chain(NameOf(i), 16) + "/f";
  static_assert(kLevels + size_t{999} * 16 == 16'384);
  EXPECT_EQ(CodeOf(Do(fs_->Concat("/all", sources, {}))), Code::kNotFound);
  sources.emplace_back("/one-more/f");
  const Error refusal = Do(fs_->Concat("/all", sources, {})).error();
  ASSERT_EQ(refusal.code, Code::kInvalidArgument);
  EXPECT_TRUE(refusal.message.contains("more than 16384 directories") && refusal.next_step.contains("fewer sources"));
  sources.assign(1000, PathAt(Do(fs_->Stat(bottom_)).value().inode(), "f"));
  EXPECT_EQ(CodeOf(Do(fs_->Concat("/all", sources, {}))), Code::kInvalidArgument);
}

TEST_F(DeepTree, AFileWithNamesInManyDeepTreesIsChangedAndExamined) {
  constexpr size_t kNames = 30;
  const uint64_t inode = Do(fs_->WriteFile("/f", PatternBuffer(1, 0, 10), {})).value().inode();
  std::vector<std::string> names;
  for (size_t i = 0; i < kNames; ++i) {
    const std::string directory = Chain(fmt::format("/links/{}", i), 500);
    ASSERT_TRUE(Do(fs_->Mkdir(directory, true, 0755)));
    ASSERT_TRUE(Do(links::Link(fs_.get(), "/f", names.emplace_back(directory + "/f"), false)));
  }
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
  world_.AllowRowsPerStep(13'000);
  EXPECT_EQ(Do(SumLengths(fs_.get(), names)), 10 * kNames);
  ASSERT_TRUE(Do(fs_->SetMode(PathAt(inode), 0640)));
  ASSERT_TRUE(Do(fs_->Rename("/links", "/moved", {})));
  const std::string cursor = Do(fs_->Watch({.path = "/moved"})).value().cursor();
  ASSERT_TRUE(Do(fs_->SetMode("/f", 0600)));
  const auto seen = Do(fs_->Watch({.path = "/moved", .recursive = true, .cursor = cursor})).value();
  ASSERT_EQ(seen.events().size(), static_cast<int>(kNames));
  for (size_t i = 0; const auto& event : seen.events()) EXPECT_EQ(event.path(), names[i++].replace(0, 6, "/moved"));
  world_.AllowRowsPerStep(25'000);
}

// A file whose names pass more directories than a step may read.
class DeepLinks : public DeepTree {
 protected:
  static constexpr size_t kNames = 50;

  DeepLinks() {
    EXPECT_TRUE(Do(fs_->Mkdir(DirectoryOf(0), true, 0755)));
    inode_ = Do(fs_->WriteFile(first_, PatternBuffer(1, 0, 10), {})).value().inode();
    for (size_t i = 1; i < kNames; ++i) {
      EXPECT_TRUE(Do(fs_->Mkdir(DirectoryOf(i), true, 0755)));
      EXPECT_TRUE(Do(links::Link(fs_.get(), first_, DirectoryOf(i) + "/f", false)));
    }
  }
  static std::string DirectoryOf(size_t name) { return Chain(fmt::format("/links/{}", name), 510); }
  void LetPathsExpire() {
    world_.RunFor(2min);
    EXPECT_TRUE(Do(fs_->SetMode("/top", 0755)));
  }

  const std::string first_ = DirectoryOf(0) + "/f";
  uint64_t inode_ = 0;
};

TEST_F(DeepLinks, IsRecoveredAndUnlinkedUnderASnapshot) {
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE, "/links/7"));
  Append({}, first_);
  WriteAndFlush(10, 10);
  LetPathsExpire();
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
  Recover(first_);
  ExpectFile(20, first_);
  ASSERT_TRUE(Do(fs_->Remove(first_, false, true)));
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::REMOVE));
  world_.RunFor(1min);
  ExpectFile(10, DirectoryOf(7).replace(0, 8, "/links/7/.snapshot/s") + "/f");
}

TEST_F(DeepLinks, IsPurgedUnderASnapshot) {
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
  ASSERT_TRUE(Do(fs_->Remove(DirectoryOf(3), true, true)));
  world_.RunFor(1min);
  EXPECT_EQ(Do(fs_->Stat(first_)).value().link_count(), kNames - 1);
}

TEST_F(DeepLinks, IsGuardedAndFoundByItsOnlyOpenName) {
  for (size_t i = 0; i + 1 < kNames; ++i) ASSERT_TRUE(Do(fs_->SetMode(DirectoryOf(i), 0700)));
  const auto ann = OrdinaryUser();
  EXPECT_TRUE(Do(ann->Stat(PathAt(inode_))));
  ASSERT_TRUE(Do(fs_->SetMode(DirectoryOf(kNames - 1), 0700)));
  EXPECT_EQ(CodeOf(Do(ann->Stat(PathAt(inode_)))), Code::kPermissionDenied);

  ASSERT_TRUE(Do(fs_->WriteFile("/lock", Buffer(), {})));
  proto::GuardRequest guard;
  guard.set_action(proto::GuardRequest::SET);
  guard.set_path("/links");
  guard.set_lock("/lock");
  ASSERT_TRUE(Do(fs_->SetMode(first_, 0600)));
  ASSERT_TRUE(Do(fs_->Rename("/links/49/d", "/outside", {})));
  EXPECT_FALSE(Do(fs_->Guard(guard)));
  ASSERT_TRUE(Do(fs_->Rename("/outside", "/links/49/d", {})));
  LetPathsExpire();
  ASSERT_TRUE(Do(fs_->Guard(guard)));
  EXPECT_EQ(CodeOf(Do(fs_->SetMode(first_, 0644))), Code::kPermissionDenied);
}

TEST_F(DeepTree, ItsOpenFilesAreListedInSteps) {
  std::vector<std::unique_ptr<FileWriter>> writers;
  for (size_t i = 0; i < kFiles; ++i) {
    Create({}, NameOf(i));
    writers.push_back(std::move(writer_));
  }
  EXPECT_EQ(Do(fs_->ListLeases("/")).value().size(), kFiles);
}

TEST_F(DeepTree, AnOrdinaryUserChecksItsSnapshotInSteps) {
  WriteAll(10);
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
  ASSERT_TRUE(Do(fs_->Remove(bottom_, true, true)));
  world_.RunFor(10min);
  const auto ann = OrdinaryUser();
  std::vector<std::string> kept(kFiles);
  for (size_t i = 0; i < kFiles; ++i) kept[i] = NameOf(i).replace(0, 4, "/top/.snapshot/s");
  EXPECT_EQ(Do(SumLengths(ann.get(), kept)), 10 * kFiles);
  EXPECT_EQ(CheckedBytes(ann.get(), "/top"), 10 * kFiles);
}

TEST_F(DeepTree, IsCheckedAfterAMoveBeyondTheLimitOfPaths) {
  WriteAll(10);
  Create({}, NameOf(kFiles));
  std::string above = "/far";
  for (size_t depth = kLevels; depth < kMaxPathDepth; ++depth) above += "/d";
  ASSERT_TRUE(Do(fs_->Mkdir(above, true, 0755)));
  ASSERT_TRUE(Do(fs_->Rename("/top", above + "/top", {})));
  EXPECT_EQ(CheckedBytes(fs_.get(), "/far"), 10 * kFiles);
  EXPECT_EQ(Do(fs_->ListLeases("/far")).value().size(), 1U);
}

TEST_F(DeepTree, TheNamesOfAFileShareTheirWayUp) {
  ASSERT_TRUE(Do(fs_->WriteFile(NameOf(0), PatternBuffer(1, 0, 10), {})));
  for (size_t i = 1; i < kFiles; ++i) ASSERT_TRUE(Do(links::Link(fs_.get(), NameOf(0), NameOf(i), false)));
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
  ASSERT_TRUE(Do(fs_->Rename("/top/d", "/moved", {})));
  world_.RunFor(1min);
  EXPECT_EQ(ChargedNames(), kLevels + 1);
}

TEST_F(DeepTree, LeavesASnapshotInSteps) {
  WriteAll(10);
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::CREATE));
  ASSERT_TRUE(Do(fs_->Rename("/top/d", "/moved", {})));
  world_.RunFor(1min);
  EXPECT_EQ(ChargedNames(), kLevels + kFiles);
  ASSERT_TRUE(Do(fs_->Remove("/moved", true, true)));
  world_.RunFor(5min);
  ASSERT_TRUE(Snapshot(proto::SnapshotRequest::REMOVE));
  world_.RunFor(1min);
  EXPECT_EQ(ChargedNames(), 1U);
}

}  // namespace
}  // namespace picket::sim
