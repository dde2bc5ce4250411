// With a real LevelDB and real threads, which the simulator does not have.
#include "master/database/range_compactor.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <thread>

namespace picket::test {
namespace {

TEST(RangeCompactor, MakesAScanOverRemovedRowsCheap) {
  std::string dir = testing::TempDir() + "picket-compactor-XXXXXX";
  ASSERT_NE(mkdtemp(dir.data()), nullptr);
  leveldb::Options options;
  options.create_if_missing = true;
  options.comparator = CountingComparator();
  leveldb::DB* opened = nullptr;
  ASSERT_TRUE(leveldb::DB::Open(options, dir, &opened).ok());
  std::unique_ptr<leveldb::DB> db(opened);
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_TRUE(db->Put({}, "d" + std::to_string(i), "row").ok());
    ASSERT_TRUE(db->Delete({}, "d" + std::to_string(i)).ok());
  }
  const auto cost_of_scan = [&db] {
    EXPECT_TRUE(db->Put({}, "a", "before").ok() && db->Put({}, "n", "after").ok());
    const uint64_t before = ComparisonsOfThisThread();
    const std::unique_ptr<leveldb::Iterator> rows(db->NewIterator({}));
    rows->Seek("d");
    EXPECT_EQ(rows->key().ToString(), "n");
    return ComparisonsOfThisThread() - before;
  };
  EXPECT_GT(cost_of_scan(), 20'000U);
  {
    RangeCompactor compactor(options.env, db.get());
    for (int scans = 0; scans < 2000 && cost_of_scan() > 1000; ++scans) {
      compactor.Request("d", "n");
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    EXPECT_LE(cost_of_scan(), 1000U);
    compactor.Request("d", "n");  // it must not outlive the database
  }
  db.reset();
  std::filesystem::remove_all(dir);
}

}  // namespace
}  // namespace picket::test
