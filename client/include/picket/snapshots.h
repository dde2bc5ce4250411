// Files and trees as they were.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "picket/status.h"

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

// The counts are of names.
struct SnapshotRestore {
  struct Failure {
    std::string path;
    Error error;
  };
  uint64_t restored = 0;
  uint64_t trashed = 0;
  uint64_t reassigned = 0;  // only a superuser could have given them their former owner or group
  uint64_t failed = 0;
  std::vector<Failure> failures;  // the first 100
  // A setting that an entry had and did not get back, such as a quota or public reading.
  struct Omission {
    std::string path;
    std::string setting;  // for people
  };
  uint64_t omitted = 0;
  std::vector<Omission> omissions = {};  // the first 100
};

}  // namespace picket::client
