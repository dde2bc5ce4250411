// Restores under quotas (I1040, I1041).
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/core/links.h"
#include "client/core/snapshot_calls.h"
#include "client/core/snapshot_restore.h"
#include "common/base/rng.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;
using testing::Not;
using Amount = std::pair<uint64_t, uint64_t>;  // names and bytes

// /d/t has three files, which fill the quota of /d exactly.
class RestoredQuota : public FenceScene {
 protected:
  static constexpr size_t kSize = 5000;
  static constexpr Amount kFull{5, 9 * kSize};

  RestoredQuota() : FenceScene(3, 11, EagerSweeps()) {
    world_.RunFor(1min);
    for (const char* name : {"a", "b", "c"}) EXPECT_TRUE(Put(std::string("/d/t/") + name));
    Limit("/d", kFull);
    Take("s");
  }

  Status Put(const std::string& path, size_t size = kSize) {
    const auto put = Do(fs_->WriteFile(path, PatternBuffer(1, 0, size), {.overwrite = true, .parents = true}));
    return put ? Status() : Fail(put.error());
  }
  void Limit(const std::string& path, Amount max) { ASSERT_TRUE(Do(fs_->SetQuota(path, {max.first}, {max.second}))); }
  void Take(const std::string& name) { ASSERT_TRUE(Do(snapshots::Take(*fs_, "/d", name))); }
  void Drop(const std::string& name) { ASSERT_TRUE(Do(snapshots::Remove(*fs_, "/d", name))); }
  std::string Delete(const std::string& path, bool skip_trash = true) {
    return Do(fs_->Remove(path, true, skip_trash)).value();
  }
  void Move(const std::string& from, const std::string& to) { ASSERT_TRUE(Do(fs_->Rename(from, to, false))); }
  Result<snapshots::RestoreSummary> Restore(const std::string& from, const std::string& to, bool overwrite = false) {
    return Do(snapshots::Restore(&*fs_, "/d/.snapshot/" + from, to, overwrite));
  }
  void Undelete() {
    Delete("/d/t");
    ASSERT_EQ(Restore("s/t", "/d/t").value().restored, 4);
  }
  Amount Usage(const std::string& path = "/d") {
    world_.RunFor(10s);
    const auto listed = Do(fs_->ListQuotas(path)).value();
    const auto quota = std::ranges::find(listed.quotas(), path, &proto::QuotaInfo::path);
    return {quota->names(), quota->bytes()};
  }
  bool Exists(const std::string& path) { return Do(fs_->Stat(path)).has_value(); }
  uint64_t Revision(const std::string& path) { return Do(fs_->Stat(path)).value().mod_revision(); }
  int Trashed() {
    world_.RunFor(2min);
    const std::string trash = "/.Trash/" + Do(fs_->List("/.Trash", "", 0)).value().entries(0).name();
    return Do(fs_->List(trash, "", 0)).value().entries_size();
  }
};

TEST_F(RestoredQuota, WhatDidFitComesBackAgainAndAgain) {
  Undelete();
  EXPECT_EQ(Usage(), kFull);
  Take("later");
  Delete("/d/t", /*skip_trash=*/false);
  ASSERT_TRUE(Restore("later/t", "/d/t"));
  EXPECT_EQ(Usage(), kFull);
  Reboot(master());
  EXPECT_EQ(Usage(), kFull);
  Undelete();
  Drop("s");
  EXPECT_EQ(Usage(), kFull);
  Drop("later");
  EXPECT_EQ(Usage(), kFull);
  ExpectFile(kSize, "/d/t/c");
  Delete("/d/t");
  EXPECT_EQ(Usage(), Amount(1, 0));
}

TEST_F(RestoredQuota, ARestoredFileFreesNothingWhileTheSnapshotShowsItsData) {
  Undelete();
  Limit("/d", {100, kFull.second + 100});
  EXPECT_EQ(CodeOf(Put("/d/t/a")), Code::kQuotaExceeded);
  EXPECT_EQ(CodeOf(Do(fs_->Truncate("/d/t/a", kSize / 2, {}))), Code::kQuotaExceeded);
  EXPECT_EQ(Usage(), kFull);
  Drop("s");
  EXPECT_TRUE(Put("/d/t/a"));
}

TEST_F(RestoredQuota, ARestoredTreeLeavesAndReturns) {
  Undelete();
  Move(Delete("/d/t", /*skip_trash=*/false), "/d/t");
  EXPECT_EQ(Usage(), kFull);
  Move("/d/t", "/outside");
  EXPECT_EQ(Usage(), kFull);
  ASSERT_TRUE(Restore("s/t", "/d/t"));
  EXPECT_EQ(CodeOf(Do(fs_->Rename("/outside", "/d/second", false))), Code::kQuotaExceeded);
}

