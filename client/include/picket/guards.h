// Guards: directories that only the holder of a lock can change (docs/fencing-jobs.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace picket::client {

struct Guard {
  std::string path;     // the directory
  std::string lock;     // the lock file
  bool arming = false;  // it refuses new changes, but writers from before may remain
  std::string set_by;
  int64_t set_at_ns = 0;  // since the Unix epoch
  bool held = false;      // somebody holds the lock exclusively
  std::string holder;     // for people to read
  // Rises by one with each exclusive grant of the lock, so a holder can tell whether another has come between.
  uint64_t times_locked = 0;
  bool suspended = false;  // since a restore of the metadata, nobody gets the lock until it is reset
};

struct GuardPage {
  std::vector<Guard> guards;  // in no particular order; it may be empty before the end
  uint64_t next = 0;          // the cursor of the next page; 0 at the end
};

// The highest LockOptions::token with which a path has been locked.
struct LockMark {
  std::string lock;
  uint64_t token = 0;
  bool suspended = false;  // it predates a restore, so nobody gets the lock until it is reset
};

struct LockMarkPage {
  std::vector<LockMark> marks;
  std::string next;  // the cursor of the next page; empty at the end
};

}  // namespace picket::client
