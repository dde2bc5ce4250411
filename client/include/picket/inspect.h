// How files are, chunk by chunk, and why: what `picket fsck` and `picket explain` show.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "picket/admin.h"

namespace picket::client {

// In the order of gravity. Of a file the worst of its chunks and its write session.
enum class Health : uint8_t {
  kHealthy,
  kBeingWritten,   // and all is well
  kUnderGoal,      // it can be read; replicas are lacking
  kStuck,          // nobody can read or close it before somebody else does something
  kMissing,        // nobody has it now; servers that are away may
  kLost,           // nobody has it, whoever comes back
  kContradictory,  // replicas contradict what was acknowledged: nothing of it is changed any more
};
inline constexpr size_t kHealths = 7;
std::string_view HealthName(Health health);

struct FsckOptions {
  // Files that are kUnderGoal or worse are named always, with their chunks that are.
  bool all_files = false;
  bool open_files = false;
  bool all_chunks = false;
  std::vector<std::string> gone;    // ids of servers that are away and will not come back
};
struct ChunkCheck {
  ChunkInfo chunk;                  // with every replica
  Health health = Health::kHealthy;
  std::string reason;               // and what is done about it; empty: it is well
};
struct FileCheck {
  std::string path;
  uint64_t inode = 0;
  uint64_t length = 0;
  uint32_t replication = 0;
  uint64_t chunk_size = 0;
  uint64_t chunk_count = 0;
  Health health = Health::kHealthy;  // so far
  std::string reason;               // of its write session
  std::vector<ChunkCheck> chunks;
  bool continued = false;           // the file that the page before ended with
};
struct FsckTotals {
  uint64_t directories = 0;
  uint64_t bytes = 0;               // lengths of files
  uint64_t files[kHealths] = {};    // by Health
  uint64_t chunks[kHealths] = {};
  uint64_t replicas = 0;            // that hold their chunk's content
  uint64_t goals = 0;               // sum of the goals of chunks
  uint64_t chunks_above_goal = 0;
  uint64_t chunks_in_one_rack = 0;  // of those at their goal, when there are others
  uint64_t open_files = 0;
  uint64_t chunks_misreplicated = 0;  // at their goal, and could be spread over more racks or hosts
  uint64_t chunks_on_one_host = 0;    // of those, with all replicas on one host when there are others
  CodingProgress coding = {};
  // Coded chunks count here, and not in `replicas` and `goals`.
  uint64_t fragments = 0;
  uint64_t fragment_goals = 0;
  uint64_t chunks_misplaced = 0;  // at their goal, but they survive the loss of fewer hosts or racks than they should
  // The trash, when the root is checked. The other totals leave it out.
  uint64_t trash_chunks_unreadable = 0;
  uint64_t trash_chunks_at_risk = 0;  // under their goal, or misplaced
};
struct FsckPage {
  std::vector<FileCheck> files;
  FsckTotals totals;                // of this page: they add up
  std::string cursor;               // for the next page; empty: this was the last one
  std::string warning;              // what makes the verdict a preliminary one
};

// A replica that a chunkserver has in quarantine.
struct SetAside {
  uint64_t chunk = 0;
  std::string server;
  std::string name;
};
struct SetAsideReplicas {
  std::vector<SetAside> replicas;
  uint32_t not_searched = 0;        // chunkservers that did not answer in time
};

// Why a file, a chunk or a chunkserver is in its state.
struct Explanation {
  struct Fact {
    std::string name;
    std::string value;
  };
  struct Replica {
    std::string server;
    std::string address;
    std::string state;
    uint64_t version = 0;
    uint64_t length = 0;
    bool counts = false;
    std::string reason;
  };
  struct Step {
    std::string command;
    std::string effect;
  };
  std::string kind;                 // "directory", "file", "chunk", "chunkserver"
  std::string name;
  std::string state;                // one line
  std::vector<Fact> facts;
  std::vector<std::string> reasons;
  std::vector<Replica> replicas;
  std::vector<Step> steps;          // what would change it
};

}  // namespace picket::client
