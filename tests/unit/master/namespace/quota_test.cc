// Quotas: limits, and a use that is right whatever happens. CheckMetadata counts it anew (metadata_check.h).
#include "master/metadata/namespace/quota/quotas.h"

#include "common/base/rng.h"
#include "master/metadata/namespace/quota/quota_limits.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_check.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class QuotaTest : public MetadataTest {
 protected:
  Result<proto::QuotaResponse> Limit(const std::string& path, std::optional<uint64_t> names,
                                     std::optional<uint64_t> bytes) {
    proto::QuotaRequest r;
    r.set_action(proto::QuotaRequest::SET);
    Identify(r.mutable_mutation());
    r.set_path(path);
    if (names) r.set_max_names(*names);
    if (bytes) r.set_max_bytes(*bytes);
    r.set_clear_names(!names);
    r.set_clear_bytes(!bytes);
    return Call<proto::QuotaResponse>(proto::QUOTA, r);
  }
  proto::QuotaInfo Use(const std::string& path) {
    proto::QuotaRequest r;
    r.set_path(path);
    auto listed = Call<proto::QuotaResponse>(proto::QUOTA, r);
    EXPECT_TRUE(listed) << listed.error().ToString();
    for (const auto& quota : listed->quotas()) {
      if (quota.path() == path) return quota;
    }
    ADD_FAILURE() << "no quota of " << path;
    return {};
  }
  // A closed file with that many bytes.
  void Write(const std::string& path, uint64_t bytes, bool overwrite = false) {
    auto created = Create(path, overwrite);
    ASSERT_TRUE(created) << created.error().ToString();
    AddChunk(InodeId(created->status().inode()), true, bytes);
    ASSERT_TRUE(Close(*created));
  }
  // Makes /big too large to be counted in one go, and returns its names.
  size_t MakeBig() {
    MetadataHalf& m = half();
    EXPECT_TRUE(Mkdir("/big"));
    Entry top = *m.names.Resolve(*Path::Parse("/big"));
    size_t made = 1;
    for (int d = 0; made <= 10 * Quotas::kCountedAtOnce; ++d) {
      Batch batch;
      Entry directory = m.names.NewInode(&batch, kDirectoryInode, {"ann", "staff", 0755});
      m.names.Link(&batch, top.id, "d" + std::to_string(d), &directory);
      ++made;
      for (int f = 0; f < 4'000; ++f, ++made) {
        Entry file = m.names.NewInode(&batch, kFileInode, {"ann", "staff", 0644});
        m.names.Link(&batch, directory.id, "f" + std::to_string(f), &file);
      }
      EXPECT_TRUE(*sim::RunTask(world, node, TestDuty::Of(m.store).Commit(std::move(batch))));
    }
    return made;
  }
  Code SetGoal(const std::string& path, uint32_t goal) {
    proto::SetAttributesRequest r;
    Identify(r.mutable_mutation());
    r.set_path(path);
    r.set_replication(goal);
    return CodeOf(Call<proto::SetAttributesResponse>(proto::SET_ATTRIBUTES, r));
  }
};

TEST_F(QuotaTest, NamesAreLimited) {
  EXPECT_TRUE(Mkdir("/q/d"));
  Put("/q/f");
  ASSERT_TRUE(Limit("/q", 4, std::nullopt));
  EXPECT_EQ(Use("/q").names(), 3u) << "itself included";
  Put("/q/g");
  const uint64_t revision = half().store.revision();
  auto refused = Create("/q/d/h");
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().ToString(),
            "QUOTA_EXCEEDED: the quota of '/q' does not allow it: 4 of 4 names are in use; delete files there, "
            "or have the quota raised: picket quota set /q");
  EXPECT_EQ(refused.error().detail, ErrorDetail::kNameQuota);
  EXPECT_EQ(CodeOf(Mkdir("/q/e")), Code::kQuotaExceeded);
  auto opened = OpenRequestFor("/q/h");
  opened.set_create(true);
  EXPECT_EQ(CodeOf(Open(opened)), Code::kQuotaExceeded);
  Put("/f");
  EXPECT_EQ(CodeOf(Rename("/f", "/q/h")), Code::kQuotaExceeded);
  EXPECT_EQ(half().names.inode_count(), 6u) << "nothing is left of what was refused";
  EXPECT_EQ(half().store.revision(), revision + 2) << "only /f was made and closed";
  EXPECT_TRUE(Rename("/q/g", "/q/d/g")) << "within it, nothing is gained";
  EXPECT_TRUE(Create("/q/f", true)) << "neither by an overwrite";
}

