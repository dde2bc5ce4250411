// The checksum of each table file of the metadata, taken as LevelDB writes it. LevelDB's own are of single blocks; what
// they do not show is a whole block from elsewhere, an older copy of a file, or one that is lost: these differ from what
// was written.
//
// 0. Every block that is read is checked here. LevelDB leaves that out when it merges tables, unless it is paranoid, and
//    then it takes the torn end of a log for damage: so rot would get a good checksum with the next merge.
// 1. The sum of a table is durable before LevelDB may name the table: a table that counts has one. Only those of older
//    releases have none, and those whose record is lost.
// 2. The records are in the file table_sums beside the tables, each chained to those before it by its checksum. What
//    follows a damaged one is not believed.
// 3. Whether a sync of LevelDB's log or manifest has ever failed is noted too: what such a file holds is not known then.
// Called by LevelDB on threads of its own, hence the lock.
#pragma once

#include <leveldb/env.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/error.h"

namespace picket {

struct TableSum {
  uint64_t size = 0;
  uint32_t crc = 0;
  bool operator==(const TableSum&) const = default;
};

class TableSums final : public leveldb::EnvWrapper {
 public:
  // `dir` is that of the database.
  TableSums(leveldb::Env* env, std::string dir);
  ~TableSums() override;

  // Reads the records of tables that are there, and begins the file anew with them. Before the database is opened.
  leveldb::Status Load();

  std::optional<TableSum> Find(uint64_t number) const;
  // Durable on return.
  leveldb::Status Add(uint64_t number, TableSum sum);
  // Of the file as it is now.
  leveldb::Status Compute(uint64_t number, TableSum* sum);
  bool lost_a_sync() const { return lost_a_sync_; }

  std::string TablePath(uint64_t number) const;

  leveldb::Status NewRandomAccessFile(const std::string& path, leveldb::RandomAccessFile** out) override;
  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** out) override;
  leveldb::Status RemoveFile(const std::string& path) override;

 private:
  class Checked;
  class Watched;
  std::string File() const { return dir_ + "/table_sums"; }
  leveldb::Status Append(uint64_t number, TableSum sum);

  const std::string dir_;
  std::atomic<bool> lost_a_sync_ = false;
  mutable std::mutex mutex_;  // of all below
  std::map<uint64_t, TableSum> sums_;
  std::unique_ptr<leveldb::WritableFile> file_;
  uint32_t chain_ = 0;
};

// The number of a table's file; nothing for any other file.
std::optional<uint64_t> TableNumber(std::string_view path);

}  // namespace picket
