#include "master/operations/operations.h"

#include <algorithm>
#include <vector>

#include "common/base/mutation.h"
#include "common/identity/fenced_credential.h"
#include "common/obs/log.h"
#include "common/rpc/methods.h"
#include "common/rpc/release_rule.h"
#include "common/rpc/stats_metrics.h"
#include "master/metadata/namespace/request_preloader.h"
#include "master/metadata/txn/fence_rule.h"
#include "master/operations/audit/request_audit.h"
#include "master/operations/disaster/metadata_replay.h"
#include "master/operations/gate/claims.h"
#include "master/operations/gate/confirmed_changes.h"
#include "master/operations/group/group_service.h"

namespace picket {
namespace {

// It delays a heartbeat's response, and a stop.
constexpr Nanos kArchivePatience = 1s;

ServerAdmin::Options AdminOptions(const MasterOptions& o) {
  ServerAdmin::Options out;
  out.min_in_service = std::min(o.min_write_replicas, o.default_replication);
  return out;
}

SecurityAdmin::Options SecurityOptions(Member* member) {
  SecurityAdmin::Options out;
  if (member == nullptr) return out;
  out.members_without = [member](uint64_t number) { return member->roster().WithoutSecurityState(number); };
  out.refresh_masters = [member] { return member->RefreshStandbys(); };
  out.members = [member] {
    std::vector<MasterStatus> members;
    for (const auto& [address, entry] : member->roster().others()) {
      members.push_back({address, member->roster().IsLive(entry) ? std::optional(entry.heard) : std::nullopt});
    }
    return members;
  };
  return out;
}

Task<> AwaitBoth(Task<> first, std::optional<Task<>> second) {
  co_await std::move(first);
  if (second) co_await std::move(*second);
}

std::function<Mono()> TenureEndOf(const Member* member) {
  if (member == nullptr) return {};
  return [member] { return member->TenureEnd(); };
}

ClusterFacts::Backups BackupFacts(const BackupStatus& scheduled, const BackupService& manual) {
  return {std::max(scheduled.last_success_ns, manual.last_served_ns()),
          scheduled.options.dir.empty() ? 0ns : scheduled.options.interval, scheduled.failure};
}

StatusService::Settings StatusSettings(const MasterOptions& o) {
  return {.etcd_quota = o.group.etcd_quota,
          .servers_for_a_write = AdminOptions(o).min_in_service,
          .default_replication = o.default_replication,
          .default_chunk_size = o.default_chunk_size,
          .write_probe_interval = o.write_probe_interval,
          .heartbeat = o.heartbeat,
          .certificate_lifetime = o.certificate_lifetime,
          .repair_is_off = o.repair_max_clones == 0};
}

}  // namespace

Operations::Operations(Env& env, const MasterOptions& o, const Process& process, Metadata& m, Chunks& c, Writing& w,
                       Upkeep& u)
    : env_(env),
      process_(process),
      metadata_(m),
      chunks_(c),
      writing_(w),
      principals(m.store, m.issuer.For(MasterDuty::kSecurity)),
      certificates(env, m.store, m.secret, process.security, process.authority, principals,
                   [this] { return Addresses(); }),
      security_admin(env, m.store, m.issuer.For(MasterDuty::kSecurity), process.security, process.authority, principals,
                     certificates, c.servers, c.known, m.serving, SecurityOptions(process.member)),
      delegation(env, m.store, m.issuer.For(MasterDuty::kSecurity), m.changes, m.secret, principals, w.held_locks,
                 {o.token_renew_interval, o.token_max_lifetime, o.max_tokens_per_user,
                  std::bind_front(&SecurityAdmin::NoteRemovedKey, &security_admin)}),
      machines(env, m.store, m.secret, process.authority, principals, certificates, security_admin, c.known,
               process.member),
      name_leases(env, m.store),
      name_observer(env, m.store, name_leases),
      name_grants(m.names, w.files, name_leases, name_observer),
      name_lease_service(env, m, name_leases, TenureEndOf(process.member)),
      events(env, m.store, EventLog::Options{o.watch_retention, o.watch_retention_size}),
      watches(env, m.store, m.names, events, name_leases.held()),
      unadopted(env, m.store, m.serving, c.chunks, c.locations, c.servers, c.view),
      health(c.view, c.servers, c.locations, c.known, u.repair_view, u.repairer, u.clones, unadopted,
             {env, m.store, m.names, w.sessions, c.chunks, c.servers,
              [&u](ChunkId chunk) { return u.conversion_pool.WhyDelayed(chunk); }}),
      census(env, u.data_changes, c.chunks, c.servers, c.safe_mode, health),
      search(env, c.servers, c.orders),
      fsck(env, m.changes, m.store, m.names, w.sessions, c.chunks, w.trash, w.recoverer, c.view, health, search,
           c.safe_mode),
      explain(env, m.store, m.names, w.sessions, c.chunks, c.servers, c.locations, c.leases, c.known, w.recoverer,
              c.view, health, c.safe_mode),
      report(env, m.store, m.names, w.sessions, c.servers, m.serving, c.safe_mode, census, m.secret.cluster),
      fencing_events(env, m.store, m.names, c.servers, m.fencing_log, advertised_),
      gateways(env, m.store, m.issuer.For(MasterDuty::kServerRecords), m.changes, m.serving, m.names, c.servers,
               FileLayout{o.default_replication, o.default_chunk_size}),
      repair_service(env, m.store, u.repair_view, c.servers, u.repairer, u.clones, u.excess, census, u.conversions),
      quarantine(w.fenced_orders, env, m.changes, m.store, m.names, c.chunks, c.view, c.servers, c.locations, c.orders,
                 c.safe_mode),
      mend(m.changes, env, m.names, c.chunks, c.view, w.copier, w.recoverer),
      safe_mode_service(env, m.changes, m.store, m.names, c.chunks, c.locations, c.servers, c.known, c.safe_mode),
      server_admin(env, m.changes, m.store, c.servers, c.known, c.duties, u.departures, u.repair_view, u.repairer,
                   census, AdminOptions(o)),
      disks(env, m.names, c.view, c.servers, c.orders),
      backups(env, m.store, m.names, m.secret),
      backup_schedule(env, backups, m.serving, m.secret, o.backup, o.disk_reserve),
      archiver({env, m.store, c.servers, c.orders, backups, c.registration.history(), m.secret,
                [this] { return CurrentArchiveKey(); }, o.archive_log_size,
                std::bind_front(&VerifyArchiveCopy, &env, &m.secret, o.metadata_scrub_bandwidth),
                o.metadata_scrub_period, [this] { return MasterHosts(); }},
               m.serving, static_cast<size_t>(o.archive_copies)),
      scrub(env, m.names, c.chunks, c.servers, c.orders, [this](ServerId id) { archiver.Renew(id); }),
      chunk_adopter(env, {m.store, m.names, w.sessions, c.chunks, c.locations, c.leases, c.view}),
      fragment_adopter(
          env,
          {m.store, m.serving, w.sessions, c.chunks, c.servers, c.locations, c.leases, c.view, c.orders, chunk_adopter},
          u.fragment_builder),
      copy_adopter(env, c.chunks, c.locations, c.view, w.copier, chunk_adopter),
      recordless(env, {c.chunks, c.locations, c.servers, c.orders, chunk_adopter, fragment_adopter}),
      lost_and_found({m.store, m.names, chunk_adopter, fragment_adopter, o.default_replication}),
      leftovers(env, {m.store, m.serving, m.names, c.chunks, c.view, chunk_adopter, copy_adopter, recordless,
                      lost_and_found, search, quarantine}),
      adopt(w.fenced_orders, env, m.changes, m.store, m.names, c.chunks, c.locations, u.deletes, w.recoverer,
            c.registration, m.serving, fragment_adopter, copy_adopter, chunk_adopter, leftovers),
      restore(env, m.issuer.For(MasterDuty::kRestore),
              {m.store, m.serving, m.secret, advertised_, m.names, w.sessions, w.attachments, c.servers, c.known, adopt,
               census, process.authority}),
      security_recovery(env, {m.store, m.secret, c.known, principals, process.authority, security_admin}),
      scheduler(env),
      user_limits(m.store, m.changes, m.serving, m.names, scheduler),
      server(env),
      peers(env, process.security, server, ServerKind::kMaster),
      callers(env, m.names, process.security, principals, m.secret, server),
      activity(env, {m.store, m.names, w.sessions, c.servers, c.known, u.repairer, server, census, report},
               m.fencing_log, o.heartbeat),
      top_users(env, {m.store, m.serving, m.names, activity, gateways, scheduler}),
      backlogs(env, {c.servers, w.sessions, u.repairer, u.departures, u.conversions, census}),
      status(env, {m.store,
                   m.serving,
                   m.room,
                   process.metadata_scrubber,
                   c.safe_mode,
                   c.servers,
                   c.known,
                   disks,
                   u.repairer,
                   w.recoverer,
                   w.object_expiry,
                   principals,
                   gateways,
                   report,
                   activity,
                   m.tasks.health(),
                   process.authority.health(),
                   census,
                   scrub,
                   process.audit.problem(),
                   m.secret,
                   c.orders,
                   c.keys,
                   StatusSettings(o),
                   [this] { return GroupStatus(); },
                   [this] { return process_.member ? process_.member->ReadMembership() : proto::GroupMembership(); },
                   [this] { return BackupFacts(backup_schedule.status(), backups); },
                   [this] { return archiver.Describe(); },
                   w.mirrors,
                   [&w] { return w.open_service.DescribeSuspendedLocks(); },
                   [&w] { return w.snapshot_scheduler.failing(); },
                   [&w] {
                     std::vector problems{w.volumes.listing().DescribeSilent(), w.volumes.listing().DescribeFull()};
                     std::erase(problems, "");
                     return problems;
                   }}),
      metrics(env, m.store, m.room, process.metadata_scrubber, m.names, w.sessions, c.leases, c.servers, c.safe_mode,
              m.serving, u.repairer, u.clones, u.excess, census, server, u.conversions) {
  m.Connect(this);
  c.Connect(this);
  w.Connect(this);
  c.registration.history().OnOtherHistory(std::bind_front(&SecurityRecovery::Consult, &security_recovery));
  w.file_service.SetNameGrantor(&name_grants);
  if (process.audit.enabled()) w.deletion_audit.SetLog(&process.audit);
  quarantine.SetArchiveBarrier([this] { return AwaitArchived(); });
  report.AddNote([this] { return restore.Describe(); });
  report.AddNote([this] { return disks.Describe(); });
  report.AddNote([this] { return process_.metadata_scrubber.Describe(); });
}

Task<Status> Operations::Load() {
  PICKET_CO_TRY(co_await restore.Load());
  PICKET_CO_TRY(gateways.Load());
  PICKET_CO_TRY(user_limits.Load());
  PICKET_CO_TRY(co_await security_admin.Load());
  co_await backups.LoadLastBackup(process_.dir.Path(kLastBackupFile));
  co_return Status();
}

Task<Status> Operations::Begin() {
  PICKET_CO_TRY(co_await security_recovery.Begin());
  PICKET_CO_TRY(co_await security_admin.Begin());
  PICKET_CO_TRY(name_lease_service.Begin());
  co_await chunks_.registration.history().Start();
  if (process_.member == nullptr) {
    RegisterSingleMaster(env_, &server, metadata_.store, metadata_.secret);
  } else {
    const HotLocations::TermTables tables{metadata_.store, chunks_.servers, chunks_.known, chunks_.locations};
    process_.member->Attach({server, metadata_.serving, writing_.sessions, metadata_.names, backups,
                             writing_.chunk_service, tables, &chunks_.fragment_locator,
                             [this] { return name_lease_service.EndLeases(); }});
  }
  co_return Status();
}

void Operations::Register() {
  watches.Register(&server);
  name_lease_service.Register(&server);
  gateways.Register(&server);
  report.Register(&server);
  status.Register(&server);
  activity.Register(&server);
  top_users.Register(&server);
  user_limits.Register(&server);
  clocks.Register(&server);
  repair_service.Register(&server);
  server_admin.Register(&server);
  quarantine.Register(&server);
  adopt.Register(&server);
  restore.Register(&server);
  mend.Register(&server);
  safe_mode_service.Register(&server);
  fsck.Register(&server);
  explain.Register(&server);
  scrub.Register(&server);
  disks.Register(&server);
  backups.Register(&server);
  machines.Register(&server);
  certificates.Register(&server);
  security_admin.Register(&server);
  delegation.Register(&server);
  fencing_events.Register(&server, GroupStatus());
}

Status Operations::Serve(const MasterOptions& o) {
  Register();
  server.SetGate([this](const RpcRequest& request) { return AdmitPeer(request); },
                 [this](RpcRequest& request) { return AdmitCaller(request); });
  if (process_.audit.enabled()) server.SetRecorder(AuditRequests(&process_.audit, &metadata_.names));
  server.SetPreloader(MakePreloader());
  server.ShareMemory(o.memory_budget, UserOfRequest);
  server.ShareLoop(&scheduler);
  PICKET_TRY(server.Start(o.listen));
  advertised_ = Advertised(o, server.port());
  report.SetAddress(advertised_);
  PICKET_LOG(env_, kInfo, "the master of cluster {} serves at {} in epoch {}", metadata_.secret.cluster,
             advertised_.ToString(), metadata_.store.epoch().number);
  return {};
}

RpcServer::Preloader Operations::MakePreloader() {
  return [this, preload = PreloadRequests(&metadata_.names, &metadata_.answers)](const RpcRequest& request) {
    const Nanos wait = name_lease_service.StartWait();
    if (wait > 0ns && UserOfRequest(request)) return std::optional(env_.Sleep(wait));
    if (FenceRule::Of(request.method).kind == FenceRule::kFenced) {
      if (auto responses = chunks_.registration.history().PendingConfirmation()) {
        return std::optional(AwaitBoth(std::move(*responses), preload(request)));
      }
    }
    return preload(request);
  };
}

void Operations::AddTasks(TaskRunner* tasks) {
  security_admin.AddTasks(tasks);
  delegation.AddTasks(tasks);
  machines.AddTasks(tasks);
  events.AddTasks(tasks);
  name_lease_service.AddTasks(tasks);
  gateways.AddTasks(tasks);
  disks.AddTasks(tasks);
  backup_schedule.AddTasks(tasks);
  archiver.AddTasks(tasks);
  restore.AddTasks(tasks);
  security_recovery.AddTasks(tasks);
  backlogs.AddTasks(tasks);
  clocks.AddTasks(tasks);
  status.AddTasks(tasks);
  server_admin.AddTasks(tasks, &chunks_.locations);
}

Status Operations::AdmitPeer(const RpcRequest& request) {
  const MethodRule rule = MethodRule::Of(request.method);
  PICKET_TRY(peers.Admit(request));
  Status tenure = metadata_.store.CheckTenure();
  if (!tenure && !rule.Has(MethodRule::kOnStandby) && !PICKET_MUTANT(tenure)) return tenure;
  if (tenure) PICKET_TRY(chunks_.registration.history().Admit(request.method));
  if (!rule.NeedsSecret(ServerKind::kMaster)) return {};
  return VerifyServerProof(metadata_.secret, request.method, request.body, request.payload.buffer().view());
}

Status Operations::AdmitCaller(RpcRequest& request) {
  // Without tenure the rows may be out of date, and a refusal would be final.
  if (MethodRule::Of(request.method).Has(MethodRule::kOnStandby) && !metadata_.store.CheckTenure()) return {};
  PICKET_TRY(security_recovery.Admit(request));
  PICKET_TRY(peers.Exempts(request) ? callers.AdmitUnverified(request) : callers.Admit(request));
  if (ChangesSecurity(request)) {
    PICKET_TRY(metadata_.serving.Check());
    PICKET_TRY(chunks_.registration.history().CheckConfirmed());
  }
  status.NoteRequest(request);
  if (process_.member != nullptr) {
    const MethodRule rule = MethodRule::Of(request.method);
    if (rule.at_master == MethodRule::kClients && !rule.Has(MethodRule::kBackground)) {
      process_.member->NoteClientRequest();
    }
  }
  proto::Caller* const caller = SetCallerHost(request);
  if (caller == nullptr) return {};
  // A gateway up to release 0.4.0 passes on "ann+SEQUENCER" as a name, and its change would not be fenced.
  if (!TakeSequencers(caller->mutable_user()).empty()) return Fail(OutdatedRequest("has a sequencer in its user name"));
  PICKET_TRY(writing_.attachment_service.Admit(request, caller));
  return caller->has_name_holder() ? name_lease_service.Admit(request, caller, ClaimsOf(request).mutation) : Status();
}

Task<> Operations::Measure(MetricsPage* page) {
  MeasureUsers(scheduler.Usage(), page);
  MeasureRequestMemory(server.MemoryBytes(), page);
  backup_schedule.Measure(page);
  archiver.Measure(page);
  writing_.attachment_service.Measure(page);
  name_leases.Measure(page);
  co_await metrics.Measure(page);
  co_await status.Measure(page);
}

Task<bool> Operations::AwaitArchived() { return archiver.AwaitArchived(kArchivePatience); }

Status Operations::MayChange(proto::Method method) const {
  PICKET_TRY(restore.MayChange(method));
  PICKET_TRY(chunks_.safe_mode.MayChange(method));
  return NeedsConfirmation(method) ? chunks_.registration.history().CheckConfirmed() : Status();
}

proto::GroupStatusResponse Operations::GroupStatus() const {
  return process_.member != nullptr ? process_.member->GroupStatus() : proto::GroupStatusResponse();
}

std::set<std::string> Operations::MasterHosts() const {
  std::set<std::string> hosts = {advertised_.host};
  for (const std::string& standby : metadata_.serving.standbys()) {
    if (const auto at = ParseEndpoint(standby)) hosts.insert(at->host);
  }
  return hosts;
}

Result<ArchiveKey> Operations::CurrentArchiveKey() {
  const std::string& signing = process_.security.state().signing();
  if (archive_key_ && archive_key_->first == signing) return archive_key_->second;
  const pki::Authority* const ca = process_.authority.Find(signing);
  if (ca == nullptr && !signing.empty()) return Fail(Code::kUnavailable, "this master lacks the key of the CA");
  return archive_key_.emplace(signing, ArchiveKey::Derive(metadata_.secret, ca)).second;
}

std::string Operations::Addresses() const {
  if (advertised_.host == "0.0.0.0" || advertised_.host == "::") return "";
  std::string text = advertised_.ToString();
  for (const std::string& standby : metadata_.serving.standbys()) text += "," + standby;
  return text;
}

}  // namespace picket
