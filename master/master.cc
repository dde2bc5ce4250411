#include "master/master.h"

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/methods.h"
#include "master/master_parts.h"
#include "master/metadata/txn/load_rows.h"
#include "master/operations/admin/chunk_size_support.h"
#include "master/operations/audit/request_audit.h"
#include "master/operations/gate/claims.h"
#include "master/operations/group/group_service.h"
#include "master/start_checks.h"
#include "master/tools/member_copy.h"

namespace picket {
namespace {

// It delays a heartbeat's response, and a stop.
constexpr Nanos kArchivePatience = 1s;

Task<> FlushThen(AuditLog* audit, std::function<void()> next) {
  co_await audit->Flush();
  next();
}

}  // namespace

Task<Result<ClusterSecret>> InitMaster(Env* env, std::string dir) {
  ClusterSecret secret = MintClusterSecret(*env);
  std::map<std::string, std::string> files;
  files[std::string(kSecretFile)] = FormatClusterSecret(secret);
  PICKET_CO_TRY(co_await InitDataDir(env, std::move(dir), "master", secret.cluster, ServerId(), std::move(files)));
  co_return secret;
}

Master::Master(Env& env, MasterOptions options) : env_(env), options_(std::move(options)) {}
Master::~Master() = default;

Task<Status> Master::Start() {
  PICKET_CHECK(base_ == nullptr);
  PICKET_CO_TRY(CheckOptions(options_));
  auto dir = co_await DataDir::Inspect(&env_, options_.dir, "master");
  if (!dir) co_return Fail(dir.error());
  auto secret = co_await LoadClusterSecret(&env_.fs(), dir->Path(kSecretFile));
  if (!secret) co_return Fail(secret.error());
  if (secret->cluster != dir->identity().cluster) {
    co_return Fail(Error(Code::kWrongCluster, dir->Path(kSecretFile) + " belongs to cluster " + secret->cluster +
                                                  ", but its directory belongs to " + dir->identity().cluster)
                       .WithNextStep("restore this directory's original cluster secret"));
  }
  auto expected = co_await ReadMetadataMarker(&env_.fs(), dir->path());
  if (!expected) co_return Fail(expected.error());
  auto group = co_await ReadGroupFile(&env_.fs(), dir->path());
  if (!group) co_return Fail(group.error());
  PICKET_CO_TRY(CheckMembership(options_, *group));
  base_ = std::make_unique<Base>(env_, options_, std::move(*dir), std::move(*secret));
  PICKET_CO_TRY(co_await base_->audit.Open());
  PICKET_CO_TRY(co_await base_->authority.Open());
  co_return co_await (*group ? StartMember(**group) : StartAlone(*expected));
}

Task<Status> Master::StartAlone(ExpectedMetadata expected) {
  parts_ = std::make_unique<Parts>(env_, options_, *base_);
  Parts& p = *parts_;
  PICKET_CO_TRY(co_await p.store.Prepare(expected));
  PICKET_CO_TRY(co_await LoadTables());
  // Everything that can refuse the start comes before the first change to the directory. The port is only tried here:
  // nothing may be served until the metadata are durable.
  PICKET_CO_TRY(env_.net().Listen(options_.listen));
  PICKET_CO_TRY(co_await DataDir::Claim(&env_, &p.dir));
  PICKET_CO_TRY(co_await p.store.Persist());
  if (expected != ExpectedMetadata::kAcknowledged) PICKET_CO_TRY(co_await WriteMetadataMarker(&env_.fs(), p.dir.path()));
  PICKET_CO_TRY(co_await p.security_admin.Begin());
  co_await p.registration.history().Start();
  RegisterSingleMaster(env_, &p.server, p.store, p.secret);
  PICKET_CO_TRY(Serve());
  p.room.WatchDirectory(p.dir.path(), p.secret.cluster);
  env_.Spawn(base_->authority.Run(&p.store, nullptr));
  env_.Spawn(p.metadata_scrubber.Run());
  co_return Status();
}

Task<Status> Master::StartMember(GroupFile group) {
  Base& b = *base_;
  PICKET_CHECK(options_.restart && options_.quit && options_.group.connect);
  Member::Options member{.group = options_.group,
                         .id = group.id,
                         .listen = options_.listen,
                         .address = Advertised(options_, options_.listen.port).ToString(),
                         .dir = b.dir.path(),
                         .disk_reserve = options_.disk_reserve,
                         .report_age = options_.dead_after,
                         .restart = options_.restart,
                         .quit = options_.quit};
  if (b.audit.enabled()) member.restart = [this] { env_.Spawn(FlushThen(&base_->audit, options_.restart)); };
  member.authority = &b.authority;
  member.begin_term = [this] { return BeginTerm(); };
  member.fetch_copy = [this](MasterList from, proto::MemberCopyRequest request) {
    return FetchMemberCopy(&env_, base_->secret, std::move(from), std::move(request), base_->dir.path());
  };
  member.fetch_log = [this](MasterList from, proto::MemberCopyRequest request) {
    return FetchKeptEntries(&env_, base_->secret, std::move(from), std::move(request));
  };
  PICKET_CO_TRY(env_.net().Listen(options_.listen));
  PICKET_CO_TRY(co_await DataDir::Claim(&env_, &b.dir));
  b.member = std::make_unique<Member>(env_, b.store, b.secret, b.security, std::move(member));
  Status opened = co_await InstallMemberCopy(&env_, b.secret, b.dir.path());
  if (opened) opened = co_await b.store.Recover(ExpectedMetadata::kAcknowledged);
  if (opened) opened = co_await b.store.PersistRecovered();
  if (opened) env_.Spawn(b.metadata_scrubber.Run());
  // Without a usable key it still follows the journal, from which it learns the present CAs.
  (void)b.authority.Adopt(b.authority.saved_state());
  env_.Spawn(b.authority.Run(&b.store, [&b] { return b.member->roster().OtherAddresses(); }));
  co_return b.member->Start(std::move(opened));
}

Task<Status> Master::BeginTerm() {
  parts_ = std::make_unique<Parts>(env_, options_, *base_);
  Parts& p = *parts_;
  PICKET_CO_TRY(co_await LoadTables());
  PICKET_CO_TRY(co_await p.security_admin.Begin());
  co_await p.registration.history().Start();
  base_->member->Attach({p.server, p.serving, p.sessions, p.names, p.backups, p.chunk_service,
                         HotLocations::TermTables{p.store, p.servers, p.known, p.locations}, &p.fragment_locator});
  co_return Serve();
}

Task<Status> Master::LoadTables() {
  Parts& p = *parts_;
  PICKET_CO_TRY(p.events.Load());
  PICKET_CO_TRY(co_await p.names.Open());
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &p.sessions));
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &p.attachments));
  if (!p.attachments.all().empty()) p.purge.NoteMount();
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &p.range_locks));
  PICKET_CO_TRY(co_await p.restore.Load());
  PICKET_CO_TRY(co_await p.keys.Open());
  PICKET_CO_TRY(p.known.Load());
  PICKET_CO_TRY(p.duties.Load());
  PICKET_CO_TRY(p.gateways.Load());
  PICKET_CO_TRY(co_await p.security_admin.Load());
  co_await p.backups.LoadLastBackup(p.dir.Path(kLastBackupFile));
  co_return p.safe_mode.Load();
}

