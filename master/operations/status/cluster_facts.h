// The input of the checks of `picket cluster status`.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/obs/background_tasks.h"
#include "master/operations/archive/archive_status.h"
#include "master/operations/health/chunk_census.h"
#include "master/operations/status/encryption_survey.h"
#include "proto/events.pb.h"
#include "proto/gateways.pb.h"
#include "proto/group.pb.h"

namespace picket {

// What the active master knows. Times are Unix times, and a text that describes a problem is empty if there is none.
struct ClusterFacts {
  // A running server other than the active master.
  struct Peer {
    std::string name;  // "gateway 10.0.0.7:8020"
    std::string software;
    int64_t clock_offset_ms = 0;
  };
  struct Certificate {
    std::string holder;
    int64_t issued_ns = 0;
    int64_t expires_ns = 0;
  };
  struct Backups {
    int64_t last_ns = 0;       // 0: this master knows of none
    Nanos period{};            // 0: no schedule
    std::string failure = {};  // of the last scheduled attempt
  };

  // What safe mode waits for.
  enum class SafeModeCause : uint8_t { kStartup, kOperator, kAbsentServers, kLostChunks };

  int64_t now_ns = 0;
  proto::ActivityResponse activity;  // `cluster`, the totals of the chunkservers, and those that are missed

  std::string not_active;  // its tenure has lapsed
  std::string read_only;
  std::string disk_problem;
  std::string history_lost;
  std::string safe_mode;
  SafeModeCause safe_mode_cause = SafeModeCause::kStartup;
  std::string metadata_scrub;
  std::string audit_log;
  std::optional<uint64_t> metadata_free_bytes;
  Backups backups;
  ArchiveStatus archive;
  // Where the masters that could serve and the current copies of the archive are.
  size_t metadata_hosts = 0;
  size_t metadata_racks = 0;
  std::string unsaved_authority;
  size_t failing_schedules = 0;
  std::string expiry_summary;
  std::vector<std::string> expiry_problems;
  std::string deletion_delay;  // by the safe clock
  std::string suspended_locks;
  std::vector<std::string> volume_problems;
  size_t mirrors_behind = 0;  // of superusers
  size_t user_mirrors_behind = 0;

  std::optional<ChunkCensus::Counts> census;
  Nanos census_age{};
  std::string census_problem;
  bool census_lacks_changes = false;
  bool census_is_outdated = false;  // among those changes is the loss or the return of replicas
  ClusterLayout layout;
  uint64_t chunks_with_last_replica = 0;
  uint64_t blocked_repairs = 0;
  bool repair_is_off = false;
  Nanos repair_starts_in{};
  uint64_t waiting_recoveries = 0;  // files
  std::vector<BackgroundTasks::Trouble> task_troubles;
  std::vector<std::string> server_task_troubles;  // of chunkservers
  std::vector<std::string> scrub_problems;
  std::vector<std::string> disk_problems;
  std::vector<std::string> slow_disks;
  std::vector<std::pair<std::string, proto::Space::Damage>> damage;  // with the name of the server
  EncryptionSurvey encryption;
  // The missed servers that count as dead because their last disk has failed, each with its finding.
  std::map<ServerId, std::string> without_disk;
  size_t servers_in_service = 0;   // and live
  size_t servers_for_a_write = 0;  // at the default replication
  size_t default_replication = 0;
  uint64_t default_chunk_size = 0;
  size_t servers_with_room = 0;                 // of those in service, for a chunk of that size
  std::vector<std::string> full_servers;        // some of those that lack the space, each with its reason
  std::vector<std::string> unwritable_servers;  // those whose disks fail instead, each with its reason
  uint64_t unwritable_bytes = 0;                // the size of such disks, if they report no free space
  std::vector<std::string> vanished_servers;    // not suspect yet, but their port and their heartbeats have both ceased
  std::vector<std::string> unreported_servers;  // live, but they have not reported their replicas for long
  std::map<ServerId, ServerId> successors;      // of the servers that another has replaced at their address

  std::map<std::string, std::string> unreachable;  // the error, by the name of the Peer
  size_t untested_ports = 0;
  std::vector<std::string> ended_servers;  // not suspect yet, but no longer at their address; each with its finding
  size_t silent_servers = 0;               // they do not answer, but their replicas still count
  std::optional<size_t> probes_passed;     // servers; nothing if test writes are off
  std::vector<std::string> probe_failures;
  std::vector<std::string> writer_failures;
  std::vector<std::string> stalling_servers;  // live, but writers' new replicas keep timing out there

  proto::GroupStatusResponse group;                    // empty for a single master
  std::vector<std::string> joining_masters;            // admitted, but not in `group`
  std::map<std::string, std::string> silent_standbys;  // by address, with the cause; etcd still lists them
  std::vector<proto::GroupStatusResponse> standbys;    // their own answers
  uint64_t etcd_quota = 0;
  std::vector<proto::KnownGateway> gateways;
  std::vector<std::string> gateway_problems;  // of running ones
  std::vector<Peer> peers;
  std::vector<std::string> wrong_clocks;  // of absent chunkservers
  std::vector<Certificate> certificates;
  std::map<std::string, proto::S3Certificate> s3_certificates;  // by the name of the Peer
  std::optional<int64_t> ca_expires_ns;                         // of the CA that lasts longest
};

}  // namespace picket