TEST_F(QuotaTest, BytesAreLimited) {
  EXPECT_TRUE(Mkdir("/q"));
  ASSERT_TRUE(Limit("/q", std::nullopt, 600));
  Write("/q/f", 100);
  EXPECT_EQ(Use("/q").bytes(), 300u) << "of three replicas";
  EXPECT_EQ(SetGoal("/q/f", 7), Code::kQuotaExceeded);
  EXPECT_EQ(SetGoal("/q/f", 6), Code::kOk);
  EXPECT_EQ(Use("/q").bytes(), 600u);
  Write("/g", 1);
  EXPECT_EQ(CodeOf(Rename("/g", "/q/g")), Code::kQuotaExceeded);
  EXPECT_EQ(SetGoal("/q/f", 1), Code::kOk);
  EXPECT_TRUE(Rename("/g", "/q/g"));
  EXPECT_EQ(Use("/q").bytes(), 103u);
}

// A file may begin, but gets no chunk and no writer.
TEST_F(QuotaTest, NothingGrowsWhenTheBytesAreUsedUp) {
  EXPECT_TRUE(Mkdir("/q"));
  Write("/q/f", 100);
  ASSERT_TRUE(Limit("/q", std::nullopt, 300));
  auto created = Create("/q/g");
  ASSERT_TRUE(created);
  const Entry file = *half().names.Get(InodeId(created->status().inode()));
  EXPECT_EQ(CodeOf(QuotaLimits(half().names).CheckGrowth(file)), Code::kQuotaExceeded);
  auto append = OpenRequestFor("/q/f");
  append.set_only_appends(true);
  EXPECT_EQ(CodeOf(Open(append)), Code::kQuotaExceeded);
  ASSERT_TRUE(Limit("/q", std::nullopt, 299));
  EXPECT_EQ(CodeOf(Open(OpenRequestFor("/q/f"))), Code::kQuotaExceeded);
  ASSERT_TRUE(Limit("/q", std::nullopt, 303));
  EXPECT_EQ(CodeOf(QuotaLimits(half().names).CheckGrowth(file)), Code::kOk);
}

TEST_F(QuotaTest, ADeleteFreesAtOnceAndARestoreNeedsRoom) {
  EXPECT_TRUE(Mkdir("/q/d/e"));
  Write("/q/d/e/f", 100);
  ASSERT_TRUE(Limit("/q", 3, std::nullopt));
  auto deleted = Delete("/q/d", true);
  ASSERT_TRUE(deleted);
  EXPECT_EQ(Use("/q").names(), 1u);
  EXPECT_EQ(Use("/q").bytes(), 0u);
  EXPECT_EQ(CodeOf(Rename(deleted->trash_path(), "/q/back")), Code::kQuotaExceeded);
  world.RunFor(1min);
  EXPECT_EQ(Use("/q").in_trash().names(), 3u) << "over the limit, but nothing has needed the room";
  EXPECT_EQ(Use("/q").in_trash().bytes(), 300u);
  ASSERT_TRUE(Limit("/q", 4, std::nullopt));
  ASSERT_TRUE(Rename(deleted->trash_path(), "/q/back"));
  EXPECT_EQ(Use("/q").names(), 4u);
  EXPECT_EQ(Use("/q").in_trash().names(), 0u);
  ASSERT_TRUE(Delete("/q/back", true, true));
  EXPECT_EQ(Use("/q").names(), 1u);
  EXPECT_EQ(Use("/q").bytes(), 0u);
}

TEST_F(QuotaTest, TheOldestTrashGivesWay) {
  EXPECT_TRUE(Mkdir("/q/inner"));
  ASSERT_TRUE(Limit("/q", 7, 1500));
  ASSERT_TRUE(Limit("/q/inner", 100, std::nullopt));
  std::vector<Path> trashed;
  for (const char* path : {"/elsewhere", "/q/e", "/q/inner/d", "/q/c", "/q/inner/b", "/q/a"}) {
    Write(path, 100);
    trashed.push_back(*Path::Parse(Delete(path)->trash_path()));
  }
  const auto kept = [&] {
    world.RunFor(1s);
    std::string marks;
    for (const Path& path : trashed) marks += half().names.Resolve(path) ? 'x' : '-';
    return marks;
  };
  Restart();
  EXPECT_EQ(kept(), "xxxxxx");
  ASSERT_TRUE(Mkdir("/q/name"));
  EXPECT_EQ(kept(), "x-xxxx");
  Write("/q/f", 200);
  EXPECT_EQ(kept(), "x--xxx");
  ASSERT_EQ(SetGoal("/q/f", 4), Code::kOk);
  EXPECT_EQ(kept(), "x---xx");
  Write("/g", 100);
  ASSERT_TRUE(Rename("/g", "/q/g"));
  EXPECT_EQ(kept(), "x----x");
}