TEST_F(RestoredQuota, TheOriginalNeedsRoomBesideItsCopy) {
  const std::string trashed = Delete("/d/t", /*skip_trash=*/false);
  ASSERT_TRUE(Restore("s/t", "/d/t"));
  EXPECT_EQ(CodeOf(Do(fs_->Rename(trashed, "/d/original", false))), Code::kQuotaExceeded);
}

TEST_F(RestoredQuota, ARollbackUndoesRenamesInAFullQuota) {
  Limit("/d", {kFull.first + 1, kFull.second});
  ASSERT_TRUE(Do(fs_->Mkdir("/d/z", false, 0755)));
  ASSERT_TRUE(Do(links::Link(&*fs_, "/d/t/c", "/d/z/link", false)));
  Take("two");
  Move("/d/t/a", "/d/z/a");
  Move("/d/t/b", "/d/t/a");
  ASSERT_TRUE(Do(fs_->SetMode("/d/t/c", 0600)));
  const auto done = Restore("two", "/d", /*overwrite=*/true);
  ASSERT_TRUE(done) << done.error().ToString();
  EXPECT_EQ(done->failed, 0);
  for (const char* path : {"/d/t/a", "/d/t/b", "/d/t/c", "/d/z/link"}) ExpectFile(kSize, path);
  EXPECT_EQ(Usage(), Amount(kFull.first + 1, kFull.second));
}

TEST_F(RestoredQuota, ARepeatedRollbackKeepsWhatItHasTrashed) {
  Undelete();
  Limit("/d", {kFull.first + 1, kFull.second + 30});
  ASSERT_TRUE(Put("/d/only-copy", 10));
  EXPECT_EQ(Restore("s", "/d", /*overwrite=*/true).value().trashed, 1);
  EXPECT_EQ(Restore("s", "/d", /*overwrite=*/true).value().restored, 0);
  ASSERT_TRUE(Do(fs_->SetMode("/d/t/a", 0600)));
  EXPECT_EQ(Restore("s", "/d", /*overwrite=*/true).value().restored, 1);
  EXPECT_EQ(Trashed(), 2);
}

TEST_F(RestoredQuota, ARestoreThatCannotFitChangesNothing) {
  Limit("/d", {100, kFull.second + (7 * kSize)});
  const uint64_t before = Revision("/d");
  const auto refused = Restore("s/t", "/d/beside");
  ASSERT_EQ(CodeOf(refused), Code::kQuotaExceeded);
  EXPECT_THAT(refused.error().message, HasSubstr("nothing was changed"));
  EXPECT_THAT(refused.error().next_step, Not(HasSubstr("remove")));
  EXPECT_EQ(Revision("/d"), before);
  ASSERT_TRUE(Restore("s/t", "/outside"));
  Limit("/d", {100, 2 * kFull.second});
  ASSERT_TRUE(Restore("s/t", "/d/beside"));
  EXPECT_EQ(Usage(), Amount(9, 2 * kFull.second));
}

TEST_F(RestoredQuota, ARollbackThatAnotherSnapshotWouldStopChangesNothing) {
  Limit("/d", {100, kFull.second});
  Delete("/d/t/a");
  ASSERT_TRUE(Do(fs_->Mkdir("/d/t/new", false, 0755)));
  ASSERT_TRUE(Do(snapshots::Take(*fs_, "/d/t/new", "own")));
  EXPECT_EQ(CodeOf(Restore("s", "/d", /*overwrite=*/true)), Code::kConflict);
  EXPECT_FALSE(Exists("/d/t/a"));
  Move("/d/t/new", "/new");
  ASSERT_TRUE(Restore("s", "/d", /*overwrite=*/true));
  ExpectFile(kSize, "/d/t/a");
}

TEST_F(RestoredQuota, AFileOfManyRequestsComesBack) {
  constexpr uint64_t kChunks = proto::RestoreEntryResponse::CHUNKS_PER_REQUEST + 3;
  Limit("/d", {kFull.first + 1, UINT32_MAX});
  const auto writer =
      Do(fs_->OpenForWrite("/d/big", {.create = true, .made = {.replication = 1, .chunk_size = 1 << 20}})).value();
  for (uint64_t i = 0; i < kChunks; ++i) ASSERT_TRUE(Do(writer->WriteAt(i << 20, Buffer::Copy("x"))));
  ASSERT_TRUE(Do(writer->Close()));
  const Amount full = Usage();
  Limit("/d", full);
  Take("big");
  Delete("/d/big");
  ASSERT_TRUE(Restore("big/big", "/d/big"));
  EXPECT_EQ(Usage(), full);
  Reboot(master());
  EXPECT_EQ(Usage(), full);
}

