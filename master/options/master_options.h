// The settings of a master, from which each of its parts takes its own.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "common/obs/audit_log.h"
#include "master/options/backup_options.h"
#include "master/options/group_options.h"

namespace picket {

class MetaStore;

struct MasterOptions {
  std::string dir;  // made by InitMaster
  Endpoint listen{"127.0.0.1", 7400};
  Endpoint advertise;                 // where others reach it; empty host or port 0: as listened on
  uint64_t cache_bytes = 256 << 20;   // of metadata, in memory
  uint64_t memory_budget = 1 << 30;   // for requests and unsent responses
  uint64_t disk_reserve = 256 << 20;  // with less room on its disk the master changes nothing; 0: until a write fails
  Nanos metadata_scrub_period = 24h;  // in which the metadata are read again; 0: never
  uint64_t metadata_scrub_bandwidth = 8 << 20;  // bytes per second; 0: no limit

  Nanos lease = 60s;          // primary leases
  Nanos heartbeat = 3s;       // asked of chunkservers
  Nanos suspect_after = 15s;  // of silence: no new replicas
  Nanos dead_after = 60s;     // of silence: its replicas count as lost
  Nanos soft_limit = 60s;     // write sessions: another client may claim the file after it
  Nanos hard_limit = 20min;   // the master recovers the file by itself after it
  Nanos lock_delay = 60s;     // after a lock was not released: nobody gets it
  Nanos trash_retention = 72h;
  Nanos read_grace = 0s;       // a deleted or replaced file stays readable; picket-master sets 5 min
  Nanos watch_retention = 1h;  // of the events that watches read
  uint64_t watch_retention_size = 256 << 20;
  Nanos token_key_rotation = 8h;  // of the keys that sign client tokens

  // Who may do everything (access.h): this user, "" = whoever asks without a name; and the members of a group.
  std::string superuser;
  std::string supergroup;

  uint32_t default_replication = 3;
  uint32_t min_write_replicas = 2;  // of files with a higher goal; a write goes on with that many
  uint64_t default_chunk_size = 64 << 20;
  uint64_t max_snapshots = 65'536;         // only tests change it
  uint64_t max_uploads_per_user = 10'000;  // multipart uploads of the S3 interface
  Nanos upload_idle_limit = 7 * 24h;
  Nanos s3_expiry_day = 24h;
  Nanos age_clock_day = 24h;  // only tests change it

  double safemode_threshold = 0.999;  // of the chunks that must exist, until which a start is not over
  Nanos safemode_extension = 30s;     // and so much longer

  Nanos gc_interval = 2s;
  Nanos stale_interval = 10s;                  // between two looks for replicas that count for nothing
  Nanos stale_settle = 60s;                    // they are left alone at least that long
  Nanos orphan_grace = 1h;                     // and those of unknown chunks that long
  uint64_t repair_max_clones = 10'000;         // copies under way; 0: nothing is copied
  uint64_t repair_max_clones_per_server = 64;  // from each, and to each
  uint64_t repair_bandwidth = 64 << 20;        // bytes per second of one copy; 0: no limit
  Nanos repair_grace = 30s;                    // after a server is dead, before its chunks are copied
  Nanos excess_settle = 60s;                   // replicas beyond the goal are left alone that long
  Nanos coding_interval = 10s;                 // the shortest pause between two passes over the coding policies
  uint64_t coding_max_conversions = 16;        // under way; 0: nothing is converted
  uint64_t coding_max_conversions_per_server = 2;
  uint64_t coding_bandwidth = 64 << 20;  // bytes per second that one server reads for one conversion; 0: no limit
  Nanos gc_settle = 20s;                 // deleted chunks keep their record at least that long

  Nanos certificate_lifetime = 24h * 90;
  Nanos token_renew_interval = 24h;
  Nanos token_max_lifetime = 24h * 7;
  int64_t max_tokens_per_user = 10'000;

  Nanos write_probe_interval = 0s;                // 0: no probes; picket-master sets 30 s
  bool requires_encryption = false;               // at rest, of all servers
  std::vector<std::string> self_encrypting = {};  // see ExamineDirectory
  AuditOptions audit;
  BackupOptions backup;
  int64_t archive_copies = 0;            // chunkservers that keep the metadata archive; picket-master sets 3
  uint64_t archive_log_size = 64 << 20;  // a new base is written when the log exceeds both this and the base

  GroupOptions group;
  // Only for a member of a group, which needs both. Its term is over, or it must open its metadata anew: tear down the
  // Env, and start a new Master.
  std::function<void()> restart;
  // It can never serve again, for example because the group is dissolved.
  std::function<void(Error)> quit;

  // For the simulator's checkers, which add a batch hook. Called once, before the store is opened.
  std::function<void(MetaStore&)> on_store;
  // For tests: see TaskRunner::StepHook.
  std::function<Status(const std::string&)> before_task_step;
};

inline constexpr uint16_t kMasterPort = 7400;
// In the master's directory; chunkservers need a copy of it at their init.
inline constexpr std::string_view kSecretFile = "cluster.secret";
inline constexpr std::string_view kMetadataDir = "meta";  // in the same

// Where others reach a master that listens on `port`.
inline Endpoint Advertised(const MasterOptions& o, uint16_t port) {
  Endpoint advertised = o.advertise.host.empty() ? o.listen : o.advertise;
  if (advertised.port == 0 || o.advertise.host.empty()) advertised.port = port;
  return advertised;
}

}  // namespace picket
