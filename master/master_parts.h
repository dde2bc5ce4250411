// The tables and services of which a Master is composed, and the settings that each gets. Only for master.cc.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>

#include "common/identity/data_dir.h"
#include "common/rpc/server.h"
#include "common/security/peer_gate.h"
#include "master/chunks/fragments/fragment_locator.h"
#include "master/chunks/servers/known_servers.h"
#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/registration.h"
#include "master/chunks/servers/server_duties.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/servers/token_keys.h"
#include "master/chunks/state/chunk_report.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/heartbeat_service.h"
#include "master/chunks/state/location_map.h"
#include "master/chunks/state/safe_mode.h"
#include "master/master.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/store/metadata_scrubber.h"
#include "master/metadata/txn/answer_table.h"
#include "master/metadata/txn/metadata_room.h"
#include "master/metadata/txn/serving.h"
#include "master/operations/admin/backup_schedule.h"
#include "master/operations/admin/backup_service.h"
#include "master/operations/admin/disk_service.h"
#include "master/operations/admin/gateway_list.h"
#include "master/operations/admin/mend_service.h"
#include "master/operations/admin/quarantine_service.h"
#include "master/operations/admin/repair_service.h"
#include "master/operations/admin/safe_mode_service.h"
#include "master/operations/admin/scrub_service.h"
#include "master/operations/admin/server_admin.h"
#include "master/operations/archive/archiver.h"
#include "master/operations/disaster/adopt_service.h"
#include "master/operations/disaster/restore_finisher.h"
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
#include "master/operations/machines/machine_service.h"
#include "master/operations/security/delegation_service.h"
#include "master/operations/security/security_admin.h"
#include "master/operations/status/backlog_sampler.h"
#include "master/operations/status/status_service.h"
#include "master/operations/watch/watch_service.h"
#include "master/replication_options.h"
#include "master/upkeep/coding/coding_service.h"
#include "master/upkeep/coding/conversion_pool.h"
#include "master/upkeep/coding/policy_walker.h"
#include "master/upkeep/gc/delete_orders.h"
#include "master/upkeep/gc/garbage_collector.h"
#include "master/upkeep/gc/reclaimer.h"
#include "master/upkeep/gc/snapshot_sweeper.h"
#include "master/upkeep/gc/stale_collector.h"
#include "master/upkeep/replication/balancer.h"
#include "master/upkeep/replication/clone_orders.h"
#include "master/upkeep/replication/departures.h"
#include "master/upkeep/replication/excess_remover.h"
#include "master/upkeep/replication/open_mover.h"
#include "master/upkeep/replication/repair_view.h"
#include "master/upkeep/replication/repairer.h"
#include "master/writing/attachments/attachment_reaper.h"
#include "master/writing/attachments/attachment_service.h"
#include "master/writing/attachments/lock_service.h"
#include "master/writing/attachments/open_file_reports.h"
#include "master/writing/files/file_limits.h"
#include "master/writing/files/goal_changes.h"
#include "master/writing/files/held_locks.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/overtaken_changes.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/trash.h"
#include "master/writing/leases/attempt.h"
#include "master/writing/leases/grant.h"
#include "master/writing/leases/lease_giver.h"
#include "master/writing/leases/standing_grant.h"
#include "master/writing/objects/object_service.h"
#include "master/writing/objects/upload_expiry.h"
#include "master/writing/recovery/lease_service.h"
#include "master/writing/recovery/recovery.h"
#include "master/writing/service/acl_service.h"
#include "master/writing/service/chunk_service.h"
#include "master/writing/service/concat.h"
#include "master/writing/service/file_service.h"
#include "master/writing/service/open_service.h"
#include "master/writing/service/quota_service.h"
#include "master/writing/service/snapshot_scheduler.h"
#include "master/writing/service/snapshot_service.h"
#include "master/writing/service/stream_service.h"
#include "master/writing/service/token_service.h"
#include "master/writing/service/truncate_service.h"
#include "master/writing/service/whole_files.h"
#include "master/writing/service/xattr_service.h"
#include "master/writing/write/add_chunk.h"
#include "master/writing/write/chunk_copier.h"
#include "master/writing/write/commit_seal.h"
#include "master/writing/write/reserved_chunks.h"
#include "master/writing/write/shared_chunks.h"

