#include "master/metadata/database/removed_runs.h"

#include <memory>
#include <utility>

namespace picket {
namespace {

thread_local uint64_t key_comparisons = 0;

class CountingOrder final : public leveldb::Comparator {
 public:
  int Compare(const leveldb::Slice& a, const leveldb::Slice& b) const override {
    ++key_comparisons;
    return a.compare(b);
  }
  const char* Name() const override { return bytewise_->Name(); }
  void FindShortestSeparator(std::string* start, const leveldb::Slice& limit) const override {
    bytewise_->FindShortestSeparator(start, limit);
  }
  void FindShortSuccessor(std::string* key) const override { bytewise_->FindShortSuccessor(key); }

 private:
  const leveldb::Comparator* const bytewise_ = leveldb::BytewiseComparator();
};

}  // namespace

const leveldb::Comparator* CountingComparator() {
  static const auto* const kOrder = new CountingOrder();  // LevelDB's thread may outlive static objects
  return kOrder;
}

uint64_t ComparisonsOfThisThread() { return key_comparisons; }

void RemovedRuns::Delete(const leveldb::Slice& key) {
  if (key.empty()) return;
  Table& table = tables_[key[0]];
  if (++table.removals % kRemovalsPerSample == 0) {
    if (table.samples.size() == kSamplesPerTable) table.samples.erase(table.samples.begin());
    table.samples.push_back(key.ToString());
  }
  // Any removal counts, because rows that go in random order form a long run only with the last few.
  if (table.samples.empty()) return;
  due_.insert(key[0]);
  if (++table.unsearched > kMaxUnsearchedRemovals) overdue_ = true;
}

std::map<char, std::set<std::string>> RemovedRuns::TakeDue() {
  std::map<char, std::set<std::string>> taken;
  for (const char table : std::exchange(due_, {})) {
    const std::vector<std::string>& samples = tables_.at(table).samples;
    taken[table].insert(samples.begin(), samples.end());
    tables_.at(table).unsearched = 0;
  }
  overdue_ = false;
  return taken;
}

RemovedRuns::Found RemovedRuns::Search(leveldb::DB* db, const std::set<std::string>& samples) {
  leveldb::ReadOptions options;
  options.fill_cache = false;
  const std::unique_ptr<leveldb::Iterator> rows(db->NewIterator(options));
  Found found;
  std::string end;  // of the last run
  for (const std::string& sample : samples) {
    if (sample < end) {
      found.needless.insert(sample);
      continue;
    }
    if (found.run) break;
    const uint64_t before = ComparisonsOfThisThread();
    rows->Seek(sample);
    if (!rows->status().ok()) break;
    end = rows->Valid() ? rows->key().ToString() : "\xff";
    if (ComparisonsOfThisThread() - before < kLongRunComparisons) continue;
    if (rows->Valid()) {
      rows->Prev();
    } else {
      rows->SeekToLast();
    }
    found.run = {rows->Valid() ? rows->key().ToString() : "", end};
    found.needless.insert(sample);
  }
  return found;
}

void RemovedRuns::Settle(char table, const Found& found) {
  std::erase_if(tables_.at(table).samples, [&found](const std::string& key) { return found.needless.contains(key); });
  if (found.run) due_.insert(table);  // it may have another
}

}  // namespace picket
