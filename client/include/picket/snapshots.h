// Files and trees as they were.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace picket::client {

struct Snapshot {
  std::string path;        // of what it is
  std::string name;
  std::string content;     // the path that it is read at: below ".snapshot"
  int64_t made_at_ns = 0;  // since the Unix epoch
};

struct SnapshotChange {
  enum class Kind : uint8_t { kModified, kCreated, kDeleted, kRenamed };
  Kind kind = Kind::kModified;
  // Relative to the compared path, which is "". Directories above it have their names of the earlier state.
  std::string path;
  std::string target;  // of kRenamed
  bool directory = false;
};

struct SnapshotDiffPage {
  std::vector<SnapshotChange> changes;
  std::string cursor;  // not empty: another page follows, even if this one is empty
};

}  // namespace picket::client