namespace picket {

inline uint32_t Millis(Nanos duration) { return static_cast<uint32_t>(duration / 1ms); }

inline Granter::Options GrantOptions(const MasterOptions& o, const HealthView* health) {
  Granter::Options out;
  out.check_not_lost = [health](ChunkId chunk) { return health->CheckNotLost(chunk); };
  out.min_write_replicas = o.min_write_replicas;
  return out;
}

inline MakeWritableFn CopyOnWrite(ChunkCopier* copier) { return std::bind_front(&ChunkCopier::MakeWritable, copier); }

inline Recoverer::Options RecoveryOptions(const MasterOptions& o, ChunkCopier* copier, const SecurityAdmin* security,
                                          const RestoreFinisher* restore) {
  Recoverer::Options out;
  out.paused = [restore] { return restore->adopting(); };
  out.barred = [security](const SessionTable::Session& session) { return security->ReasonToEnd(session); };
  out.make_writable = CopyOnWrite(copier);
  out.copy_progresses = [copier](InodeId file) { return copier->IsProgressing(file); };
  out.rounds.min_write_replicas = o.min_write_replicas;
  out.rounds.refusal_patience = o.dead_after;
  return out;
}

inline AddChunk::Options AddChunkOptions(const MasterOptions& o, PurgeQueue* purge, ChunkSuspender* suspender) {
  AddChunk::Options out;
  out.suspender = suspender;
  out.on_full = [purge] { purge->EndGrace(); };
  out.min_write_replicas = o.min_write_replicas;
  return out;
}

inline std::function<uint32_t()> LiveServers(Env* env, ServerTable* servers) {
  return [env, servers] {
    // No false alarm soon after the start: what each new chunk gets tells.
    const bool complete = env->Now() >= servers->complete_by();
    return complete ? static_cast<uint32_t>(servers->live_count()) : kMaxReplication;
  };
}

inline FileService::Options FileOptions(const MasterOptions& o, Env* env, ServerTable* servers,
                                        ReservedChunks* reserved, const ChunkTable* chunks) {
  FileService::Options out;
  out.chunks = chunks;
  out.default_replication = o.default_replication;
  out.default_chunk_size = o.default_chunk_size;
  out.min_write_replicas = o.min_write_replicas;
  out.live_servers = LiveServers(env, servers);
  out.reserved = reserved;
  out.servers = servers;
  return out;
}

inline OpenService::Options OpenOptions(const MasterOptions& o, Env* env, ServerTable* servers, Recoverer* recoverer,
                                        ChunkView* view, TokenKeys* keys, ChunkCopier* copier) {
  OpenService::Options out;
  out.make_writable = CopyOnWrite(copier);
  out.recovery_runs = [recoverer](InodeId inode) { return recoverer->Runs(inode); };
  out.recover = [recoverer](Recoverer::Ask ask) { return recoverer->Recover(std::move(ask)); };
  out.describe = [view](const ChunkRow& chunk) { return view->Describe(chunk, false); };
  out.sequencer = [keys](const std::string& path, const SessionTable::Session& session, ClientId holder) {
    return keys->SignSequencer(path, session.inode, session.mode, session.generation, holder);
  };
  out.live_servers = LiveServers(env, servers);
  out.min_write_replicas = o.min_write_replicas;
  out.default_replication = o.default_replication;
  out.default_chunk_size = o.default_chunk_size;
  return out;
}

inline SecurityAdmin::Options SecurityOptions(Member* member) {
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

inline ClusterFacts::Backups BackupFacts(const BackupStatus& scheduled, const BackupService& manual) {
  return {std::max(scheduled.last_success_ns, manual.last_served_ns()),
          scheduled.options.dir.empty() ? 0ns : scheduled.options.interval, scheduled.failure};
}

inline StatusService::Settings StatusSettings(const MasterOptions& o) {
  return {.etcd_quota = o.group.etcd_quota,
          .servers_for_a_write = AdminOptions(o).min_in_service,
          .default_replication = o.default_replication,
          .default_chunk_size = o.default_chunk_size,
          .metadata_scrub_period = o.metadata_scrub_period,
          .repair_is_off = o.repair_max_clones == 0};
}

inline Endpoint Advertised(const MasterOptions& o, uint16_t port) {
  Endpoint advertised = o.advertise.host.empty() ? o.listen : o.advertise;
  if (advertised.port == 0 || o.advertise.host.empty()) advertised.port = port;
  return advertised;
}

struct Master::Base {
  Base(Env& env, const MasterOptions& o, DataDir d, ClusterSecret s)
      : audit(env, o.audit),
        dir(std::move(d)),
        secret(std::move(s)),
        store(env, MetaStore::Options{dir.Path(kMetadataDir), o.cache_bytes}),
        metadata_scrubber(
            env, store,
            MetadataScrubber::Options{dir.Path("metadata_scrub"), o.metadata_scrub_period, o.metadata_scrub_bandwidth}),
        authority(env, security,
                  {dir.Path(kSecurityDir), secret.cluster, Advertised(o, o.listen.port), o.certificate_lifetime,
                   o.group.etcd_ca}) {}

  proto::GroupStatusResponse GroupStatus() const {
    return member ? member->GroupStatus() : proto::GroupStatusResponse();
  }

  Result<ArchiveKey> CurrentArchiveKey() {
    const std::string& signing = security.state().signing();
    if (archive_key && archive_key->first == signing) return archive_key->second;
    const pki::Authority* const ca = authority.Find(signing);
    if (ca == nullptr && !signing.empty()) return Fail(Code::kUnavailable, "this master lacks the key of the CA");
    return archive_key.emplace(signing, ArchiveKey::Derive(secret, ca)).second;
  }

  AuditLog audit;
  DataDir dir;
  ClusterSecret secret;
  MetaStore store;
  MetadataScrubber metadata_scrubber;
  SecurityView security;  // the durable state
  CertificateAuthority authority;
  std::optional<std::pair<std::string, ArchiveKey>> archive_key;  // with the ID of its CA
  std::unique_ptr<Member> member;                                 // null for a single master
};

// In the order of construction: what is used stands before its users.
struct Master::Parts {
  Parts(Env& env, const MasterOptions& o, Base& base)
      : dir(base.dir),
        secret(base.secret),
        store(base.store),
        tasks(env),
        room(env, store, serving, MetadataRoom::Options{dir.Path(kMetadataDir), o.disk_reserve}),
        metadata_scrubber(base.metadata_scrubber),
        security(base.security),
        principals(store),
        answers(env, store),
        names(env, store, Namespace::Superusers{o.superuser, o.supergroup}),
        fencing_log(env),
        sessions(env, store, SessionTable::Options{Millis(o.soft_limit), Millis(o.hard_limit), Millis(o.lock_delay)},
                 &fencing_log),
        attachments(env, store, answers, sessions, fencing_log),
        held_locks(names, answers, sessions, secret.cluster, [this](const auto& lock) { return keys.Check(lock); }),
        overtaken(env, store, names, answers),
        range_locks(env, store),
        purge(env, names, sessions, o.read_grace),
        chunks(store, &names.snapshots()),
        shared_chunks(env, store, chunks),
        files(env, names, sessions, purge, chunks),
        trash(env, store, serving, names, purge, Trash::Options{Millis64(o.trash_retention)}),
        reclaimer(env, store, serving, names, sessions, purge, chunks),
        servers(env, ServerTable::Options{o.suspect_after, o.dead_after}),
        duties(env, store, servers),
        leases(env, o.lease),
        keys(env, store, servers, secret, TokenKeys::Options{o.token_key_rotation}),
        orders(env, store, servers, secret),
        known(env, store, servers),
        certificates(env, store, secret, security, base.authority, principals, [this] { return Addresses(); }),
        security_admin(env, store, security, base.authority, principals, certificates, servers, known, serving,
                       SecurityOptions(base.member.get())),
        delegation(env, store, Changes(store, answers, serving), secret, principals,
                   {o.token_renew_interval, o.token_max_lifetime, o.max_tokens_per_user}),
        machines(env, store, secret, base.authority, principals, certificates, security_admin, known,
                 base.member.get()),
        registration(env, store, secret, servers, known, leases, serving, keys, Millis(o.heartbeat),
                     [this](ServerId id) { return locations.SessionOfHints(id); }),
        view(env, store, servers, locations, leases, o.repair_grace),
        fragment_locator(store, chunks, view),
        safe_mode(env, store, chunks, servers, view, known, serving,
                  SafeMode::Options{o.safemode_threshold, o.safemode_extension}),
        reports(env, servers, locations),
        heartbeats(env, store, chunks, servers, leases, reports, serving, keys, view, safe_mode),
        attempts(env, store, chunks, sessions, orders, serving),
        copier(env, store, chunks, servers, locations, view, orders, names, serving, o.min_write_replicas,
               [this](ChunkId chunk) { return health.CheckNotLost(chunk); }),
        giver(env, sessions, servers, leases, orders, attempts, keys),
        reserved(env, sessions, chunks, servers, giver, o.min_write_replicas),
        granter(env, store, chunks, servers, locations, leases, orders, attempts, giver, GrantOptions(o, &health)),
        standing(env, chunks, leases, giver, attempts),
        add_chunk(env, store, Changes(store, answers, serving), names, sessions, chunks, servers, locations, orders,
                  giver, granter, standing, serving, known, AddChunkOptions(o, &purge, &suspender)),
        commit_seal(env, Changes(store, answers, serving), names, sessions, files, chunks, attempts, reserved, servers,
                    locations, leases),
        recoverer(env, store, names, sessions, files, chunks, servers, locations, leases, orders, attempts, view,
                  serving, RecoveryOptions(o, &copier, &security_admin, &restore)),
        deletes(env, store, servers, locations, orders, safe_mode),
        garbage(env, store, chunks, servers, locations, view, leases, deletes, serving,
                GarbageCollector::Options{o.gc_interval, o.gc_settle, o.dead_after}),
        stale(env, store, chunks, sessions, view, locations, reserved, deletes, serving,
              StaleCollector::Options{o.stale_interval, o.stale_settle, o.orphan_grace}),
        repair_view(chunks, names, servers, view),
        clones(env, servers, orders, CloneOrders::Options{o.repair_max_clones, o.repair_bandwidth}),
        excess(env, store, serving, repair_view, locations, deletes, orders, servers, ExcessOptions(o, &safe_mode)),
        repairer(env, store, serving, repair_view, locations, servers, clones, excess, RepairOptions(o, &safe_mode)),
        mover(env, chunks, sessions, servers, standing, granter, orders),
        departures(env, store, serving, repair_view, locations, servers, sessions, duties, mover, DepartureOptions(o)),
        balancer(env, store, serving, repair_view, locations, servers, repairer, clones, BalanceOptions(o, &safe_mode)),
        goals(env, store, serving, names, sessions, chunks, locations.attention(), CopyOnWrite(&copier)),
        fragment_builder(env, servers, locations, view, orders, o.coding_bandwidth),
        conversion(env, store, serving, names, sessions, chunks, locations.attention(), copier, fragment_builder),
        conversion_pool(env, servers, view, conversion, copier, conversions,
                        ConversionOptions(o, &serving, &safe_mode, &clones)),
        data_changes(store),
        policy_walker(env, store, data_changes, names, servers, conversion, conversion_pool, conversions,
                      o.coding_interval),
        coding_service(store, Changes(store, answers, serving), names, files, servers, policy_walker),
        file_service(env, store, serving, answers, names, sessions, files, purge, trash, goals,
                     FileOptions(o, &env, &servers, &reserved, &chunks)),
        whole_files(store, serving, Changes(store, answers, serving), names, files, file_service, reserved, commit_seal,
                    sessions, chunks, shared_chunks, view),
        objects(env, store, Changes(store, answers, serving), names, sessions, files, o.max_uploads_per_user),
        upload_expiry(env, store, sessions, files.uploads(), o.upload_idle_limit,
                      [this] { return !serving.Check() || serving.quiet() || restore.adopting(); }),
        open_service(env, store, Changes(store, answers, serving), names, sessions, files, chunks,
                     OpenOptions(o, &env, &servers, &recoverer, &view, &keys, &copier)),
        truncate(
            env, store, Changes(store, answers, serving), names, sessions, files,
            [this](Recoverer::Ask ask) { return recoverer.Recover(std::move(ask)); },
            [this](InodeId file, uint64_t index) { return CheckNotLost(file, index); }),
        concat(env, Changes(store, answers, serving), names, sessions, files, purge, chunks, CopyOnWrite(&copier)),
        quotas(env, store, Changes(store, answers, serving), names, o.default_replication),
        acls(store, Changes(store, answers, serving), names, files),
        xattrs(store, Changes(store, answers, serving), names, files),
        suspender(env, store, sessions, chunks, leases, standing, granter, commit_seal),
        snapshots(
            env, store, Changes(store, answers, serving), names, sessions,
            [this](Recoverer::Ask ask) { return recoverer.Recover(std::move(ask)); }, &suspender),
        snapshot_scheduler(env, store, serving, Changes(store, answers, serving), names, snapshots,
                           [this] { return restore.adopting(); }),
        sweeper(env, store, serving, names, chunks, goals, locations.attention()),
        chunk_service(env, store, Changes(store, answers, serving), names, sessions, chunks, view, add_chunk, granter,
                      standing, commit_seal, &copier, &keys),
        tokens(store, names, sessions, chunks, giver, keys),
        lease_service(env, store, Changes(store, answers, serving), names, sessions, files, recoverer),
        streams(env, store, Changes(store, answers, serving), names, sessions, files, chunks, view, reserved, recoverer,
                StreamService::Options{LiveServers(&env, &servers), o.min_write_replicas}),
        attachment_service(env, store, Changes(store, answers, serving), names, sessions, attachments, range_locks,
                           KeptFiles(store, names, purge)),
        range_lock_service(env, store, Changes(store, answers, serving), names, files, attachments, range_locks),
        open_file_reports(env, store, serving, names, sessions, purge),
        attachment_reaper(env, store, serving, names, sessions, recoverer, attachments, range_locks,
                          KeptFiles(store, names, purge),
                          std::bind_front(&SecurityAdmin::ReasonToDetach, &security_admin)),
        events(env, store, serving, EventLog::Options{o.watch_retention, o.watch_retention_size}),
        watches(env, store, names, events),
        gateways(env, store, Changes(store, answers, serving), serving, names, servers,
                 FileLayout{o.default_replication, o.default_chunk_size}),
        repair_service(env, store, repair_view, servers, repairer, clones, excess, census, conversions),
        quarantine(env, Changes(store, answers, serving), store, names, chunks, view, servers, locations, orders,
                   safe_mode),
        chunk_adopter(env, {store, names, sessions, chunks, locations, leases, view}),
        fragment_adopter(env,
                         {store, serving, sessions, chunks, servers, locations, leases, view, orders, chunk_adopter},
                         fragment_builder),
        mend(env, names, chunks, view, copier, recoverer),
        copy_adopter(env, chunks, locations, view, copier, chunk_adopter),
        recordless(env, {chunks, locations, servers, orders, chunk_adopter, fragment_adopter}),
        lost_and_found({store, names, chunk_adopter, fragment_adopter, o.default_replication}),
        search(env, servers, orders),
        leftovers(env, {store, serving, names, chunks, view, chunk_adopter, copy_adopter, recordless, lost_and_found,
                        search, quarantine}),
        adopt(env, Changes(store, answers, serving), store, names, chunks, locations, deletes, recoverer, registration,
              serving, fragment_adopter, copy_adopter, chunk_adopter, leftovers),
        safe_mode_service(env, Changes(store, answers, serving), store, names, chunks, locations, servers, known,
                          safe_mode),
        unadopted(env, store, serving, chunks, locations, servers, view),
        health(view, servers, locations, known, repair_view, repairer, clones, unadopted,
               {env, store, names, sessions, chunks, servers,
                [this](ChunkId chunk) { return conversion_pool.WhyDelayed(chunk); }}),
        fsck(env, Changes(store, answers, serving), store, names, sessions, chunks, trash, recoverer, view, health,
             search, safe_mode),
        explain(env, store, names, sessions, chunks, servers, locations, leases, known, recoverer, view, health,
                safe_mode),
        scrub(env, names, chunks, servers, orders, [this](ServerId id) { archiver.Renew(id); }),
        disks(env, names, view, servers, orders),
        backups(env, store, names, secret),
        backup_schedule(env, backups, serving, secret, o.backup, o.disk_reserve),
        archiver({env, store, servers, orders, backups, registration.history(), secret,
                  [&base] { return base.CurrentArchiveKey(); }, o.archive_log_size},
                 serving, static_cast<size_t>(o.archive_copies)),
        server(env),
        peers(env, security, server, ServerKind::kMaster),
        callers(env, security, principals, secret, server),
        census(env, data_changes, chunks, servers, safe_mode, health),
        restore(env, {store, serving, secret, advertised, names, sessions, attachments, servers, known, adopt, census}),
        server_admin(env, Changes(store, answers, serving), store, servers, known, duties, departures, repair_view,
                     repairer, census, AdminOptions(o)),
        report(env, store, names, sessions, servers, serving, safe_mode, census, secret.cluster),
        fencing_events(env, store, names, servers, fencing_log, advertised),
        activity(env, {store, names, sessions, servers, known, repairer, server, census, report}, fencing_log,
                 o.heartbeat),
        backlogs(env, {serving, safe_mode, servers, sessions, repairer, departures, conversions, census}, tasks),
        status(env, {store,
                     serving,
                     room,
                     metadata_scrubber,
                     safe_mode,
                     servers,
                     known,
                     disks,
                     repairer,
                     recoverer,
                     principals,
                     gateways,
                     report,
                     activity,
                     tasks,
                     census,
                     scrub,
                     base.audit.problem(),
                     StatusSettings(o),
                     [&base] { return base.GroupStatus(); },
                     [&base] { return base.member ? base.member->ReadMembership() : proto::GroupMembership(); },
                     [this] { return BackupFacts(backup_schedule.status(), backups); },
                     [this] { return archiver.Describe(); },
                     [this] { return snapshot_scheduler.failing(); }}),
        metrics(env, store, room, metadata_scrubber, names, sessions, leases, servers, safe_mode, serving, repairer,
                clones, excess, census, server, conversions) {}

  void StartBackgroundTasks(Env& env);
  Status CheckNotLost(InodeId file, uint64_t index) const;
  static uint64_t Millis64(Nanos duration) { return static_cast<uint64_t>(duration / 1ms); }
  // Of all masters, for clients; empty if this one does not know its own.
  std::string Addresses() const {
    if (advertised.host == "0.0.0.0" || advertised.host == "::") return "";
    std::string text = advertised.ToString();
    for (const std::string& standby : serving.standbys()) text += "," + standby;
    return text;
  }

  Endpoint advertised;
  DataDir& dir;
  ClusterSecret& secret;
  Serving serving;
  // Metadata.
  MetaStore& store;
  BackgroundTasks tasks;
  MetadataRoom room;
  MetadataScrubber& metadata_scrubber;
  SecurityView& security;
  Principals principals;
  AnswerTable answers;
  Namespace names;
  FencingLog fencing_log;
  SessionTable sessions;
  AttachmentTable attachments;
  HeldLocks held_locks;
  OvertakenChanges overtaken;
  RangeLockTable range_locks;
  PurgeQueue purge;
  ChunkTable chunks;
  SharedChunks shared_chunks;
  OpenFiles files;
  Trash trash;
  Reclaimer reclaimer;
  // The cluster.
  ServerTable servers;
  ServerDuties duties;
  LocationMap locations;
  LeaseTable leases;
  TokenKeys keys;
  Orders orders;
  KnownServers known;
  CertificateService certificates;
  SecurityAdmin security_admin;
  DelegationService delegation;
  MachineService machines;
  Registration registration;
  ChunkView view;
  FragmentLocator fragment_locator;
  SafeMode safe_mode;
  ChunkReports reports;
  HeartbeatService heartbeats;
  Attempts attempts;
  ChunkCopier copier;
  LeaseGiver giver;
  ReservedChunks reserved;
  Granter granter;
  StandingGrants standing;
  AddChunk add_chunk;
  CommitSeal commit_seal;
  Recoverer recoverer;
  DeleteOrders deletes;
  GarbageCollector garbage;
  StaleCollector stale;
  RepairView repair_view;
  CloneOrders clones;
  ExcessRemover excess;
  Repairer repairer;
  OpenMover mover;
  Departures departures;
  Balancer balancer;
  GoalChanges goals;
  ConversionStatus conversions;
  FragmentBuilder fragment_builder;
  Conversion conversion;
  ConversionPool conversion_pool;
  DataChanges data_changes;
  PolicyWalker policy_walker;
  // Calls.
  CodingService coding_service;
  FileService file_service;
  WholeFiles whole_files;
  ObjectService objects;
  UploadExpiry upload_expiry;
  OpenService open_service;
  TruncateService truncate;
  Concat concat;
  QuotaService quotas;
  AclService acls;
  XattrService xattrs;
  ChunkSuspender suspender;
  SnapshotService snapshots;
  SnapshotScheduler snapshot_scheduler;
  SnapshotSweeper sweeper;
  ChunkService chunk_service;
  TokenService tokens;
  LeaseService lease_service;
  StreamService streams;
  AttachmentService attachment_service;
  RangeLockService range_lock_service;
  OpenFileReports open_file_reports;
  AttachmentReaper attachment_reaper;
  EventLog events;
  WatchService watches;
  GatewayList gateways;
  RepairService repair_service;
  QuarantineService quarantine;
  ChunkAdopter chunk_adopter;
  FragmentAdopter fragment_adopter;
  MendService mend;
  CopyAdopter copy_adopter;
  RecordlessSurvey recordless;
  LostAndFound lost_and_found;
  QuarantineSearch search;
  LeftoverAdopter leftovers;
  AdoptService adopt;
  SafeModeService safe_mode_service;
  UnadoptedReplicas unadopted;
  HealthView health;
  FsckService fsck;
  ExplainService explain;
  ScrubService scrub;
  DiskService disks;
  BackupService backups;
  BackupSchedule backup_schedule;
  Archiver archiver;
  RpcServer server;
  PeerGate peers;
  CallerGate callers;
  ChunkCensus census;
  RestoreFinisher restore;
  ServerAdmin server_admin;
  ClusterReport report;
  FencingEventService fencing_events;
  ActivityService activity;
  BacklogSampler backlogs;
  StatusService status;
  MasterMetrics metrics;
};

}  // namespace picket
