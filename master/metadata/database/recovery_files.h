// Reads and checks the files that LevelDB recovers from: CURRENT, the MANIFEST and the write-ahead logs.
//
// LevelDB 1.23 skips a log that it cannot open or read, skips damaged blocks, does not notice a missing log, takes any
// cut for a torn write, and creates a new database when CURRENT is missing. It then deletes the files it did not use.
// So it is given only what was checked here: of each file, the complete records before the first invalid byte.
//
// 1. The log that the MANIFEST names exists. LevelDB removes it only after a later MANIFEST record is durable, so this
//    also detects a MANIFEST that lost such a record. Lost compaction records show as missing tables.
// 2. Sequence numbers continue without a gap from record to record, across all live logs.
// 3. Each commit is synced before the next is written, so a crash tears one record at most. Invalid bytes that are
//    followed by the start of another record are corruption.
#pragma once

#include <leveldb/env.h>

#include <map>
#include <string>
#include <vector>

#include "common/base/error.h"

namespace picket {

struct RecoveryFiles {
  std::map<std::string, std::string> valid;  // by path: what LevelDB may read of each file
  std::string damage;                        // not empty: the logs hold more than `valid` has, and why it is unusable
  std::string end;                           // where the valid log records end, for messages
  std::string manifest_end;  // that the MANIFEST may be damaged where its valid records end, for messages
};

// `names` are the entries of `dir`. Nothing is written. An empty result: no database was ever completed there.
// `judge_last_record`: no other file says what was acknowledged, so a last record that is invalid is corruption unless
// it looks torn: cut off, or with zeros where it was not written.
Result<RecoveryFiles> ReadRecoveryFiles(leveldb::Env* env, const std::string& dir,
                                        const std::vector<std::string>& names, bool judge_last_record);

}  // namespace picket
