#include "master/database/range_compactor.h"

#include <algorithm>
#include <chrono>

namespace picket {
namespace {

constexpr int kCompactionRests = 3;  // in multiples of the time that it took
constexpr std::chrono::microseconds kShortestCompactionRest = std::chrono::milliseconds(200);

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

RangeCompactor::~RangeCompactor() {
  std::unique_lock lock(shared_->mutex);
  shared_->db = nullptr;
  shared_->changed.notify_all();
  shared_->changed.wait(lock, [this] { return !shared_->compacting; });
}

void RangeCompactor::Request(std::string begin, std::string end) {
  const std::lock_guard lock(shared_->mutex);
  const char table = begin.empty() ? '\0' : begin.front();
  shared_->ranges[table] = {std::move(begin), std::move(end)};
  if (std::exchange(shared_->has_thread, true)) return;
  env_->StartThread(Work, new Start(env_, shared_));
}

void RangeCompactor::Work(void* argument) {
  const std::unique_ptr<Start> start(static_cast<Start*>(argument));
  Shared& shared = *start->second;
  std::unique_lock lock(shared.mutex);
  // The tables take turns.
  for (char last = 0; shared.db != nullptr && !shared.ranges.empty();) {
    const auto next = shared.ranges.upper_bound(last);
    const auto range = shared.ranges.extract(next == shared.ranges.end() ? shared.ranges.begin() : next);
    last = range.key();
    const leveldb::Slice begin(range.mapped().first);
    const leveldb::Slice end(range.mapped().second);
    leveldb::DB* const db = shared.db;
    shared.compacting = true;
    lock.unlock();
    const uint64_t begun = start->first->NowMicros();
    db->CompactRange(&begin, &end);
    const std::chrono::microseconds took(std::max(start->first->NowMicros(), begun) - begun);
    lock.lock();
    shared.compacting = false;
    shared.changed.notify_all();
    shared.changed.wait_for(lock, std::max(kShortestCompactionRest, kCompactionRests * took),
                            [&shared] { return shared.db == nullptr; });
  }
  shared.has_thread = false;
}

}  // namespace picket
