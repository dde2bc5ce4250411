#include "master/metadata/database/range_compactor.h"

#include <algorithm>
#include <chrono>

namespace picket {
namespace {

constexpr int kCompactionRests = 3;  // in multiples of the time that it took
constexpr int kSearchRests = 50;
constexpr std::chrono::microseconds kShortestCompactionRest = std::chrono::milliseconds(200);
constexpr std::chrono::microseconds kLongestSearchRest = std::chrono::seconds(5);

}  // namespace

RangeCompactor::~RangeCompactor() {
  std::unique_lock lock(shared_->mutex);
  shared_->db = nullptr;
  shared_->changed.notify_all();
  shared_->changed.wait(lock, [this] { return !shared_->uses_db; });
}

void RangeCompactor::Request(std::string begin, std::string end) {
  const std::lock_guard lock(shared_->mutex);
  const char table = begin.empty() ? '\0' : begin.front();
  shared_->ranges[table] = {std::move(begin), std::move(end)};
  Wake();
}

void RangeCompactor::NoteRemovals(const leveldb::WriteBatch& write) {
  const std::lock_guard lock(shared_->mutex);
  shared_->removed.Note(write);
  if (shared_->removed.due()) Wake();
  if (shared_->removed.overdue()) shared_->changed.notify_all();
}

bool RangeCompactor::IsBehind() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->thread_runs && shared_->behind();
}

void RangeCompactor::Wake() {
  if (!std::exchange(shared_->has_thread, true)) env_->StartThread(Work, new Start(env_, shared_));
}

// The tables take turns.
void RangeCompactor::CompactNext(Shared* shared, char* last_table, std::unique_lock<std::mutex>* lock) {
  const auto next = shared->ranges.upper_bound(*last_table);
  const auto range = shared->ranges.extract(next == shared->ranges.end() ? shared->ranges.begin() : next);
  *last_table = range.key();
  const leveldb::Slice begin(range.mapped().begin);
  const leveldb::Slice end(range.mapped().end);
  leveldb::DB* const db = shared->db;
  lock->unlock();
  db->CompactRange(&begin, &end);
  lock->lock();
}

void RangeCompactor::SearchRuns(Shared* shared, std::unique_lock<std::mutex>* lock) {
  leveldb::DB* const db = shared->db;
  shared->catches_up = shared->removed.overdue();
  for (const auto& [table, samples] : shared->removed.TakeDue()) {
    lock->unlock();
    const RemovedRuns::Found found = RemovedRuns::Search(db, samples);
    lock->lock();
    shared->removed.Settle(table, found);
    if (found.run) shared->ranges[table] = *found.run;
  }
}

void RangeCompactor::Work(void* argument) {
  const std::unique_ptr<Start> start(static_cast<Start*>(argument));
  Shared& shared = *start->second;
  std::unique_lock lock(shared.mutex);
  shared.thread_runs = true;
  for (char last_table = 0; shared.db != nullptr && (!shared.ranges.empty() || shared.removed.due());) {
    const uint64_t begun = start->first->NowMicros();
    shared.uses_db = true;
    if (shared.ranges.empty()) SearchRuns(&shared, &lock);
    const bool compacts = !shared.ranges.empty() && shared.db != nullptr;
    if (compacts) CompactNext(&shared, &last_table, &lock);
    if (shared.ranges.empty()) shared.catches_up = false;
    shared.uses_db = false;
    shared.changed.notify_all();
    const std::chrono::microseconds took(std::max(start->first->NowMicros(), begun) - begun);
    const auto rest = compacts ? kCompactionRests * took : std::min(kSearchRests * took, kLongestSearchRest);
    shared.changed.wait_for(lock, std::max(kShortestCompactionRest, rest),
                            [&shared] { return shared.db == nullptr || shared.behind(); });
  }
  shared.has_thread = shared.thread_runs = false;
}

}  // namespace picket
