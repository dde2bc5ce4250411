// Many rows at once, through the store: from its cache, from what is staged, by look-ups and by the cursor.
#include <gtest/gtest.h>

#include <numeric>

#include "master/metadata/store/keys.h"
#include "tests/support/test_duty.h"
#include "tests/unit/master/store_world.h"

namespace picket {
namespace {

class NumberedRowsTest : public testing::Test {
 protected:
  static constexpr uint64_t kRows = 6000;  // several times what the cache has

  NumberedRowsTest() {
    w.MustOpen();
    EXPECT_TRUE(*w.Commit(Changes(2 * kRows)));
    w.Restart();
  }
  Batch Changes(uint64_t count) {
    Batch batch;
    while (count-- > 0) {
      const uint64_t number = rng.Below(kRows);
      const std::string key = keys::Inode(InodeId(number));
      rows[number] = rng.Chance(0.2) ? std::nullopt : std::optional(std::string(rng.Below(100), 'x'));
      rows[number] ? batch.Put(key, *rows[number]) : batch.Remove(key);
    }
    return batch;
  }
  // What is visited must be right, whatever comes of it.
  Status Get(const std::vector<uint64_t>& numbers) {
    std::vector<uint64_t> visited;
    PICKET_TRY(w.store().GetEach(keys::kInodes, numbers, [&](uint64_t number, std::optional<std::string_view> row) {
      EXPECT_EQ(row, rows[number]) << number;
      visited.push_back(number);
      return Status();
    }));
    EXPECT_EQ(visited, numbers);
    return {};
  }

  test::StoreWorldOf<> w;
  Rng rng{1};
  std::map<uint64_t, std::optional<std::string>> rows;
};

TEST_F(NumberedRowsTest, AreThoseOfTheNewestBatch) {
  for (int round = 0; round < 200 && !HasFailure(); ++round) {
    ASSERT_TRUE(rng.Chance(0.2) ? *w.Commit(Changes(50)) : TestDuty::Of(w.store()).Stage(Changes(50)));
    const uint64_t first = rng.Below(kRows);
    const uint64_t spread = 1 + rng.Below(2000);
    std::vector<uint64_t> numbers(rng.Below(300));
    for (uint64_t& number : numbers) number = first + rng.Below(spread);
    ASSERT_TRUE(Get(numbers));
  }
}

TEST_F(NumberedRowsTest, ThatCannotBeReadAreNotTakenForMissing) {
  std::vector<uint64_t> run(kRows);
  std::iota(run.begin(), run.end(), 0);
  for (uint64_t i = 0; i < 2000; ++i) ASSERT_TRUE(TestDuty::Of(w.store()).Stage(test::One("z", "")));
  ASSERT_TRUE(*w.Commit(test::One("z", "")));
  w.Restart();  // which reads the rows of the newest revisions only
  w.node.disk().faults.fail_reads = true;
  EXPECT_FALSE(Get(run));
  w.node.disk().faults.fail_reads = false;
  EXPECT_TRUE(Get(run));
}

}  // namespace
}  // namespace picket
