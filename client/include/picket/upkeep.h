// The upkeep of chunkservers: scrubbing, which finds rot before a reader does, and their disks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace picket::client {

// A replica that turned out to be corrupt, whoever noticed.
struct ScrubFinding {
  uint64_t chunk = 0;
  std::string path;                 // empty: its file is gone
  int64_t found_ns = 0;
  std::string what;
  int64_t healed_ns = 0;            // 0: not yet
  std::string healed_by;
};
struct ScrubInfo {
  std::string server;               // id, 16 hex digits
  std::string address;
  std::string error;                // the server did not answer: nothing below is known
  std::string state;                // one line
  int64_t pass_began_ns = 0;        // 0: no pass is under way
  uint64_t pass_replicas = 0;       // read so far in this pass
  uint64_t pass_bytes = 0;
  uint64_t left_bytes = 0;
  uint64_t bytes_per_second = 0;
  int64_t next_pass_ns = 0;         // when none is under way
  int64_t last_began_ns = 0;        // of the last whole pass; 0: there was none
  int64_t last_ended_ns = 0;
  uint64_t corrupt = 0;             // not healed yet
  uint64_t healed = 0;              // ever
  std::vector<ScrubFinding> findings;  // the newest first
};

struct DiskInfo {
  std::string path;
  std::string state;                // "serving", "full", "read-only", "unencrypted", "failed"
  std::string reason;               // why it is not serving
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t replica_count = 0;
  uint64_t replica_bytes = 0;
  std::string encryption = {};  // "fscrypt", "luks", "declared", "none" or "unknown"; empty if it was not examined
};
enum class DiskAction { kList, kAdd, kRemove };

}  // namespace picket::client
