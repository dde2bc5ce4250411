#include "master/metadata/txn/durable_queue.h"

#include <vector>

#include "tests/support/test_duty.h"
#include "tests/unit/master/store_world.h"

namespace picket::test {
namespace {

struct QueueProcess : StoreProcess {
  explicit QueueProcess(Env& env) : StoreProcess(env), queue(env, store) {}
  DurableQueue queue;
};
using QueueWorld = StoreWorldOf<QueueProcess>;

class DurableQueueTest : public testing::Test {
 protected:
  DurableQueueTest() { w.MustOpen(); }
  void Add(uint64_t revision) {
    w.process().queue.Add(revision, [this, revision](const Status& durable) {
      EXPECT_TRUE(!durable || revision <= w.store().durable_revision());
      told.emplace_back(revision, durable.has_value());
    });
  }
  uint64_t Stage(const char* key) { return *TestDuty::Of(w.store()).Stage(One(key, "v")); }

  QueueWorld w;
  std::vector<std::pair<uint64_t, bool>> told;
};

TEST_F(DurableQueueTest, TellsAtOnceWhatIsDurableAndTheRestInOrder) {
  const uint64_t before = w.store().revision();
  Add(before);
  ASSERT_EQ(told.size(), 1u);
  const uint64_t first = Stage("a");
  Add(first);
  Add(first);
  const uint64_t second = Stage("b");
  Add(second);
  EXPECT_EQ(told.size(), 1u);
  Add(before);
  EXPECT_EQ(told.size(), 2u) << "does not wait for others";
  ASSERT_TRUE(w.world.RunUntil([&] { return told.size() == 5; }, 10s));
  EXPECT_EQ(told, (std::vector<std::pair<uint64_t, bool>>{
                      {before, true}, {before, true}, {first, true}, {first, true}, {second, true}}));
}

TEST_F(DurableQueueTest, AFailureIsToldToAllThatWait) {
  w.node.disk().faults.fail_syncs = true;
  for (const char* key : {"a", "b", "c"}) Add(Stage(key));
  ASSERT_TRUE(w.world.RunUntil([&] { return told.size() == 3; }, 10s));
  for (const auto& [revision, durable] : told) EXPECT_FALSE(durable) << revision;
}

}  // namespace
}  // namespace picket::test