Status Master::Serve() {
  Parts& p = *parts_;
  p.answers.SetGate([&p](proto::Method method) -> Status {
    PICKET_TRY(p.restore.MayChange(method));
    return p.safe_mode.MayChange(method);
  });
  const ArchiveBarrier archived = [&p] { return p.archiver.AwaitArchived(kArchivePatience); };
  if (!PICKET_MUTANT(purge_after_archive)) p.heartbeats.SetArchiveBarrier(archived);
  p.quarantine.SetArchiveBarrier(archived);
  p.files.SetWholeMibCheck([&p] { return CheckServersTakeWholeMib(p.servers, p.known, p.gateways); });
  RegisterHandlers();
  if (base_->member == nullptr) {  // a member of a group has a hook of its own
    p.chunk_service.SetLocationHook([&p](const ChunkRow& chunk, proto::ChunkLocation* location) -> Status {
      const auto reporting = [&p](const auto& s) { return p.servers.IsReporting(s.second); };
      if (!location->replicas().empty() || std::ranges::none_of(p.servers.all(), reporting)) return {};
      Error error(Code::kWaitingFor, "chunkservers are still reporting their replicas, and chunk " + ToString(chunk.id) +
                                         " has not been reported yet");
      error.retry_after_ms = 100;
      return Fail(std::move(error));
    });
  }
  const auto admit_peer = [&p](const RpcRequest& r) -> Status {
    const MethodRule rule = MethodRule::Of(r.method);
    PICKET_TRY(p.peers.Admit(r));
    Status tenure = p.store.CheckTenure();
    if (!tenure && !rule.Has(MethodRule::kOnStandby) && !PICKET_MUTANT(tenure)) return tenure;
    if (tenure) PICKET_TRY(p.registration.history().Admit(r.method));
    if (!rule.NeedsSecret(ServerKind::kMaster)) return Status();
    return VerifyServerProof(p.secret, r.method, r.body, r.payload.buffer().view());
  };
  p.server.SetGate(admit_peer, [&p](RpcRequest& r) -> Status {
    // Without tenure the rows may be out of date, and a refusal would be final.
    if (MethodRule::Of(r.method).Has(MethodRule::kOnStandby) && !p.store.CheckTenure()) return {};
    if (!p.peers.Exempts(r)) PICKET_TRY(p.callers.Admit(r));
    const uint64_t attachment = SetCallerHost(r);
    return attachment == 0 ? Status() : p.attachment_service.Admit(r, attachment);
  });
  if (base_->audit.enabled()) p.server.SetRecorder(AuditRequests(&base_->audit, &p.names));
  PICKET_TRY(p.server.Start(options_.listen));
  const Endpoint advertised = Advertised(options_, p.server.port());
  p.report.SetAddress(advertised);
  p.advertised = advertised;
  p.StartBackgroundTasks(env_);
  PICKET_LOG(env_, kInfo, "the master of cluster {} serves at {} in epoch {}", p.secret.cluster, advertised.ToString(),
             p.store.epoch().number);
  started_ = true;
  return {};
}

