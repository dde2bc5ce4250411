// With a real LevelDB and real threads, which the simulator does not have.
#include "master/metadata/database/range_compactor.h"

#include <gtest/gtest.h>

#include <chrono>
#include <climits>
#include <filesystem>
#include <thread>

namespace picket::test {
namespace {

class RangeCompaction : public testing::Test {
 protected:
  static constexpr uint64_t kCheapScan = 1000;  // comparisons
  static constexpr int kManyRows = 400'000;

  void SetUp() override {
    ASSERT_NE(mkdtemp(dir.data()), nullptr);
    leveldb::Options options;
    options.create_if_missing = true;
    options.comparator = CountingComparator();
    options.write_buffer_size = 256 << 20;  // so LevelDB compacts nothing by itself
    leveldb::DB* opened = nullptr;
    ASSERT_TRUE(leveldb::DB::Open(options, dir, &opened).ok());
    db.reset(opened);
    CostOfScan();
    db->CompactRange(nullptr, nullptr);
  }
  void TearDown() override {
    db.reset();
    std::filesystem::remove_all(dir);
  }
  // Adds rows, and removes those whose number is no multiple of `kept_every`, not in the order of their keys.
  leveldb::WriteBatch AddAndRemove(int rows, int kept_every) {
    leveldb::WriteBatch write;
    for (int i = 1; i <= rows; ++i) {
      write.Put("d" + std::to_string(i), "row");
      if (i % kept_every != 0) write.Delete("d" + std::to_string(i));
    }
    EXPECT_TRUE(db->Write({}, &write).ok());
    return write;
  }
  uint64_t CostOfScan() {
    EXPECT_TRUE(db->Put({}, "a", "before").ok() && db->Put({}, "n", "after").ok());
    const uint64_t before = ComparisonsOfThisThread();
    const std::unique_ptr<leveldb::Iterator> rows(db->NewIterator({}));
    rows->Seek("d");
    EXPECT_EQ(rows->key().ToString(), "n");
    return ComparisonsOfThisThread() - before;
  }
  bool ScanBecomesCheap() {
    for (int scans = 0; scans < 1000 && CostOfScan() > kCheapScan; ++scans) {
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
    return CostOfScan() <= kCheapScan;
  }

  std::string dir = testing::TempDir() + "picket-compactor-XXXXXX";
  std::unique_ptr<leveldb::DB> db;
};

TEST_F(RangeCompaction, MakesAScanOverRemovedRowsCheap) {
  AddAndRemove(20'000, INT_MAX);
  EXPECT_GT(CostOfScan(), 20'000U);
  RangeCompactor compactor(leveldb::Env::Default(), db.get());
  compactor.Request("d", "n");
  EXPECT_TRUE(ScanBecomesCheap());
  compactor.Request("d", "n");  // it must not outlive the database
}

TEST_F(RangeCompaction, FindsALongRunThatNoScanHasReported) {
  const leveldb::WriteBatch write = AddAndRemove(kManyRows, INT_MAX);
  EXPECT_GT(CostOfScan(), RemovedRuns::kLongRunComparisons);
  RangeCompactor compactor(leveldb::Env::Default(), db.get());
  compactor.NoteRemovals(write);
  EXPECT_TRUE(ScanBecomesCheap());
  for (int i = 0; i < 1000 && compactor.IsBehind(); ++i) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  EXPECT_FALSE(compactor.IsBehind());
}

TEST_F(RangeCompaction, IsOverdueAfterManyRemovalsUntilTheNextSearch) {
  RemovedRuns runs;
  const leveldb::WriteBatch write = AddAndRemove(RemovedRuns::kMaxUnsearchedRemovals, INT_MAX);
  for (int round = 0; round < 2; ++round) {
    runs.Note(write);
    EXPECT_FALSE(runs.overdue());
    runs.Note(write);
    EXPECT_TRUE(runs.overdue());
    EXPECT_TRUE(runs.TakeDue().contains('d'));
    EXPECT_FALSE(runs.overdue());
  }
}

TEST_F(RangeCompaction, LeavesScatteredRemovalsAlone) {
  RemovedRuns runs;
  runs.Note(AddAndRemove(kManyRows, 100));
  const auto samples = runs.TakeDue().at('d');
  EXPECT_GT(samples.size(), 20U);
  EXPECT_FALSE(RemovedRuns::Search(db.get(), samples).run);
  EXPECT_FALSE(runs.due());
}

}  // namespace
}  // namespace picket::test
