// The LevelDB of the master's metadata: rows by key, atomic writes, cursors. Knows nothing of what the rows mean.
//
// 1. Opening, writing, checking tables and destroying block: inside Env::Offload only, one at a time. Get and cursors may
//    also be used directly.
// 2. Whoever uses it off the executor shares it, so that it outlives the use.
// 3. A cursor sees the rows as they were when it was made: all of them durable, whatever is written since.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/error.h"
#include "common/env/env.h"

namespace leveldb {
class Iterator;
class WriteBatch;
}  // namespace leveldb

namespace picket {

class MetaDatabase {
 public:
  struct Options {
    std::string dir;         // made when missing
    size_t cache_bytes = 0;
    uint64_t verify_bytes = 0;  // this much of the tables, newest first, is compared with their checksums
  };
  // kCorrupt also when a table file is lost or not as long as it was written, and when one that CheckTable found damaged
  // still is, or was merged into others since: only a good copy of that file, or a backup, helps.
  static Result<std::shared_ptr<MetaDatabase>> Open(Env* env, const Options& options);
  // Open in two steps. Prepare recovers in memory and changes nothing on the disk; until Persist, neither does Commit.
  // After a failed Persist the database can still be read. Persist refuses with kCorrupt when there is log_damage().
  static Result<std::shared_ptr<MetaDatabase>> Prepare(Env* env, const Options& options);
  Status Persist();
  bool persisted() const;
  // Not empty: the write-ahead log is corrupt, and the database has only the commits before that point.
  const std::string& log_damage() const;
  // Where the valid part of the write-ahead log ended, for messages.
  const std::string& log_end() const;

  // What RecordAcknowledged had recorded when the database was opened; nothing without that file.
  std::optional<uint64_t> acknowledged() const;
  // Records that a revision is durable (acknowledged_file.h). REQUIRES: it is, and persisted().
  Status RecordAcknowledged(uint64_t revision, bool sync);

  ~MetaDatabase();
  MetaDatabase(const MetaDatabase&) = delete;

  Result<std::optional<std::string>> Get(std::string_view key) const;

  class Cursor {
   public:
    Cursor(Cursor&&) noexcept;
    ~Cursor();
    void Seek(std::string_view key);  // to the first row that is not before it
    void SeekToFirst();
    void SeekToLast();
    void Next();
    void Prev();
    void StepBack() { valid() ? Prev() : SeekToLast(); }  // also from the end
    bool valid() const;
    std::string_view key() const;     // until it is moved, as value()
    std::string_view value() const;
    // Why it is not valid, if that is not the end.
    Status status() const;

   private:
    friend class MetaDatabase;
    explicit Cursor(leveldb::Iterator* it);
    std::unique_ptr<leveldb::Iterator> it_;
  };
  // once: of all rows, and not for the cache.
  Cursor Read(bool once = false) const;
  // Of keys, by this thread so far: a measure of the work that its reads have taken.
  static uint64_t Comparisons();
  // Has the removed rows between these keys dropped, in the background (range_compactor.h). Does not block.
  void CompactSoon(std::string begin, std::string end);
  // RangeCompactor::IsBehind.
  bool CompactionIsBehind() const;
  // Merges the tables of all levels. Blocks.
  void CompactAll();

  // Rows that are written together or not at all.
  class Write {
   public:
    Write();
    ~Write();
    void Put(std::string_view key, std::string_view value);
    void Remove(std::string_view key);
    size_t size() const;
    void Clear();

   private:
    friend class MetaDatabase;
    std::unique_ptr<leveldb::WriteBatch> batch_;
  };
  // kReadOnly if a start would not find what is committed now (needed_files.h).
  Status CheckFiles();
  // kNoSpace, kUnavailable (no file descriptors or memory): nothing of it is on the disk, nor will be, and what was there
  // before is whole: it can be opened again.
  Status Commit(const Write& write, bool sync);
  // How many commits have ended. For any thread.
  uint64_t writes() const;

  // The files that hold rows, with their sizes, in the order of their numbers.
  std::map<uint64_t, uint64_t> Tables() const;
  struct TableCheck {
    std::string problem;  // empty: it is as it was written. Else that is noted, for the next opening
    bool unknown = false; // of an older release, without a checksum: from now on it has the one it has now
  };
  // Reads a table of Tables() from end to end (table_sums.h). An error says nothing of the table: it could not be read.
  Result<TableCheck> CheckTable(uint64_t number, uint64_t size);

 private:
  struct Impl;
  explicit MetaDatabase(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace picket
