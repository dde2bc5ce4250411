// ACTIVITY, which the console polls, and the intake of what heartbeats say about traffic and refusals. Nothing here
// walks a table that grows with the number of files. Runs on the master's executor.
#pragma once

#include <map>
#include <string>

#include "common/rpc/server.h"
#include "master/chunks/servers/known_servers.h"
#include "master/metadata/events/fencing_log.h"
#include "master/metadata/events/traffic_history.h"
#include "master/operations/health/cluster_report.h"
#include "master/upkeep/replication/repairer.h"

namespace picket {
namespace proto {
class ActivityRequest;
class ActivityResponse;
class ServerActivity;
}  // namespace proto

class ActivityService {
 public:
  static constexpr size_t kMaxMissedNamed = 10;
  static constexpr size_t kMaxSlowDisks = 64;  // of one server
  static constexpr int kMaxRefusals = 64;      // of one heartbeat

  struct Sources {
    MetaStore& store;
    const Namespace& names;
    const SessionTable& sessions;
    const ServerTable& servers;
    const KnownServers& known;
    const Repairer& repairer;
    const RpcServer& server;
    ChunkCensus& census;
    ClusterReport& report;
  };
  ActivityService(Env& env, const Sources& sources, FencingLog& log, Nanos heartbeat)
      : env_(env), in_(sources), log_(log), heartbeat_(heartbeat), history_(env.Now()), own_time_(env.Now()) {}

  // Before server->Start.
  void Register(RpcServer* server);
  // `activity`: a serialised ServerActivity.
  void OnHeartbeat(const Server& server, const std::string& activity);
  // The totals of the chunkservers, and either all of them or the first few that are missed.
  void AddServers(bool all, proto::ActivityResponse* response) const;
  // By how much its clock is ahead of the master's; 0 if that is not known.
  int64_t ClockOffsetMsOf(ServerId server) const;
  // Of the live chunkservers: each one's ServerLoad, and a finding for each slow disk.
  std::vector<std::string> Loads() const;
  std::vector<std::string> SlowDisks() const;

 private:
  // A server's last report.
  struct Reported {
    Incarnation incarnation;
    Mono time;
    TrafficHistory::Amounts counters{};
    double read_rate = 0;
    double write_rate = 0;
    uint32_t disks = 0;
    int64_t clock_offset_ms = 0;
    uint64_t last_refusal = 0;
    uint64_t dropped_refusals = 0;
    std::string load = {};
    std::vector<std::string> slow_disks = {};
  };

  Task<Result<proto::ActivityResponse>> Serve(proto::ActivityRequest request);
  void RecordRefusals(ServerId server, const proto::ServerActivity& activity, Reported* reported);
  void CountOwnTraffic();
  void AddServer(proto::ServerReport report, bool all, proto::ActivityResponse* response) const;
  void AddSamples(proto::ActivityResponse* response) const;

  Env& env_;
  const Sources in_;
  FencingLog& log_;
  const Nanos heartbeat_;
  TrafficHistory history_;
  std::map<ServerId, Reported> reported_;  // at most ServerTable::kMaxServers
  TrafficHistory::Amounts own_counters_{};
  Mono own_time_;
};

}  // namespace picket