TEST_F(QuotaTest, ARefusedRequestCostsNoTrash) {
  EXPECT_TRUE(Mkdir("/q"));
  ASSERT_TRUE(Limit("/q", 4, 600));
  Write("/q/f", 100);
  ASSERT_TRUE(Delete("/q/f"));
  EXPECT_EQ(CodeOf(Mkdir("/q/a/b/c/d")), Code::kQuotaExceeded);
  const auto large = Create("/q/large");
  AddChunk(InodeId(large->status().inode()), true, 201);
  ASSERT_TRUE(Mkdir("/q/fits"));
  world.RunFor(1s);
  EXPECT_EQ(CodeOf(Close(*large)), Code::kQuotaExceeded);
  EXPECT_TRUE(Abandon(*large));
  world.RunFor(1min);
  EXPECT_EQ(Use("/q").in_trash().bytes(), 300u);
}

TEST_F(QuotaTest, AQuotaExpiresTogetherWithItsTrash) {
  EXPECT_TRUE(Mkdir("/q/inner"));
  ASSERT_TRUE(Limit("/q/inner", 10, std::nullopt));
  Write("/q/inner/f", 100);
  ASSERT_TRUE(Delete("/q/inner/f"));
  ASSERT_TRUE(Limit("/q", 10, std::nullopt));
  ASSERT_TRUE(Delete("/q/inner"));
  EXPECT_EQ(Use("/q").in_trash().names(), 2u);
  node.JumpWall(73h);
  half().store.age_clock().Accept();
  world.RunFor(2min);
  EXPECT_EQ(Use("/q").in_trash().names(), 0u);
  CheckMetadata(half());
}

TEST_F(QuotaTest, TheTrashOfAnEarlierReleaseStopsCounting) {
  EXPECT_TRUE(Mkdir("/q/d/e"));
  ASSERT_TRUE(Limit("/q", 3, std::nullopt));
  const Path path = *Path::Parse(Delete("/q/d", true)->trash_path());
  background = false;
  Restart();
  Entry old = *half().names.Resolve(path);
  old.inode.clear_released();
  Batch batch;
  half().names.PutUnchanged(&batch, old);
  ASSERT_TRUE(*sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))));
  EXPECT_EQ(CodeOf(Mkdir("/q/new")), Code::kWaitingFor);
  background = true;
  Restart();
  world.RunFor(1s);
  EXPECT_EQ(Use("/q").names(), 1u);
  EXPECT_EQ(Use("/q").in_trash().names(), 2u);
}

TEST_F(QuotaTest, TreesMoveFromOneToAnother) {
  EXPECT_TRUE(Mkdir("/p/a/in/d"));
  EXPECT_TRUE(Mkdir("/q/b"));
  Write("/p/a/in/d/f", 100);
  ASSERT_TRUE(Limit("/p", 100, std::nullopt));
  ASSERT_TRUE(Limit("/p/a/in", 10, std::nullopt));
  ASSERT_TRUE(Limit("/q", 5, std::nullopt));
  EXPECT_EQ(CodeOf(Rename("/p/a", "/q/b/a")), Code::kQuotaExceeded);
  ASSERT_TRUE(Limit("/q", 6, std::nullopt));
  ASSERT_TRUE(Rename("/p/a", "/q/b/a"));
  EXPECT_EQ(Use("/p").names(), 1u);
  EXPECT_EQ(Use("/q").names(), 6u);
  EXPECT_EQ(Use("/q").bytes(), 300u);
  EXPECT_EQ(Use("/q/b/a/in").names(), 3u);
  // Its quota goes with it, and what it held still counts above until it is taken apart.
  ASSERT_TRUE(Delete("/q/b/a", true, true));
  WaitForReclaim();
  EXPECT_EQ(Use("/q").names(), 2u);
  EXPECT_EQ(half().names.quotas().all().size(), 2u);
}

