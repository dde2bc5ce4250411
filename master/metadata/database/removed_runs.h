// Finds long runs of removed rows that LevelDB still has, by seeking to a sample of the keys that were removed.
//
// The number of removals alone does not tell: scattered ones slow no scan, and compacting their range would rewrite a
// whole table. Not thread-safe.
#pragma once

#include <leveldb/comparator.h>
#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace picket {

// LevelDB's own order of keys, under its name. It counts the comparisons of each thread, which shows how many removed
// rows a scan has passed, whatever else the machine is doing.
const leveldb::Comparator* CountingComparator();
uint64_t ComparisonsOfThisThread();

struct KeyRange {
  std::string begin;
  std::string end;
};

class RemovedRuns : private leveldb::WriteBatch::Handler {
 public:
  static constexpr uint64_t kRemovalsPerSample = 16'384;  // of one table
  static constexpr size_t kSamplesPerTable = 32;
  static constexpr uint64_t kLongRunComparisons = 300'000;
  static constexpr uint64_t kMaxUnsearchedRemovals = 5 * kRemovalsPerSample;  // of one table

  void Note(const leveldb::WriteBatch& write) { write.Iterate(this); }
  // Whether rows were removed, since the last TakeDue, from a table that has samples.
  bool due() const { return !due_.empty(); }
  // Whether more than kMaxUnsearchedRemovals were.
  bool overdue() const { return overdue_; }
  // The samples of those tables, by the first byte of their keys.
  std::map<char, std::set<std::string>> TakeDue();

  struct Found {
    std::optional<KeyRange> run;     // the first long one, from the row before it to the row after it
    std::set<std::string> needless;  // samples in that run, or in the same run as a lower one
  };
  // Blocks. REQUIRES: the database uses CountingComparator.
  static Found Search(leveldb::DB* db, const std::set<std::string>& samples);
  void Settle(char table, const Found& found);

 private:
  struct Table {
    uint64_t removals = 0;
    uint64_t unsearched = 0;
    std::vector<std::string> samples;  // the oldest first
  };
  void Put(const leveldb::Slice& /*key*/, const leveldb::Slice& /*value*/) override {}
  void Delete(const leveldb::Slice& key) override;

  std::map<char, Table> tables_;
  std::set<char> due_;
  bool overdue_ = false;
};

}  // namespace picket
