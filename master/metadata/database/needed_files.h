// Knows which files a start of the database needs, and notices when another program has removed one. LevelDB keeps them
// open, so it would go on writing commits that no start can find (I1130).
//
// A file is forgotten before LevelDB removes it, so one that is missing and still known was not removed by LevelDB.
// Called by LevelDB on threads of its own, hence the lock.
#pragma once

#include <leveldb/env.h>

#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "common/base/error.h"

namespace picket {

class NeededFiles final : public leveldb::EnvWrapper {
 public:
  static constexpr size_t kTablesPerCheck = 4;

  // `names` are the entries of the database's directory `dir`.
  NeededFiles(leveldb::Env* env, const std::string& dir, const std::vector<std::string>& names);

  // Looks up the logs, the MANIFEST, CURRENT and the next kTablesPerCheck tables. kReadOnly names a missing one.
  Status Check();

  leveldb::Status NewWritableFile(const std::string& path, leveldb::WritableFile** out) override;
  leveldb::Status RemoveFile(const std::string& path) override;

 private:
  void Add(const std::string& path);

  std::mutex mutex_;  // of all below
  std::set<std::string> always_checked_;
  std::set<std::string> tables_;
  std::string last_checked_table_;
};

}  // namespace picket
