// Reads for which another thread waits for the disk.
#include "master/metadata/namespace/directory_pages.h"
#include "master/metadata/store/keys.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/store_world.h"

namespace picket::test {
namespace {

Task<std::string> FollowRows(MetaStore* store, int* runs) {
  std::string value;
  co_await store->ReadWithoutWaiting([&] {
    ++*runs;
    const auto first = store->Get("xa");
    const auto second = first ? store->Get(first->value_or("")) : first;
    value = second ? second->value_or("none") : "failed";
  });
  co_return value;
}

// Restarts with the rows "xa" and "xb" only on the disk, in different blocks of a table.
void MakeRowsCold(StoreWorldOf<>& w) {
  w.MustOpen();
  ASSERT_TRUE(w.Commit(One("x0", std::string(8192, 'p'))).value());
  ASSERT_TRUE(w.Commit(One("xa", "xb")).value());
  ASSERT_TRUE(w.Commit(One("xaa", std::string(8192, 'p'))).value());
  ASSERT_TRUE(w.Commit(One("xb", "found")).value());
  // A start reads the rows of the newest revisions.
  for (int i = 0; i < 1100; ++i) ASSERT_TRUE(w.Commit(One("b", "")).value());
  w.Restart();
  w.Restart();
  w.node.disk().DropCache(8ms);
}

TEST(RowMisses, AReadIsRepeatedUntilItsRowsAreLoaded) {
  StoreWorldOf<> w;
  MakeRowsCold(w);
  int runs = 0;
  EXPECT_EQ(sim::RunTask(w.world, w.node, FollowRows(&w.store(), &runs)), "found");
  EXPECT_EQ(runs, 3);
  EXPECT_EQ(sim::RunTask(w.world, w.node, FollowRows(&w.store(), &runs)), "found");
  EXPECT_EQ(runs, 4) << "both rows are in memory now";
}

TEST(RowMisses, AChangeWhileARowIsLoadedCounts) {
  StoreWorldOf<> w;
  MakeRowsCold(w);
  std::string value;
  int runs = 0;
  w.node.Spawn([](MetaStore* store, int* count, std::string* into) -> Task<> {
    *into = co_await FollowRows(store, count);
  }(&w.store(), &runs, &value));
  ASSERT_TRUE(w.world.RunUntil([&] { return runs == 2; }, 1s));
  ASSERT_TRUE(TestDuty::Of(w.store()).Stage(One("xb", "new")));
  w.world.RunFor(1s);
  EXPECT_EQ(value, "new");
}

TEST(RowMisses, AMissIsNeitherAbsenceNorDamage) {
  StoreWorldOf<> w;
  MakeRowsCold(w);
  Result<std::optional<std::string>> row;
  w.node.Post([&] { EXPECT_FALSE(w.store().TryWithoutWaiting([&] { row = w.store().Get("xa"); })); });
  w.world.RunFor(1s);
  ASSERT_FALSE(row);
  EXPECT_EQ(row.error().code, Code::kUnavailable);
  EXPECT_EQ(w.store().Get("xa").value(), "xb");
  EXPECT_TRUE(w.Commit(One("xc", "")).value());
}

TEST(RowMisses, ADiskErrorEndsTheRead) {
  StoreWorldOf<> w;
  MakeRowsCold(w);
  w.node.disk().faults.fail_reads = true;
  int runs = 0;
  EXPECT_EQ(sim::RunTask(w.world, w.node, FollowRows(&w.store(), &runs)), "failed");
  EXPECT_EQ(runs, 2);
}

TEST(RowMisses, TheSimulatorFailsAStepThatReadsFromTheDisk) {
  StoreWorldOf<> w;
  MakeRowsCold(w);
  w.node.Post([&] { EXPECT_EQ(w.store().Get("xa").value(), "xb"); });
  w.world.RunFor(1s);
  ASSERT_TRUE(w.world.failed());
  EXPECT_EQ(w.world.violation()->invariant, "I720");
}

TEST(ReadScopes, MeetTheSessionOfAnInode) {
  StoreWorldOf<> w;
  w.MustOpen();
  const uint64_t staged = TestDuty::Of(w.store()).Stage(One(keys::Session(InodeId(7)), "")).value();
  MetaStore::ReadScope scope(w.store());
  ASSERT_TRUE(w.store().Get(keys::Inode(InodeId(6))));
  EXPECT_EQ(w.store().read_revision(), staged - 1);
  ASSERT_TRUE(w.store().Get(keys::Inode(InodeId(7))));
  EXPECT_EQ(scope.End(), staged);
}

TEST(ReadScopes, MeetARemovalInAScanAndInItsCachedPage) {
  StoreWorldOf<> w;
  w.MustOpen();
  DirectoryPages pages(w.store());
  ASSERT_TRUE(w.Commit(One(keys::Dentry(InodeId(7), "name"), "")).value());
  Batch removal;
  removal.Remove(keys::Dentry(InodeId(7), "name"));
  const uint64_t staged = TestDuty::Of(w.store()).Stage(std::move(removal)).value();
  for (const uint64_t directory : {6U, 6U, 7U, 7U}) {
    MetaStore::ReadScope scope(w.store());
    EXPECT_TRUE(pages.Get(InodeId(directory), "", 10).value().empty());
    EXPECT_EQ(scope.End(), directory == 7 ? staged : staged - 1);
  }
}

}  // namespace
}  // namespace picket::test
