// The highest part of an active master: its port, security, health, the operators' commands, backups and restores.
// It answers the calls that the lower parts make upwards.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "common/identity/data_dir.h"
#include "common/rpc/server.h"
#include "common/security/peer_gate.h"
#include "master/metadata/tasks/metadata_scrubber.h"
#include "master/operations/admin/backup_schedule.h"
#include "master/operations/admin/backup_service.h"
#include "master/operations/admin/clock_service.h"
#include "master/operations/admin/disk_service.h"
#include "master/operations/admin/gateway_list.h"
#include "master/operations/admin/mend_service.h"
#include "master/operations/admin/quarantine_service.h"
#include "master/operations/admin/repair_service.h"
#include "master/operations/admin/safe_mode_service.h"
#include "master/operations/admin/scrub_service.h"
#include "master/operations/admin/server_admin.h"
#include "master/operations/admin/user_limits.h"
#include "master/operations/archive/archiver.h"
#include "master/operations/disaster/adopt_chunks.h"
#include "master/operations/disaster/adopt_copies.h"
#include "master/operations/disaster/adopt_fragments.h"
#include "master/operations/disaster/adopt_leftovers.h"
#include "master/operations/disaster/adopt_service.h"
#include "master/operations/disaster/lost_and_found.h"
#include "master/operations/disaster/recordless_chunks.h"
#include "master/operations/disaster/restore_finisher.h"
#include "master/operations/disaster/security_recovery.h"
#include "master/operations/gate/caller_gate.h"
#include "master/operations/group/member.h"
#include "master/operations/health/activity_service.h"
#include "master/operations/health/chunk_census.h"
#include "master/operations/health/cluster_report.h"
#include "master/operations/health/event_service.h"
#include "master/operations/health/explain_service.h"
#include "master/operations/health/fsck_service.h"
#include "master/operations/health/health_view.h"
#include "master/operations/health/master_metrics.h"
#include "master/operations/health/quarantine_search.h"
#include "master/operations/health/unadopted_replicas.h"
#include "master/operations/machines/machine_service.h"
#include "master/operations/security/certificate_service.h"
#include "master/operations/security/delegation_service.h"
#include "master/operations/security/principals.h"
#include "master/operations/security/security_admin.h"
#include "master/operations/status/backlog_sampler.h"
#include "master/operations/status/status_service.h"
#include "master/operations/status/top_users.h"
#include "master/operations/watch/event_log.h"
#include "master/operations/watch/name_grants.h"
#include "master/operations/watch/name_lease_service.h"
#include "master/operations/watch/watch_service.h"
#include "master/upkeep/upkeep.h"

namespace picket {

class Operations final : MetadataUpcalls, ChunksUpcalls, WritingUpcalls {
 public:
  // What the process has as a standby too.
  struct Process {
    const DataDir& dir;
    AuditLog& audit;
    MetadataScrubber& metadata_scrubber;
    SecurityView& security;
    CertificateAuthority& authority;
    Member* member;  // null for a single master
  };
  // Connects the lower parts to itself.
  Operations(Env& env, const MasterOptions& o, const Process& process, Metadata& m, Chunks& c, Writing& w, Upkeep& u);

  // In this order. Load changes no file, and Begin needs the loaded metadata to be durable.
  Task<Status> Load();
  Task<Status> Begin();
  // Registers its handlers and opens the port. The lower parts must have registered theirs.
  Status Serve(const MasterOptions& o);
  void AddTasks(TaskRunner* tasks);

  Task<> Measure(MetricsPage* page);
  Task<bool> AwaitArchived() override;

 private:
  Status MayChange(proto::Method method) const override;
  void OnActivity(const Server& from, const std::string& figures) override { activity.OnHeartbeat(from, figures); }
  Status CheckNotLost(ChunkId chunk) const override { return health.CheckNotLost(chunk); }
  std::string ReasonToEnd(const SessionTable::Session& session) const override {
    return security_admin.ReasonToEnd(session);
  }
  std::string ReasonToDetach(const record::Attachment& attachment) const override {
    return security_admin.ReasonToDetach(attachment);
  }

  void Register();
  // The two gates of every request: before it is parsed, and after.
  Status AdmitPeer(const RpcRequest& request);
  Status AdmitCaller(RpcRequest& request);
  RpcServer::Preloader MakePreloader();
  proto::GroupStatusResponse GroupStatus() const;
  std::set<std::string> MasterHosts() const;
  Result<ArchiveKey> CurrentArchiveKey();
  // Of all masters, for clients; empty if this one does not know its own.
  std::string Addresses() const;

  Env& env_;
  const Process process_;
  Metadata& metadata_;
  Chunks& chunks_;
  Writing& writing_;
  Endpoint advertised_;
  std::optional<std::pair<std::string, ArchiveKey>> archive_key_;  // with the ID of its CA

 public:
  // Security.
  Principals principals;
  CertificateService certificates;
  SecurityAdmin security_admin;
  DelegationService delegation;
  MachineService machines;
  // Watches and name leases.
  NameLeases name_leases;
  NameObserver name_observer;
  NameGrants name_grants;
  NameLeaseService name_lease_service;
  EventLog events;
  WatchService watches;
  // Health.
  UnadoptedReplicas unadopted;
  HealthView health;
  ChunkCensus census;
  QuarantineSearch search;
  FsckService fsck;
  ExplainService explain;
  ClusterReport report;
  FencingEventService fencing_events;
  // Operators' commands.
  GatewayList gateways;
  RepairService repair_service;
  QuarantineService quarantine;
  MendService mend;
  SafeModeService safe_mode_service;
  ServerAdmin server_admin;
  DiskService disks;
  BackupService backups;
  BackupSchedule backup_schedule;
  Archiver archiver;
  ScrubService scrub;
  // Restore.
  ChunkAdopter chunk_adopter;
  FragmentAdopter fragment_adopter;
  CopyAdopter copy_adopter;
  RecordlessSurvey recordless;
  LostAndFound lost_and_found;
  LeftoverAdopter leftovers;
  AdoptService adopt;
  RestoreFinisher restore;
  SecurityRecovery security_recovery;
  // The port.
  FairScheduler scheduler;
  UserLimitService user_limits;
  RpcServer server;
  PeerGate peers;
  CallerGate callers;
  // Status.
  ActivityService activity;
  ClockService clocks{metadata_, chunks_.servers, chunks_.known, activity, advertised_};
  TopUsersService top_users;
  BacklogSampler backlogs;
  StatusService status;
  MasterMetrics metrics;
};

}  // namespace picket
