// Makes LevelDB drop the removed rows of a key range. Until then, each scan that reaches the range steps over all of
// them.
//
// It works on a thread of its own, so that commits do not wait, and for at most a quarter of the time. Thread-safe.
#pragma once

#include <leveldb/comparator.h>
#include <leveldb/db.h>
#include <leveldb/env.h>

#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace picket {

// LevelDB's own order of keys, under its name. It counts the comparisons of each thread, which shows how many removed
// rows a scan has passed, whatever else the machine is doing.
const leveldb::Comparator* CountingComparator();
uint64_t ComparisonsOfThisThread();

class RangeCompactor {
 public:
  RangeCompactor(leveldb::Env* env, leveldb::DB* db) : env_(env) { shared_->db = db; }
  // Waits for the compaction that is under way.
  ~RangeCompactor();
  RangeCompactor(const RangeCompactor&) = delete;

  // Replaces a range of the same table that still waits. A scan that is slow there will ask again.
  void Request(std::string begin, std::string end);

 private:
  struct Shared {
    std::mutex mutex;
    std::condition_variable changed;
    leveldb::DB* db = nullptr;  // null: it is being closed
    std::map<char, std::pair<std::string, std::string>> ranges;
    bool has_thread = false;
    bool compacting = false;
  };
  using Start = std::pair<leveldb::Env*, std::shared_ptr<Shared>>;
  static void Work(void* argument);

  leveldb::Env* const env_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

}  // namespace picket
