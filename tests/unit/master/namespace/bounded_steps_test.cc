// Snapshots and quotas among more rows than one step may read (I462).
#include <fmt/format.h>

#include "common/base/rows_touched.h"
#include "master/metadata/namespace/tree_walk.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_half.h"

namespace picket::test {
namespace {

class NamespaceSteps : public MetadataTest {
 protected:
  static constexpr size_t kAllowedRows = 3'000;
  using Fill = std::function<void(Batch*, Entry*)>;

  NamespaceSteps() { world.AllowRowsPerStep(UINT64_MAX); }  // until a test has built its tree
  void TearDown() override {
    EXPECT_EQ(world.violation().value_or(sim::Violation()).detail, "");
    MetadataTest::TearDown();
  }
  Entry At(const std::string& path) { return half().names.Resolve(Path::Parse(path).value()).value(); }
  void Commit(Batch batch) {
    const auto committed = sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch)));
    ASSERT_TRUE(committed && *committed);
  }
  // Adds entries with the names "m0", "m1" and so on.
  std::vector<Entry> AddMany(const std::string& directory, size_t count, uint32_t type, const Fill& fill = {}) {
    const InodeId parent = At(directory).id;
    std::vector<Entry> made;
    made.reserve(count);
    Batch batch;
    for (size_t i = 0; i < count; ++i) {
      Entry& entry = made.emplace_back(half().names.NewInode(&batch, type, {"ann", "staff", 0755}));
      if (fill) fill(&batch, &entry);
      half().names.Link(&batch, parent, fmt::format("m{}", i), &entry);
    }
    Commit(std::move(batch));
    return made;
  }
  // New files. With `writing`, each session names an open chunk.
  void OpenMany(const std::string& directory, size_t count, bool writing) {
    AddMany(directory, count, kFileInode, [this, writing](Batch* batch, Entry* file) {
      SessionTable::Spec spec;
      spec.inode = file->id;
      spec.holder = ClientId(kClient);
      spec.created = true;
      file->inode.set_chunk_size(1 << 20);
      file->inode.set_generation(half().sessions.Open(batch, spec).generation.value);
      if (writing) half().sessions.AddOpenChunk(batch, file->id, half().chunks.NewId());
    });
  }
  // Of small directories that have none yet.
  void LimitAll(const std::vector<Entry>& directories, uint64_t names) {
    Batch batch;
    Quotas& quotas = half().names.quotas();
    for (const Entry& entry : directories) {
      const Quotas::Tally below = quotas.Below(entry.id, SIZE_MAX).value().value_or(Quotas::Tally());
      quotas.Set(&batch, entry.id, entry.inode, below, names, std::nullopt);
    }
    Commit(std::move(batch));
  }
  Result<proto::QuotaResponse> Usage(const std::string& path) {
    proto::QuotaRequest request;
    request.set_path(path);
    return Call<proto::QuotaResponse>(proto::QUOTA, request);
  }
  Result<proto::SnapshotResponse> Take(const std::string& path, const std::string& name) {
    proto::SnapshotRequest request;
    request.set_action(proto::SnapshotRequest::CREATE);
    Identify(request.mutable_mutation());
    request.set_path(path);
    request.set_name(name);
    return Call<proto::SnapshotResponse>(proto::SNAPSHOT, request);
  }
  // The snapshots "s" and "t" of /d show a and z, with many newer names between them.
  void HideManyNames() {
    ASSERT_TRUE(Mkdir("/d/a") && Mkdir("/d/z") && Take("/d", "s") && Take("/d", "t"));
    AddMany("/d", kAllowedRows, kFileInode);
    world.AllowRowsPerStep(kAllowedRows);
  }
  static Task<size_t> CountItems(TreeWalk* walk) {
    for (size_t count = 0;; ++count) {
      const auto item = co_await walk->NextInSteps();
      if (!item || !*item) co_return count;
    }
  }
};

TEST_F(NamespaceSteps, NewerNamesArePassedOverInASnapshot) {
  HideManyNames();
  proto::SummaryRequest summary;
  summary.set_path("/d/.snapshot/s");
  EXPECT_EQ(Call<proto::SummaryResponse>(proto::SUMMARY, summary).value().directories(), 3U);

  TreeWalk walk(half().names);
  ASSERT_TRUE(walk.Begin(half().names.Resolve(nullptr, summary.path(), Purpose::kRead).value()));
  EXPECT_EQ(sim::RunTask(world, node, CountItems(&walk)), 3U);
}

TEST_F(NamespaceSteps, AListOfASnapshotIsComplete) {
  HideManyNames();
  EXPECT_EQ(Names("/d/.snapshot/s"), std::vector<std::string>({"a", "z"}));
  EXPECT_TRUE(List("/d/.snapshot/s", "", 1).value().more());
  EXPECT_FALSE(List("/d/.snapshot/s", "a", 1).value().more());
}