// Compares the bytes with a count from listings, in which a chunk counts for each live file, or once.
class RandomRestores : public RestoredQuota, public testing::WithParamInterface<uint64_t> {
 protected:
  std::vector<std::string> Files(const std::string& top) {
    std::vector<std::string> files;
    for (std::vector<std::string> left{top}; !left.empty();) {
      const std::string directory = std::move(left.back());
      left.pop_back();
      for (const auto page = Do(fs_->List(directory, "", 0)).value_or(proto::ListResponse());
           const auto& entry : page.entries()) {
        (entry.type() == proto::DIRECTORY ? left : files).push_back(directory + "/" + entry.name());
      }
    }
    return files;
  }
  uint64_t CountedBytes(const std::string& below) {
    std::map<uint64_t, Amount> chunks;  // live files, and bytes
    const auto add = [&](const std::string& top, uint64_t live) {
      for (const std::string& file : Files(top)) {
        const proto::ChunkLocation chunk = Chunk(0, file);
        chunks[chunk.chunk()] = {chunks[chunk.chunk()].first + live, 3 * chunk.length()};
      }
    };
    add("/d" + below, 1);
    for (const std::string& name : taken_) add(fmt::format("/d/.snapshot/{}{}", name, below), 0);
    uint64_t bytes = 0;
    for (const auto& [id, use] : chunks) bytes += std::max<uint64_t>(use.first, 1) * use.second;
    return bytes;
  }
  std::string Any(const std::vector<std::string>& all) { return all.empty() ? "/none" : all[rng_.Below(all.size())]; }
  std::string AnyName() { return Any({"/d/t", "/d/q", "/d/q/sub", "/out"}) + Any({"/a", "/b", "/c"}); }
  std::string AnySnapshot() { return Any({taken_.begin(), taken_.end()}); }

  void Change() {
    const std::string name = AnyName();
    const std::string snapshot = Any({"s", "s1", "s2"});
    std::ignore = Do(fs_->Mkdir(name.substr(0, name.rfind('/')), true, 0755));
    switch (rng_.Below(10)) {
      case 0:
        std::ignore = Put(name, 100 + rng_.Below(kSize));
        break;
      case 1:
        std::ignore = Do(fs_->Remove(rng_.Chance(0.8) ? name : "/d/t", true, rng_.Chance(0.5)));
        break;
      case 2:
        std::ignore = Do(fs_->Rename(Any(Files(Any({"/d", "/out", "/.Trash"}))), name, false));
        break;
      case 3:
        std::ignore = Do(fs_->Rename(Any({"/d/t", "/d/q/sub", "/out"}), Any({"/d/t", "/d/q/sub", "/out"}), false));
        break;
      case 4:
        taken_.insert(snapshot).second ? Take(snapshot) : (taken_.erase(snapshot), Drop(snapshot));
        break;
      case 5:
        if (const auto file = Do(fs_->Stat(name))) std::ignore = Do(fs_->Truncate(name, (file->length() + 1) / 2, {}));
        break;
      case 6:
        std::ignore = Restore(AnySnapshot() + "/t", "/d/t", /*overwrite=*/true);
        break;
      default:
        std::ignore = Do(snapshots::Restore(&*fs_, Any(Files("/d/.snapshot/" + AnySnapshot())), name, true));
    }
  }

  Rng rng_{GetParam()};
  std::set<std::string> taken_{"s"};
};

TEST_P(RandomRestores, EachChunkCountsForEachLiveFileOrOnce) {
  Limit("/d", {UINT32_MAX, UINT32_MAX});
  ASSERT_TRUE(Do(fs_->Mkdir("/d/q", false, 0755)));
  Limit("/d/q", {UINT32_MAX, UINT32_MAX});
  for (int step = 0; step < 120; ++step) {
    Change();
    if (rng_.Chance(0.02)) Reboot(master());
    if (step % 4 != 3) continue;
    const Amount usage = Usage();
    ASSERT_EQ(usage.second, CountedBytes("")) << step;
    ASSERT_EQ(Usage("/d/q").second, CountedBytes("/q")) << step;
    if (step % 40 != 39) continue;
    Reboot(master());
    ASSERT_EQ(Usage(), usage) << step;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomRestores, testing::Range<uint64_t>(1, 5));

}  // namespace
}  // namespace picket::sim