TEST_F(QuotaTest, Refusals) {
  Put("/f");
  EXPECT_EQ(CodeOf(Limit("/f", 1, std::nullopt)), Code::kNotDirectory);
  EXPECT_EQ(CodeOf(Limit("/none", 1, std::nullopt)), Code::kNotFound);
  EXPECT_EQ(CodeOf(Limit("/.Trash", 1, std::nullopt)), Code::kInvalidArgument);
  ASSERT_TRUE(Limit("/", 1, std::nullopt));
  EXPECT_EQ(CodeOf(Create("/g")), Code::kQuotaExceeded);
  ASSERT_TRUE(Limit("/", std::nullopt, std::nullopt));
  EXPECT_TRUE(Create("/g"));
}

// A tree too large to be counted in one go.
TEST_F(QuotaTest, ALargeTreeIsCountedFromBelow) {
  const size_t made = MakeBig();
  auto limited = Limit("/big", made, std::nullopt);
  ASSERT_TRUE(limited) << limited.error().ToString();
  EXPECT_EQ(limited->quotas(0).names(), made);
  EXPECT_EQ(CodeOf(Create("/big/one-more")), Code::kQuotaExceeded);
  // And moved, and deleted, in one step whatever is in it.
  ASSERT_TRUE(Limit("/", std::nullopt, std::nullopt));
  EXPECT_TRUE(Rename("/big", "/moved"));
  const Nanos began = world.now();
  EXPECT_TRUE(Delete("/moved", true, true));
  EXPECT_LT(world.now() - began, 500ms);
}

TEST_F(QuotaTest, ALargeTreeInTheTrashIsReleasedInTheBackground) {
  ASSERT_TRUE(Limit("/", 1'000'000, std::nullopt));
  const size_t made = MakeBig();
  ASSERT_TRUE(Delete("/big", true));
  ASSERT_TRUE(world.RunUntil([this] { return half().names.quotas().unreleased().empty(); }, 1min));
  EXPECT_EQ(Use("/").in_trash().names(), made);
  world.RunFor(3 * AccountKeeper::kKeptFor);
  EXPECT_EQ(half().names.quotas().all().size(), 2u) << "the tree has an account, which stays in the trash";
}

TEST_F(QuotaTest, ALargeTreeThatAnEarlierReleaseReleasedGetsAnAccount) {
  ASSERT_TRUE(Limit("/", 1'000'000, std::nullopt));
  const size_t made = MakeBig();
  background = false;
  Restart();
  Entry old = *half().names.Resolve(*Path::Parse(Delete("/big", true)->trash_path()));
  old.inode.set_released(true);
  Batch batch;
  half().names.PutUnchanged(&batch, old);
  ASSERT_TRUE(*sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))));
  ASSERT_FALSE(half().names.quotas().all().contains(old.id));
  background = true;
  Restart();
  EXPECT_TRUE(world.RunUntil([&] { return half().names.quotas().all().contains(old.id); }, 10s));
  EXPECT_EQ(Use("/").in_trash().names(), made);
}

TEST_F(QuotaTest, AnAccountGoesWhenNothingIsChargedToIt) {
  MakeBig();
  ASSERT_TRUE(Limit("/big", 1'000'000, std::nullopt));
  EXPECT_EQ(half().names.quotas().all().size(), 1u);
  ASSERT_TRUE(Limit("/big", std::nullopt, std::nullopt));
  world.RunFor(3 * AccountKeeper::kKeptFor);
  EXPECT_TRUE(half().names.quotas().all().empty());
  CheckMetadata(half());
}