Status Master::Parts::CheckNotLost(InodeId file, uint64_t index) const {
  const auto chunk = chunks.At(file, index);
  return chunk && *chunk ? health.CheckNotLost((*chunk)->id) : Status();
}

void Master::Parts::StartBackgroundTasks(Env& env) {
  const auto spawn_reporting = [this](const std::string& name, auto& owner, auto loop) {
    tasks.Spawn(name, (owner.*loop)(tasks.ReporterOf(name)));
  };
  tasks.Spawn("CA rotation", security_admin.Run());
  spawn_reporting("delegation token expiry", delegation, &DelegationService::PurgeLoop);
  spawn_reporting("retry cache expiry", answers, &AnswerTable::SweepLoop);
  const std::string purging = "the purge of deleted files";
  tasks.Spawn(purging, reclaimer.Run(tasks.ReporterOf(purging), tasks.ReporterOf("trash trimming"),
                                     tasks.ReporterOf("the counting for quotas")));
  backlogs.Watch(purging, [this] { return reclaimer.MeasureBacklog(); });
  machines.Start();
  const std::string expiring = "trash expiry";
  spawn_reporting(expiring, trash, &Trash::ExpireLoop);
  backlogs.Watch(expiring, [this] { return trash.MeasureBacklog(); });
  spawn_reporting("multipart upload expiry", upload_expiry, &UploadExpiry::Run);
  spawn_reporting("event expiry", events, &EventLog::Run);
  spawn_reporting("the change of replication factors", goals, &GoalChanges::Run);
  const std::string sweeping = "the snapshot sweep";
  spawn_reporting(sweeping, sweeper, &SnapshotSweeper::Run);
  backlogs.Watch(sweeping, [this] { return sweeper.MeasureBacklog(); });
  spawn_reporting(BacklogSampler::kGarbageCollection, garbage, &GarbageCollector::Run);
  spawn_reporting("stale replica collection", stale, &StaleCollector::Run);
  tasks.Spawn(BacklogSampler::kRepair, repairer.Run());
  const std::string trimming = "excess replica removal";
  tasks.Spawn(trimming, excess.Run());
  backlogs.Watch(trimming, [this] { return excess.MeasureBacklog(); });
  spawn_reporting(BacklogSampler::kDecommissioning, departures, &Departures::Run);
  tasks.Spawn("the repair of open chunks", mover.Replenish(&serving));
  tasks.Spawn("balancing", balancer.Run());
  env.Spawn(policy_walker.Run());  // it ends if conversion is off, so only its backlog is watched
  tasks.Spawn(BacklogSampler::kLeaseRecovery, recoverer.Run());
  tasks.Spawn("mount expiry", attachment_reaper.ScanLoop());
  tasks.Spawn("the release of ended mounts", attachment_reaper.ReleaseLoop());
  spawn_reporting("token key rotation", keys, &TokenKeys::Run);
  tasks.Spawn("the recording of chunkservers", known.Run());
  env.Spawn(status.ProbePorts());
  env.Spawn(safe_mode.Run());
  tasks.Spawn("the monitoring of gateways", gateways.Run());
  tasks.Spawn("the monitoring of disks", disks.Run());
  tasks.Spawn("the removal of replaced chunkservers", server_admin.ForgetReplaced());
  tasks.Spawn("the release of forgotten chunkservers", server_admin.DropForgottenLocations(&locations));
  tasks.Spawn("the monitoring of the master's disk", room.Run());
  if (!backup_schedule.status().options.dir.empty()) tasks.Spawn("the backup schedule", backup_schedule.Run());
  if (archiver.enabled()) tasks.Spawn("the metadata archive", archiver.Run());
  spawn_reporting("the snapshot schedule", snapshot_scheduler, &SnapshotScheduler::Run);
  env.Spawn(restore.Run());
  env.Spawn(backlogs.Run());
  env.Spawn(status.WatchServerTasks());
}

