// Decides the checks of common/obs/health_checks.h, and the verdict that follows from them. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "master/health/chunk_census.h"
#include "proto/cluster_status.pb.h"
#include "proto/events.pb.h"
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

  int64_t now_ns = 0;
  proto::ActivityResponse activity;  // `cluster`, the totals of the chunkservers, and those that are missed

  std::string not_active;  // its tenure has lapsed
  std::string read_only;
  std::string history_lost;
  std::string safe_mode;
  std::string metadata_scrub;
  std::string audit_log;
  std::optional<uint64_t> metadata_free_bytes;
  Backups backups;

  std::optional<ChunkCensus::Counts> census;
  Nanos census_age{};
  uint64_t chunks_with_last_replica = 0;
  uint64_t blocked_repairs = 0;
  std::vector<std::string> disk_problems;
  size_t servers_in_service = 0;   // and live
  size_t servers_for_a_write = 0;  // at the default replication

  std::map<std::string, std::string> unreachable;  // the error, by the name of the Peer
  size_t untested_ports = 0;

  proto::GroupStatusResponse group;          // empty for a single master
  std::vector<std::string> joining_masters;  // admitted, but not in `group`
  uint64_t etcd_quota = 0;
  std::vector<proto::KnownGateway> gateways;
  std::vector<Peer> peers;
  std::vector<Certificate> certificates;
  std::optional<int64_t> ca_expires_ns;  // of the CA that lasts longest
};

inline constexpr int kMaxFindingsPerCheck = 10;

// Everything but the list of gateways.
proto::ClusterStatusResponse JudgeCluster(const ClusterFacts& facts);

}  // namespace picket
