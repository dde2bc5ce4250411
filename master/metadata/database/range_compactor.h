// Makes LevelDB drop the removed rows of a key range. Until then, each scan that reaches the range steps over all of
// them. A range is named by a scan that was slow, or found from a sample of the removals before any scan reaches it.
//
// It works on a thread of its own, so that commits do not wait, and unless it is behind, for at most a quarter of the
// time. Thread-safe.
#pragma once

#include <leveldb/db.h>
#include <leveldb/env.h>
#include <leveldb/write_batch.h>

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "master/metadata/database/removed_runs.h"

namespace picket {

class RangeCompactor {
 public:
  RangeCompactor(leveldb::Env* env, leveldb::DB* db) : env_(env) { shared_->db = db; }
  // Waits for the compaction that is under way.
  ~RangeCompactor();
  RangeCompactor(const RangeCompactor&) = delete;

  // Replaces a range of the same table that still waits. A scan that is slow there will ask again.
  void Request(std::string begin, std::string end);
  // For each write, after it was applied.
  void NoteRemovals(const leveldb::WriteBatch& write);
  // From when a search for runs is overdue, until those that it finds are compacted.
  bool IsBehind() const;

 private:
  struct Shared {
    std::mutex mutex;
    std::condition_variable changed;
    leveldb::DB* db = nullptr;  // null: it is being closed
    std::map<char, KeyRange> ranges;
    RemovedRuns removed;
    bool has_thread = false;
    bool thread_runs = false;
    bool catches_up = false;  // with the runs of an overdue search
    bool uses_db = false;
    bool behind() const { return catches_up || removed.overdue(); }
  };
  using Start = std::pair<leveldb::Env*, std::shared_ptr<Shared>>;
  // REQUIRES: the mutex is held, also for the next two, which release it while they use the database.
  void Wake();
  static void CompactNext(Shared* shared, char* last_table, std::unique_lock<std::mutex>* lock);
  static void SearchRuns(Shared* shared, std::unique_lock<std::mutex>* lock);
  static void Work(void* argument);

  leveldb::Env* const env_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace picket