void Master::RegisterHandlers() {
  Parts& p = *parts_;
  p.file_service.Register(&p.server);
  p.whole_files.Register(&p.server);
  p.objects.Register(&p.server);
  p.open_service.Register(&p.server);
  p.truncate.Register(&p.server);
  p.concat.Register(&p.server);
  p.quotas.Register(&p.server);
  p.acls.Register(&p.server);
  p.xattrs.Register(&p.server);
  p.coding_service.Register(&p.server);
  p.snapshots.Register(&p.server);
  p.chunk_service.set_read_grace(p.purge.configured_grace());
  p.chunk_service.Register(&p.server);
  p.tokens.Register(&p.server);
  p.lease_service.Register(&p.server);
  p.streams.Register(&p.server);
  p.attachment_service.Register(&p.server);
  p.range_lock_service.Register(&p.server);
  p.open_file_reports.Register(&p.server);
  p.watches.Register(&p.server);
  p.gateways.Register(&p.server);
  p.report.Register(&p.server);
  p.fencing_events.Register(&p.server, base_->GroupStatus());
  p.status.Register(&p.server);
  p.activity.Register(&p.server);
  p.heartbeats.OnActivity([&p](const Server& from, const std::string& bytes) { p.activity.OnHeartbeat(from, bytes); });
  p.repair_service.Register(&p.server);
  p.server_admin.Register(&p.server);
  p.balancer.Register(&p.server);
  p.quarantine.Register(&p.server);
  p.adopt.Register(&p.server);
  p.restore.Register(&p.server);
  p.mend.Register(&p.server);
  p.safe_mode_service.Register(&p.server);
  p.fsck.Register(&p.server);
  p.explain.Register(&p.server);
  p.scrub.Register(&p.server);
  p.disks.Register(&p.server);
  p.backups.Register(&p.server);
  p.machines.Register(&p.server);
  p.certificates.Register(&p.server);
  p.security_admin.Register(&p.server);
  p.delegation.Register(&p.server);
  p.report.AddNote([&p] { return p.restore.Describe(); });
  p.report.AddNote([&p] { return p.disks.Describe(); });
  p.report.AddNote([&p] { return p.metadata_scrubber.Describe(); });
  p.registration.Register(&p.server);
  p.reports.Register(&p.server);
  p.heartbeats.Register(&p.server);
  p.fragment_locator.Register(&p.server);
}

void Master::Stop() {
  if (parts_ != nullptr) parts_->server.Stop();
  if (base_ != nullptr && base_->member != nullptr) base_->member->StopListening();
}

Task<> Master::Leave() {
  if (active() && parts_->archiver.enabled() && !PICKET_MUTANT(archive_drained)) {
    if (base_->member == nullptr) Stop();  // a successor would archive what is committed from now on
    (void)co_await parts_->archiver.AwaitArchived(kArchivePatience);
  }
  if (base_ != nullptr && base_->member != nullptr) co_await base_->member->Leave();
  if (base_ == nullptr || !base_->audit.enabled()) co_return;
  Stop();  // no response may follow the last line
  co_await base_->audit.Flush();
}

bool Master::active() const { return started_ && base_->store.CheckTenure(); }

Task<> Master::Measure(MetricsPage* page) {
  if (started_) parts_->backup_schedule.Measure(page);
  if (started_) parts_->archiver.Measure(page);
  if (base_ != nullptr) base_->audit.Measure(page);
  if (base_ != nullptr) base_->authority.Measure(page);
  if (base_ != nullptr && base_->member != nullptr) base_->member->Measure(page);
  if (!started_) page->Gauge("picket_healthy", "1 if /healthz reports healthy.", Health() ? 1 : 0);
  if (started_) parts_->attachment_service.Measure(page);
  if (started_) co_await parts_->metrics.Measure(page);
  if (started_) co_await parts_->status.Measure(page);
}

const SecurityView* Master::security() const { return base_ ? &base_->security : nullptr; }

Result<std::string> Master::Health() const {
  if (base_ != nullptr && base_->member != nullptr && !active()) return base_->member->Health();
  return started_ ? parts_->metrics.Health() : Fail(Code::kUnavailable, "starting");
}

Result<std::vector<ChunkRow>> Master::ChunkRecords() const {
  if (!active()) return Fail(Code::kUnavailable, "the master is not active");
  return parts_->chunks.Scan(ChunkId(), SIZE_MAX);
}

bool Master::OnlyDeletedFileHas(const ChunkRow& chunk) const {
  return active() && parts_->health.OnlyDeletedFileHas(chunk);
}

uint16_t Master::port() const { return started_ ? parts_->server.port() : options_.listen.port; }
const std::string& Master::cluster() const { return base_->secret.cluster; }

}  // namespace picket
