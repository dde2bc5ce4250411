// CLUSTER_STATUS and the metric picket_check_failures: gathers the facts that verdict.h judges. Its cost grows with the
// number of servers only. Runs on the master's executor.
#pragma once

#include <functional>

#include "common/obs/metrics.h"
#include "master/admin/disk_service.h"
#include "master/admin/gateway_list.h"
#include "master/health/activity_service.h"
#include "master/security/principals.h"
#include "master/status/port_probe.h"
#include "master/status/standby_probe.h"
#include "master/status/verdict.h"
#include "master/store/metadata_scrubber.h"
#include "master/txn/metadata_room.h"
#include "proto/machines.pb.h"

namespace picket {

class StatusService {
 public:
  static constexpr Nanos kPatience = 500ms;  // for a new count of the chunks, and again for the standbys

  struct Sources {
    const MetaStore& store;
    const Serving& serving;
    const MetadataRoom& room;
    const MetadataScrubber& scrubber;
    const SafeMode& safe_mode;
    const ServerTable& servers;
    const DiskService& disks;
    const Repairer& repairer;
    const Principals& principals;
    const GatewayList& gateways;
    const ClusterReport& report;
    const ActivityService& activity;
    ChunkCensus& census;
    const Status& audit_log;
    uint64_t etcd_quota;
    size_t servers_for_a_write;
    std::function<proto::GroupStatusResponse()> group;           // returns an empty one for a single master
    std::function<Result<proto::GroupMembership>()> membership;  // likewise
    std::function<ClusterFacts::Backups()> backups;
  };
  StatusService(Env& env, Sources sources) : env_(env), in_(std::move(sources)), standbys_(env), ports_(env) {}

  // Before server->Start.
  void Register(RpcServer* server);
  Task<> Measure(MetricsPage* page);
  // Runs all the time, because a port that drops packets takes longer to detect than a request may wait.
  Task<> ProbePorts();

 private:
  Task<Result<proto::ClusterStatusResponse>> Serve(bool with_gateways);
  Task<ClusterFacts> Gather();
  std::map<std::string, PortProbe::Target> RunningServers(const proto::GroupStatusResponse& group) const;
  void AddPorts(ClusterFacts* facts) const;
  void AddMaster(ClusterFacts* facts) const;
  void AddGroup(ClusterFacts* facts) const;
  void AddChunkservers(ClusterFacts* facts) const;
  void AddGateways(ClusterFacts* facts) const;
  void AddCertificates(ClusterFacts* facts) const;

  Env& env_;
  const Sources in_;
  StandbyProbe standbys_;
  PortProbe ports_;
};

}  // namespace picket