TEST_F(QuotaTest, ATreeThatLeavesASnapshotIsExaminedInSteps) {
  constexpr size_t kFiles = 8 * DisplacedUsage::kWorkPerStep;
  MetadataHalf& m = half();
  EXPECT_TRUE(Mkdir("/q/d"));
  const Path from = *Path::Parse("/q/d");
  const Entry top = *m.names.Resolve(from);
  Batch files;
  for (size_t i = 0; i < kFiles; ++i) {
    Entry file = m.names.NewInode(&files, kFileInode, {"ann", "staff", 0644});
    m.names.Link(&files, top.id, std::to_string(i), &file);
  }
  ASSERT_TRUE(*sim::RunTask(world, node, TestDuty::Of(m.store).Commit(std::move(files))));
  ASSERT_TRUE(Limit("/q", kFiles + 3, std::nullopt));
  ASSERT_TRUE(Limit("/q/d", std::nullopt, std::nullopt));  // the account that its move would wait for
  proto::SnapshotRequest snapshot;
  snapshot.set_action(proto::SnapshotRequest::CREATE);
  Identify(snapshot.mutable_mutation());
  snapshot.set_path("/q");
  ASSERT_TRUE(Call<proto::SnapshotResponse>(proto::SNAPSHOT, snapshot));
  Put("/q/d/new");

  // Nothing else runs between the move and the query.
  Batch move;
  ASSERT_TRUE(m.names.Rename(&move, *m.names.Resolve(nullptr, kRootInode, from, Purpose::kLive),
                             *m.names.Resolve(nullptr, "/d", Purpose::kLive), false));
  Quotas::Usage during;
  bool busy = false;
  const auto stage = [](MetadataHalf* on, Batch batch, InodeId quota, Quotas::Usage* usage,
                        bool* left) -> Task<Status> {
    const uint64_t revision = TestDuty::Of(on->store).Stage(std::move(batch)).value();
    *usage = on->names.quotas().UsageOf(quota).value();
    *left = on->names.quotas().displaced().busy();
    co_return co_await on->store.Durable(revision);
  };
  ASSERT_TRUE(*sim::RunTask(world, node, stage(&m, std::move(move), InodeId(top.inode.parent()), &during, &busy)));
  EXPECT_TRUE(busy);
  EXPECT_TRUE(during.shrinking);
  EXPECT_GE(during.use.names, kFiles + 2);
  EXPECT_EQ(Use("/q").names(), kFiles + 2) << "all but the file that the snapshot does not show";
  EXPECT_TRUE(Rename("/d", "/q/d"));
  EXPECT_EQ(Use("/q").names(), kFiles + 3);
}

// Everything at once, in any order, with crashes.
TEST_F(QuotaTest, TheUseIsTheSumAfterAnything) {
  const std::vector<std::string> directories{"/a", "/a/x", "/a/x/y", "/b", "/b/z"};
  Rng rng(7);
  const auto pick = [&rng](const std::vector<std::string>& from) { return from[rng.Below(from.size())]; };
  std::vector<std::string> trashed{"/none"};
  size_t done = 0;
  for (int step = 0; step < 1500; ++step) {
    const std::string directory = pick(directories);
    const std::string file = directory + "/f" + std::to_string(rng.Below(4));
    switch (rng.Below(14)) {
      case 0:
      case 1: {
        auto created = Create(file, rng.Below(2) == 0);
        if (!created) break;
        ++done;
        AddChunk(InodeId(created->status().inode()), true, 1 + rng.Below(1000));
        if (rng.Below(5) == 0) std::ignore = Abandon(*created);
        else if (rng.Below(5) != 0) std::ignore = Close(*created);
        break;
      }
      case 2: std::ignore = Mkdir(directory); break;
      case 3: done += Rename(file, pick(directories) + "/f" + std::to_string(rng.Below(4)), true).has_value(); break;
      case 4: done += Rename(directory, pick(directories) + "/moved" + std::to_string(step)).has_value(); break;
      case 5: {
        auto deleted = Delete(rng.Below(3) == 0 ? directory : file, true, rng.Below(3) == 0);
        if (deleted && !deleted->trash_path().empty()) trashed.push_back(deleted->trash_path());
        break;
      }
      case 6: done += Rename(pick(trashed), directory + "/back" + std::to_string(step)).has_value(); break;
      case 7: std::ignore = Delete(pick(trashed), true); break;
      case 8: SetGoal(file, static_cast<uint32_t>(1 + rng.Below(5))); break;
      case 9: std::ignore = Limit(directory, 10 + rng.Below(60), 1000 * rng.Below(60)); break;
      case 10: std::ignore = Limit(rng.Below(4) == 0 ? "/" : directory, std::nullopt, std::nullopt); break;
      case 11: {
        proto::TruncateRequest r;
        Identify(r.mutable_mutation());
        r.set_path(file);
        r.set_length(rng.Below(100));
        r.set_holder(kClient);
        (void)Call<proto::TruncateResponse>(proto::TRUNCATE, r);
        break;
      }
      case 12: world.RunFor(Nanos(rng.Below(20'000'000))); break;
      case 13:
        if (rng.Below(10) == 0) Restart();
        break;
    }
    if (step % 100 == 0) CheckMetadata(half());
    ASSERT_FALSE(HasFailure()) << "step " << step;
  }
  EXPECT_GT(done, 100u);
  EXPECT_FALSE(half().names.quotas().all().empty());
}

}  // namespace
}  // namespace picket::test