// The directory is another one in each snapshot, so all names are compared.
TEST_F(NamespaceSteps, ADiffPassesOverNewerNamesAndRevealsNone) {
  ASSERT_TRUE(Mkdir("/t/d/z") && Take("/t", "s") && Rename("/t/d", "/t/old") && Mkdir("/t/d") && Take("/t", "t"));
  AddMany("/t/old", kAllowedRows, kFileInode);
  world.AllowRowsPerStep(kAllowedRows);
  proto::SnapshotRequest request;
  request.set_action(proto::SnapshotRequest::DIFF);
  request.set_path("/t/d");
  request.set_name("s");
  request.set_to("t");
  size_t deleted = 0;
  for (int pages = 0; pages < 10 && (pages == 0 || !request.cursor().empty()); ++pages) {
    const auto page = Call<proto::SnapshotResponse>(proto::SNAPSHOT, request).value();
    for (const auto& change : page.changes()) deleted += change.path() == "z" ? 1 : 0;
    EXPECT_FALSE(page.cursor().contains('m')) << page.cursor();
    request.set_cursor(page.cursor());
  }
  EXPECT_EQ(deleted, 1U);
  EXPECT_EQ(request.cursor(), "");
}

TEST_F(NamespaceSteps, ASnapshotIsTakenBesideManyWriters) {
  ASSERT_TRUE(Mkdir("/d") && Mkdir("/busy"));
  OpenMany("/busy", kAllowedRows, true);
  AddChunk(InodeId(Create("/d/f").value().status().inode()), false);
  world.RunFor(half().options.soft_limit + 1s);  // a live writer would be suspended, which needs chunkservers
  world.AllowRowsPerStep(kAllowedRows);
  EXPECT_TRUE(Take("/d", "s"));
  EXPECT_EQ(half().recoverer.begun, 1U);
}

TEST_F(NamespaceSteps, TheSearchForWritersFollowsChangesBehindIt) {
  ASSERT_TRUE(Mkdir("/d/leaves") && Mkdir("/enters") && Mkdir("/busy"));
  std::map<std::string, InodeId> files;
  for (const char* path : {"/d/idle", "/d/leaves/f", "/enters/f", "/moves"}) {
    files[path] = InodeId(Create(path).value().status().inode());
    if (files.size() > 1) AddChunk(files[path], false);
  }
  OpenMany("/busy", WriterSearch::kWorkPerStep, false);
  const auto search = std::make_shared<WriterSearch>(half().names, half().sessions,
                                                     [](const auto& session) { return !session.open_chunks.empty(); });
  half().store.AddHook(BatchHook::kObserver, [search](Batch* batch) { search->Observe(*batch); });
  const InodeId top = At("/d").id;
  const auto found = [&] {
    for (int step = 0; step < 10 && !search->Step(top).value();) ++step;
    return search->found();
  };
  ASSERT_FALSE(search->Step(top).value());
  AddChunk(files["/d/idle"], false);
  ASSERT_TRUE(Rename("/moves", "/d/moved") && Rename("/d/leaves", "/left"));
  EXPECT_TRUE(found() == std::set({files["/d/idle"], files["/moves"]}));
  ASSERT_TRUE(Rename("/enters", "/d/entered"));
  EXPECT_TRUE(found() == std::set({files["/d/idle"], files["/moves"], files["/enters/f"]}));
}

TEST_F(NamespaceSteps, OnlyTheQuotasConcernedWaitForOpenFilesToBeCounted) {
  constexpr size_t kFiles = 900;
  ASSERT_TRUE(Mkdir("/a/inner") && Mkdir("/b") && Mkdir("/other"));
  LimitAll({At("/a/inner"), At("/a"), At("/b"), At("/other")}, 2 * kFiles);
  OpenMany("/a/inner", kFiles, false);
  const auto unfinished = [this](const std::string& path) {
    EXPECT_TRUE(Usage(path));
    return half().names.quotas().UsageOf(At(path).id).value().adjustments.unfinished.names;
  };
  world.AllowRowsPerStep(2 * kFiles);
  EXPECT_EQ(unfinished("/a"), kFiles);
  ASSERT_TRUE(Rename("/a/inner", "/b/inner"));
  EXPECT_TRUE(Mkdir("/other/d"));
  EXPECT_EQ(CodeOf(Mkdir("/a/d")), Code::kWaitingFor);
  EXPECT_EQ(unfinished("/a"), 0U);
  EXPECT_EQ(unfinished("/b"), kFiles);
}

