// Reads for which another thread waits for the disk.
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

TEST(RowMisses, AReadIsRepeatedUntilItsRowsAreLoaded) {
  StoreWorldOf<> w;
  w.MustOpen();
  ASSERT_TRUE(w.Commit(One("xa", "xb")).value());
  ASSERT_TRUE(w.Commit(One("xb", "found")).value());
  w.Restart();
  int runs = 0;
  EXPECT_EQ(sim::RunTask(w.world, w.node, FollowRows(&w.store(), &runs)), "found");
  EXPECT_EQ(runs, 3);
  EXPECT_EQ(sim::RunTask(w.world, w.node, FollowRows(&w.store(), &runs)), "found");
  EXPECT_EQ(runs, 4) << "both rows are in memory now";
}

TEST(RowMisses, AChangeWhileARowIsLoadedCounts) {
  StoreWorldOf<> w;
  w.MustOpen();
  ASSERT_TRUE(w.Commit(One("xa", "xb")).value());
  w.Restart();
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

}  // namespace
}  // namespace picket::test
