// The chain of log entries in the metadata (log/<revision>, records.proto LogEntry): rot inside what was synced, which
// LevelDB skips without a word, is a gap in it, and so is a piece of another history.
// There is an entry for each write, under the last revision in it.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>

#include "common/base/error.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/store/commit_group.h"
#include "master/metadata/store/journal.h"
#include "proto/records.pb.h"

namespace picket {

class MetaLog {
 public:
  // An entry stays while it has one of so many newest revisions.
  static constexpr uint64_t kRevisionsKept = 10'000;

  // Checks that the kept entries are without a gap, that each bears the CRC of the one before, and that the rows of the
  // newest are in the tables. kCorrupt, with the revision. Blocks.
  static Result<MetaLog> Verify(const MetaDatabase& database);

  // Of the last entry; 0: an empty store.
  uint64_t revision() const { return entries_.empty() ? 0 : entries_.back(); }
  // Adds the group's rows and their entry to `write`, and removes the entries that fall out. If that write fails, this
  // object is of no use any more. REQUIRES: the group follows revision().
  JournalEntry Append(const CommitGroup& group, uint32_t epoch, MetaDatabase::Write* write);

  static bool Follows(const record::LogEntry& entry, LogPosition position) {
    return entry.revision() - entry.earlier_batches() == position.revision + 1 && entry.previous_crc() == position.crc;
  }
  LogPosition position() const { return {revision(), crc_}; }
  // The two halves of Append, between which a group of masters has its journal.
  static JournalEntry Encode(const CommitGroup& group, uint32_t epoch, LogPosition after);
  void Record(const CommitGroup& group, std::span<const JournalEntry> entries, MetaDatabase::Write* write);
  // As Append, for entries that another master encoded. kHistoryLost, and nothing is changed, unless they continue
  // this chain (I152).
  Status Follow(std::span<const std::string> entries, MetaDatabase::Write* write);

 private:
  void Keep(std::string_view entry, LogPosition end, MetaDatabase::Write* write);

  std::deque<uint64_t> entries_;  // that are kept
  uint32_t crc_ = 0;              // of the last one
  bool has_first_row_ = false;
};

Error BrokenLog(uint64_t revision, std::string_view how);

}  // namespace picket