TEST_F(NamespaceSteps, ManyQuotasAreLoadedAndListed) {
  ASSERT_TRUE(Mkdir("/q"));
  LimitAll(AddMany("/q", kAllowedRows + 1, kDirectoryInode), 10);
  world.AllowRowsPerStep(kAllowedRows);
  Restart();
  EXPECT_EQ(Usage("/q").value().quotas_size(), static_cast<int>(kAllowedRows + 1));
}

TEST_F(NamespaceSteps, AFailedCommitRereadsOnlyTheChangedQuotas) {
  constexpr size_t kQuotas = 400;
  ASSERT_TRUE(Mkdir("/q"));
  LimitAll(AddMany("/q", kQuotas, kDirectoryInode), 10);
  world.RunFor(1s);
  world.AllowRowsPerStep(kQuotas - 1);
  node.disk().faults.fail_syncs = true;
  EXPECT_EQ(CodeOf(Mkdir("/q/m0/d")), Code::kUnavailable);
  EXPECT_EQ(half().names.quotas().all().at(At("/q/m0").id).names(), 1U);
  EXPECT_EQ(half().names.quotas().all().size(), kQuotas);
  node.disk().faults.fail_syncs = false;
  world.AllowRowsPerStep(UINT64_MAX);
  Restart();
}

// The file gets a chunk before each snapshot, and is outside the directory for the later ones.
TEST_F(NamespaceSteps, AQuotaCheckReadsAFewRowsForEachChunkAmongManySnapshots) {
  constexpr uint64_t kSnapshots = 100;
  constexpr uint64_t kShown = 37;
  ASSERT_TRUE(Mkdir("/q"));
  LimitAll({At("/q")}, 10);
  const auto created = Create("/q/f").value();
  ASSERT_TRUE(Close(created));
  const InodeId file(created.status().inode());
  const uint64_t length = created.status().chunk_size();
  for (uint64_t i = 0; i < kSnapshots; ++i) {
    if (i == kShown) ASSERT_TRUE(Rename("/q/f", "/f"));
    AddChunk(file, /*sealed=*/true, length);
    ASSERT_TRUE(Take("/q", std::to_string(i)));
  }
  const uint64_t before = rows_touched;
  EXPECT_EQ(half().names.retained().ShownBytes(file, kSnapshots * length, At("/q").id).value(), kShown * length);
  EXPECT_LT(rows_touched - before, 6 * kSnapshots);
}

TEST_F(NamespaceSteps, WhatSnapshotsRetainInManyQuotasIsSummed) {
  constexpr size_t kQuotas = 600;
  ASSERT_TRUE(Mkdir("/q/in") && Mkdir("/q/plain") && Mkdir("/new"));
  const std::vector<Entry> directories = AddMany("/q/in", kQuotas, kDirectoryInode);
  for (size_t i = 0; i < kQuotas; ++i) AddMany(fmt::format("/q/in/m{}", i), 1, kFileInode);
  LimitAll(directories, 10);
  LimitAll({At("/q")}, 10 * kQuotas);
  ASSERT_TRUE(Take("/q/in", "s"));
  Batch batch;
  for (const Entry& directory : directories) {
    half().purge.AddUnreadable(&batch, At("/q/in/" + directory.inode.name() + "/m0"));
  }
  Commit(std::move(batch));
  world.RunFor(10s);
  ASSERT_EQ(half().names.retained().all().size(), kQuotas);

  world.AllowRowsPerStep(kAllowedRows);
  LimitAll({At("/new")}, 10);
  EXPECT_EQ(CodeOf(Mkdir("/q/d")), Code::kWaitingFor);
  EXPECT_EQ(Usage("/q/plain").value().quotas(0).in_snapshots().names(), kQuotas);
  ASSERT_TRUE(Rename("/q/plain", "/new/plain"));
  EXPECT_TRUE(Mkdir("/q/d")) << "no sum depends on where that directory is";
}

TEST_F(NamespaceSteps, TrashGivesWayAmongManyQuotas) {
  constexpr size_t kQuotas = 400;
  ASSERT_TRUE(Mkdir("/q"));
  LimitAll(AddMany("/q", kQuotas, kDirectoryInode), 10);
  LimitAll({At("/q")}, 1 + (2 * kQuotas));
  std::vector<std::string> trashed;
  for (size_t i = kQuotas; i-- > 0;) {
    const std::string directory = fmt::format("/q/m{}", i);
    AddMany(directory, 1, kFileInode);
    trashed.push_back(Delete(directory + "/m0").value().trash_path());
  }
  world.RunFor(1s);
  world.AllowRowsPerStep(3 * kQuotas);
  ASSERT_TRUE(Mkdir("/q/two/names"));
  world.RunFor(1s);
  EXPECT_FALSE(Exists(trashed[0]) || Exists(trashed[1]));
  EXPECT_TRUE(Exists(trashed[2]));
}

}  // namespace
}  // namespace picket::test
