// CLUSTER_STATUS and the metric picket_check_failures: gathers the facts that verdict.h judges. Its cost grows with the
// number of servers and of lease recoveries only. Runs on the master's executor.
#pragma once

#include <functional>

#include "common/obs/metrics.h"
#include "master/metadata/tasks/metadata_scrubber.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/metadata_room.h"
#include "master/operations/admin/disk_service.h"
#include "master/operations/admin/gateway_list.h"
#include "master/operations/admin/scrub_service.h"
#include "master/operations/health/activity_service.h"
#include "master/operations/security/principals.h"
#include "master/operations/status/clock_probe.h"
#include "master/operations/status/port_probe.h"
#include "master/operations/status/roll_call.h"
#include "master/operations/status/standby_probe.h"
#include "master/operations/status/verdict.h"
#include "master/operations/status/writer_reports.h"
#include "master/writing/guards/mirror_service.h"
#include "master/writing/objects/object_expiry.h"
#include "master/writing/recovery/recovery.h"
#include "proto/machines.pb.h"

namespace picket {

class StatusService {
 public:
  static constexpr Nanos kPatience = 500ms;  // for a new count of the chunks, and again for the standbys
  static constexpr Nanos kServerTaskPoll = 1min;
  static constexpr Nanos kLongestReport = 10min;

  struct Settings {
    uint64_t etcd_quota;
    size_t servers_for_a_write;
    size_t default_replication;
    uint64_t default_chunk_size;
    Nanos write_probe_interval;
    Nanos heartbeat;
    Nanos certificate_lifetime;
    bool repair_is_off;
  };
  struct Sources {
    const MetaStore& store;
    const Serving& serving;
    const MetadataRoom& room;
    const MetadataScrubber& scrubber;
    const SafeMode& safe_mode;
    const ServerTable& servers;
    const KnownServers& known;
    const DiskService& disks;
    const Repairer& repairer;
    const Recoverer& recoverer;
    const ObjectExpiry& expiry;
    const Principals& principals;
    const GatewayList& gateways;
    const ClusterReport& report;
    const ActivityService& activity;
    const BackgroundTasks& tasks;
    const BackgroundTasks& authority_tasks;
    ChunkCensus& census;
    ScrubService& scrub;
    const Status& audit_log;
    const ClusterSecret& secret;
    Orders& orders;
    const TokenKeys& keys;
    Settings settings;
    std::function<proto::GroupStatusResponse()> group;           // returns an empty one for a single master
    std::function<Result<proto::GroupMembership>()> membership;  // likewise
    std::function<ClusterFacts::Backups()> backups;
    std::function<ArchiveStatus()> archive;
    const MirrorService& mirrors;
    std::function<std::string()> suspended_locks;
    std::function<size_t()> failing_schedules;
    std::function<std::vector<std::string>()> volume_problems;
  };
  StatusService(Env& env, Sources sources) : env_(env), in_(std::move(sources)), standbys_(env), ports_(env) {}

  // Before server->Start.
  void Register(RpcServer* server);
  void SetOwnEncryption(const EncryptionWatch* watch) { own_encryption_ = watch; }
  Task<> Measure(MetricsPage* page);
  void AddTasks(TaskRunner* tasks);
  void NoteRequest(const RpcRequest& request) { writers_.Note(request); }

 private:
  Task<Result<proto::ClusterStatusResponse>> Serve(bool with_gateways);
  Task<ClusterFacts> Gather();
  std::map<std::string, PortProbe::Target> RunningServers(const proto::GroupStatusResponse& group) const;
  void AddPorts(ClusterFacts* facts) const;
  void AddCensus(Mono asked, ClusterFacts* facts) const;
  void AddSilentServers(ClusterFacts* facts) const;
  void AddMetadataSites(ClusterFacts* facts) const;
  void AddMaster(ClusterFacts* facts) const;
  void AddGroup(ClusterFacts* facts) const;
  void AddChunkservers(ClusterFacts* facts) const;
  void AddRoom(ClusterFacts* facts) const;
  void AddDirectories(ClusterFacts* facts) const;
  void AddEncryption(ClusterFacts* facts) const;
  void AddBackgroundWork(ClusterFacts* facts) const;
  void AddGateways(ClusterFacts* facts) const;
  void AddCertificates(ClusterFacts* facts) const;
  StepResult ProbePorts();
  StepResult ProbeWrites();
  StepResult WatchServerTasks();

  Env& env_;
  const Sources in_;
  const EncryptionWatch* own_encryption_ = nullptr;
  StandbyProbe standbys_;
  PortProbe ports_;
  ClockProbe clocks_{env_};
  RollCall roll_call_{env_, in_.servers, in_.orders};
  WriteProbe writes_{env_,
                     {in_.servers, in_.serving, in_.secret, in_.orders, in_.keys, in_.settings.write_probe_interval,
                      in_.settings.heartbeat, in_.settings.default_chunk_size}};
  WriterReports writers_{env_, in_.servers, writes_};
  std::vector<proto::ServerScrub> server_problems_;
};

}  // namespace picket
