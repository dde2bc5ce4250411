// Brings back a file or a tree from a snapshot, with one RESTORE_ENTRY for each entry that differs. It deletes nothing
// for good: what is in the way goes to the trash.
//
// It first has the master check each entry, and changes nothing if a quota, a guard or another snapshot would stop it
// (I1041). Under a quota it then clears the whole tree of what differs, so that nothing counts twice meanwhile.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "client/core/file_system.h"

namespace picket::snapshots {

// See client::SnapshotRestore.
struct RestoreSummary {
  uint64_t restored = 0;
  uint64_t trashed = 0;
  uint64_t reassigned = 0;
  uint64_t failed = 0;
  std::vector<std::pair<std::string, Error>> failures;
  uint64_t omitted = 0;
  std::vector<std::pair<std::string, std::string>> omissions;
};

// It goes on after a lack of rights or a conflict below the top. Any other error ends it.
Task<Result<RestoreSummary>> Restore(FileSystem* files, std::string source, std::string target, bool overwrite);

}  // namespace picket::snapshots
