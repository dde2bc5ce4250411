// What a cluster says of itself: chunks and replicas, servers, who holds which file, what is in quarantine.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "picket/coding.h"

namespace picket::client {

struct ReplicaInfo {
  std::string server;               // id, 16 hex digits
  std::string address;
  std::string rack;
  uint64_t version = 0;
  uint64_t generation = 0;
  uint64_t length = 0;
  std::string state;                // "open", "sealed", "corrupt", …
  bool counted = false;             // one of those that hold the chunk's committed content
  std::string worth;                // as the master judges it; empty: as `counted` says
  // Readers may use it. Of a coded chunk, look at this: `counted` is set only as often as its replication factor says.
  bool readable = false;
  uint64_t fragment = 0;            // not 0: the server has this fragment, and `length` is the whole chunk's
  uint32_t fragment_index = 0;
};
struct ChunkInfo {
  uint64_t id = 0;
  uint64_t index = 0;
  uint64_t version = 0;
  uint64_t minted = 0;
  uint64_t generation = 0;
  uint64_t length = 0;
  bool sealed = false;
  uint32_t digest = 0;
  std::string primary;              // server id; empty: none
  uint32_t lease_left_ms = 0;
  std::string path;                 // of the file; empty for garbage
  std::vector<ReplicaInfo> replicas;
  uint32_t snapshot_replication = 0;  // from Chunks: the factor that a snapshot keeps, if above the file's
  std::optional<ChunkCoding> coding = {};
  uint64_t fragment_of = 0;         // from DescribeChunk: it is fragment `index` of this chunk
};

struct ServerInfo {
  std::string id;
  std::string address;
  std::string rack;
  std::string state;                // "live", "suspect", "dead"
  std::string duty;                 // "in service", "decommissioning", "decommissioned", "maintenance"
  std::string software;
  uint64_t incarnation = 0;
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t replica_count = 0;
  uint64_t replica_bytes = 0;
  int64_t last_heartbeat_ms_ago = 0;
  uint32_t epoch_mark = 0;
};
struct ClusterInfo {
  std::string master;               // its address, as it advertises it
  std::string cluster_id;
  uint32_t epoch = 0;
  uint64_t epoch_nonce = 0;
  uint64_t revision = 0;
  std::string software;
  std::string state;
  int64_t uptime_ms = 0;
  uint64_t inode_count = 0;
  uint64_t chunk_count = 0;
  uint64_t open_files = 0;
  uint64_t chunks_under_goal = 0;
  uint64_t chunks_missing = 0;
  uint64_t garbage_chunks = 0;
  std::vector<ServerInfo> servers;
  CodingTotals coded = {};
  bool chunks_counted = true;     // false: the figures of chunks are not known yet
  uint64_t chunks_misplaced = 0;  // see FsckTotals
  // Of the live servers in service. A file system that several of them share counts once.
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t replica_bytes = 0;
};

// ---- safe mode -------------------------------------------------------------------------------------

struct MissingChunk {
  uint64_t chunk = 0;
  std::string path;
  std::vector<std::string> last_on;  // ids of servers that had it since this master started
};
struct SafeModeInfo {
  std::string mode;                  // "off", "starting", "manual"
  std::string reason;                // one line: what it waits for
  uint64_t chunks = 0;               // that must exist; this and the following only until the start is over
  uint64_t reported = 0;             // of them, with a replica
  uint64_t needed = 0;               // reported ones, to end
  double threshold = 0;
  uint32_t extension_left_ms = 0;    // once enough are reported
  uint64_t missing_count = 0;
  std::vector<MissingChunk> missing;        // the first of them
  std::vector<ServerInfo> absent_servers;   // known, and not live, or not reported in full
};
enum class SafeModeAction { kGet, kEnter, kLeave, kForceExit };

// ---- who holds a file ------------------------------------------------------------------------------

struct LeaseHolder {
  std::string client;               // id, 16 hex digits
  std::string writer_id;            // of the logical writer, if it said one
  int64_t renewed_ms_ago = 0;
  std::string user = {};            // who opened the file, and from which address; "" if the master does not say
  std::string host = {};
};
// What a replica's server said in a lease recovery.
struct RecoveryAnswer {
  std::string server;
  std::string state;                // "waiting", "answered", "failed", "gone"
  bool clean = false;
  uint64_t version = 0;
  uint64_t length = 0;
  bool sealed = false;
  uint64_t sealed_generation = 0;
  std::string error;
};
struct LeaseInfo {
  std::string path;                 // of a pending overwrite: the name it will take
  bool pending = false;             // it has no name yet: it takes its own at close
  uint64_t inode = 0;
  std::string mode;                 // "exclusive", "record_append", "shared_lock"
  bool lock = false;
  uint64_t generation = 0;
  std::vector<LeaseHolder> holders;
  uint32_t soft_limit_ms = 0;
  uint32_t hard_limit_ms = 0;
  int64_t soft_left_ms = 0;         // negative: another client may claim the file
  int64_t hard_left_ms = 0;
  std::vector<uint64_t> open_chunks;  // those that are not sealed
  uint64_t open_chunk = 0;          // of these the one that a recovery tells of, or the first; 0: none
  // Recovery, while one is under way.
  bool recovering = false;
  uint64_t attempt = 0;
  uint64_t recovery_version = 0;
  uint32_t attempts = 0;
  std::string phase;                // "asking", "waiting", "finishing", "committing", "stopped"
  std::string reason;               // why it began
  std::string waiting_for;          // empty: nobody
  std::string stalled_holder;       // who held the file before; empty: nobody
  std::vector<RecoveryAnswer> answers;
};

// ---- repair ----------------------------------------------------------------------------------------

struct RepairQueueInfo {
  std::string priority;
  uint64_t chunks = 0;              // that wait for their turn
};
struct CloneInfo {
  uint64_t chunk = 0;
  std::string path;
  std::string source;               // server ids
  std::string target;
  uint64_t length = 0;
  int64_t running_ms = 0;
  std::string priority;
};
struct BlockedRepair {
  uint64_t chunk = 0;
  std::string path;
  std::string reason;
};
// How sealed chunks are brought back to their goal. The counts are since the master started.
struct RepairInfo {
  std::string state;                    // "running", or what keeps the master from it
  std::vector<RepairQueueInfo> queues;  // most urgent first
  std::vector<CloneInfo> clones;        // under way
  uint64_t blocked_count = 0;           // that cannot be repaired now
  std::vector<BlockedRepair> blocked;   // the first of them
  uint64_t clones_done = 0;
  uint64_t clones_failed = 0;
  uint64_t clones_cancelled = 0;
  uint64_t bytes_copied = 0;
  uint64_t excess_removed = 0;
  uint64_t starts_in_ms = 0;            // what is left of the wait after the master's start; 0 once it is over
  ConversionInfo conversion = {};
};

// ---- servers out of service, and their load --------------------------------------------------------

// Why a chunk needs a server that is to go.
struct HeldChunk {
  uint64_t chunk = 0;
  std::string path;
  std::string reason;
};
struct ServerDutyInfo {
  std::string id;
  std::string address;
  std::string rack;
  std::string state;                // as ServerInfo has it, or "not registered"
  std::string duty;
  int64_t since_ns = 0;             // wall clock; 0 in service
  int64_t until_ns = 0;             // the end of its maintenance
  bool may_stop = false;            // nothing is lost, and no write is held up, when it is stopped now
  std::string progress;             // one line: what is left to do
  uint64_t held_count = 0;          // chunks that need it still
  uint64_t held_bytes = 0;
  uint64_t open_count = 0;          // of them, being written
  std::vector<HeldChunk> held;      // the first of them
  bool too_few_servers = false;     // the decommission cannot end with the servers that remain; `progress` says why
};
enum class ServerAction {
  kDecommission,
  kMaintain,
  kRecommission,
  kForget,  // one that was decommissioned and is gone; kConflict: it may be needed
};

struct ServerLoad {
  std::string id;
  std::string address;
  std::string rack;
  uint64_t total_bytes = 0;
  uint64_t replica_bytes = 0;
  int64_t excess_bytes = 0;         // beyond the average; negative: it could take so many
  bool within = false;              // of the threshold
};
struct BalanceInfo {
  std::string state;                // one line
  double average = 0;               // part of the space that replicas take
  bool balanced = false;            // every server is within the threshold
  bool finished = false;            // balanced, or nothing more can be moved
  uint64_t moving = 0;              // chunks under way
  uint64_t moved = 0;               // since it began
  uint64_t moved_bytes = 0;
  std::vector<ServerLoad> servers;  // the fullest first
};
enum class BalanceAction { kPlan, kRun, kStop };

// ---- replicas that are set aside -------------------------------------------------------------------

struct QuarantineEntry {
  std::string name;
  uint64_t chunk = 0;
  uint64_t version = 0;
  uint64_t generation = 0;
  uint64_t bytes = 0;
  int64_t since_ns = 0;
  std::string reason;
  bool last_hope = false;           // its chunk has no counted replica: kept without limit
  std::string path;
  std::string refused;              // why it was not touched; empty: it was
};

// Replicas that this cluster's history did not make: after an older copy of the metadata was started.
struct AdoptItem {
  uint64_t chunk = 0;
  std::string path;
  std::string server;
  uint64_t version = 0;
  uint64_t minted = 0;
  uint64_t length = 0;
  std::string state;
  std::string action;               // what is done with it, or why nothing
};
struct AdoptReport {
  bool history_lost = false;        // the master had stopped
  uint32_t epoch = 0;               // that it serves in now, or would
  std::vector<AdoptItem> replicas;
};

}  // namespace picket::client
