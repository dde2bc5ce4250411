#include "master/writing/writing.h"

#include <utility>

#include "master/metadata/txn/load_rows.h"
#include "master/writing/files/file_limits.h"

namespace picket {
namespace {

uint32_t Millis(Nanos duration) { return static_cast<uint32_t>(duration / 1ms); }

MakeWritableFn CopyOnWrite(ChunkCopier* copier) { return std::bind_front(&ChunkCopier::MakeWritable, copier); }

AddChunk::Options AddChunkOptions(const MasterOptions& o, PurgeQueue* purge, ChunkSuspender* suspender) {
  AddChunk::Options out;
  out.suspender = suspender;
  out.on_full = [purge] { purge->EndGrace(); };
  out.min_write_replicas = o.min_write_replicas;
  return out;
}

std::function<uint32_t()> LiveServers(Env* env, ServerTable* servers) {
  return [env, servers] {
    // No false alarm soon after the start: what each new chunk gets tells.
    const bool complete = env->Now() >= servers->complete_by();
    return complete ? static_cast<uint32_t>(servers->live_count()) : kMaxReplication;
  };
}

FileService::Options FileOptions(const MasterOptions& o, Env* env, Chunks* c, ReservedChunks* reserved,
                                 ChunkSuspender* suspender) {
  FileService::Options out;
  out.chunks = &c->chunks;
  out.default_replication = o.default_replication;
  out.default_chunk_size = o.default_chunk_size;
  out.min_write_replicas = o.min_write_replicas;
  out.live_servers = LiveServers(env, &c->servers);
  out.reserved = reserved;
  out.suspend = std::bind_front(&ChunkSuspender::Suspend, suspender);
  out.servers = &c->servers;
  return out;
}

// For a master that has just started: a reader waits for the reports, instead of finding no replica.
Status AwaitReports(const ServerTable* servers, const ChunkRow& chunk, proto::ChunkLocation* location) {
  const auto reporting = [servers](const auto& entry) { return servers->IsReporting(entry.second); };
  if (!location->replicas().empty() || std::ranges::none_of(servers->all(), reporting)) return {};
  Error error(Code::kWaitingFor, "chunkservers are still reporting their replicas, and chunk " + ToString(chunk.id) +
                                     " has not been reported yet");
  error.retry_after_ms = 100;
  return Fail(std::move(error));
}

}  // namespace

Writing::Writing(Env& env, const MasterOptions& o, Metadata& m, Chunks& c)
    : Writing(env, o, m, c, [this](Recoverer::Ask ask) { return recoverer.Recover(std::move(ask)); }) {}

Writing::Writing(Env& env, const MasterOptions& o, Metadata& m, Chunks& c, const Recover& recover)
    : env_(env),
      sessions(env, m.store, SessionTable::Options{Millis(o.soft_limit), Millis(o.hard_limit), Millis(o.lock_delay)},
               &m.fencing_log),
      attachments(env, m.store, m.answers, sessions, m.fencing_log),
      held_locks(m.names, m.answers, sessions, m.secret.cluster, [&c](const auto& lock) { return c.keys.Check(lock); }),
      overtaken(env, m.store, m.names, m.answers),
      range_locks(env, m.store),
      flocks(m.names, sessions, attachments, range_locks),
      purge(env, m.names, sessions, o.read_grace),
      files_in_use(env, attachments, purge),
      deletion_audit(env, m.store),
      shared_chunks(env, m.store, c.chunks),
      files(env, m.names, sessions, purge, c.chunks),
      trash(env, m.store, m.names, purge, Trash::Options{static_cast<uint64_t>(o.trash_retention / 1ms)}),
      replace_guard(m.names, sessions, overtaken, trash, static_cast<uint64_t>(o.trash_retention / 1ms)),
      fenced_orders(env, m.store, m.issuer.For(MasterDuty::kSentOrders), m.answers, c.servers, c.orders),
      attempts(env, m.store, m.issuer.For(MasterDuty::kPipelines), c.chunks, sessions, c.orders, m.serving),
      copier(env, m.store, m.issuer.For(MasterDuty::kChunkCopies), c.chunks, c.servers, c.locations, c.view, c.orders,
             m.names, m.serving, o.min_write_replicas, [this](ChunkId chunk) { return upcalls_->CheckNotLost(chunk); }),
      giver(env, sessions, c.servers, c.leases, c.orders, attempts, c.keys),
      reserved(env, sessions, c.chunks, c.servers, giver, o.min_write_replicas),
      granter(env, m.store, m.issuer.For(MasterDuty::kPipelines), c.chunks, c.servers, c.locations, c.leases, c.orders,
              attempts, giver, GrantOptions(o)),
      standing(env, c.chunks, c.leases, giver, attempts),
      commit_seal(env, m.changes, m.names, sessions, files, c.chunks, attempts, reserved, c.servers, c.locations,
                  c.leases),
      suspender(env, m.issuer.For(MasterDuty::kSnapshots), sessions, c.chunks, c.leases, standing, granter,
                commit_seal),
      add_chunk(env, m.store, m.changes, m.names, sessions, c.chunks, c.servers, c.locations, c.orders, giver, granter,
                standing, m.serving, c.known, AddChunkOptions(o, &purge, &suspender)),
      recoverer(env, m.store, m.issuer.For(MasterDuty::kLeaseRecovery), m.names, sessions, files, c.chunks, c.servers,
                c.locations, c.leases, c.orders, attempts, c.view, m.serving, RecoveryOptions(o)),
      goals(env, m.store, m.names, sessions, c.chunks, c.locations.attention(), CopyOnWrite(&copier)),
      file_service(env, m.store, m.serving, m.answers, m.names, sessions, files, purge, trash, goals,
                   FileOptions(o, &env, &c, &reserved, &suspender)),
      whole_files(m.store, m.serving, m.changes, m.names, files, file_service, reserved, commit_seal, sessions,
                  c.chunks, shared_chunks, c.view),
      objects(env, m.store, m.changes, m.names, sessions, files, o.max_uploads_per_user),
      upload_expiry(env, m.store, sessions, files.uploads(), deletion_audit, o.upload_idle_limit),
      object_expiry(env, m.names, sessions, range_locks, files_in_use, purge, file_service, deletion_audit,
                    o.s3_expiry_day),
      open_service(env, m.store, m.changes, m.names, sessions, files, c.chunks, OpenOptions(o, &c, recover)),
      truncate(env, m.store, m.changes, m.names, sessions, files, recover,
               [this, &c](InodeId file, uint64_t index) { return CheckNotLost(c.chunks, file, index); }),
      concat(env, m.changes, m.names, sessions, files, purge, c.chunks, CopyOnWrite(&copier)),
      guard_service(env, m.changes, m.answers, m.names, sessions, held_locks, attachments, recoverer),
      mirrors(env, m.changes, m.names),
      quotas(env, m.store, m.changes, m.names, o.default_replication),
      acls(m.store, m.changes, m.names, files),
      xattrs(m.store, m.changes, m.names, files),
      snapshots(env, m.store, m.changes, m.names, sessions, recover, o.max_snapshots, &suspender),
      snapshot_scheduler(env, m.store, m.changes, m.names, snapshots),
      entry_restorer(m.changes, m.names, sessions, c.chunks, goals, CopyOnWrite(&copier)),
      chunk_service(m.store, m.changes, m.names, sessions, c.chunks, c.view, add_chunk, granter, standing, commit_seal,
                    &copier, &c.keys),
      tokens(m.store, m.names, sessions, c.chunks, giver, c.keys),
      lease_service(env, m.store, m.changes, m.names, sessions, files, recoverer),
      streams(env, m.store, m.changes, m.names, sessions, files, c.chunks, c.view, reserved, recoverer,
              StreamService::Options{LiveServers(&env, &c.servers), o.min_write_replicas}),
      attachment_service(env, m.store, m.changes, m.names, sessions, attachments, range_locks, held_locks,
                         KeptFiles(m.store, m.names, purge)),
      range_lock_service(env, m.store, m.changes, m.names, files, attachments, range_locks, flocks, held_locks),
      open_file_reports(env, m.store, m.issuer.For(MasterDuty::kAttachments), m.serving, m.names, sessions, purge,
                        files_in_use),
      attachment_reaper(env, m.names, sessions, recoverer, attachments, range_locks, held_locks,
                        KeptFiles(m.store, m.names, purge),
                        [this](const record::Attachment& row) { return upcalls_->ReasonToDetach(row); }),
      volumes(env, m.changes, m.names, attachments, purge, {o.default_replication, o.default_chunk_size}),
      dormant_settings(env, m.changes, m.names, sessions, volumes.holders(), c.servers) {
  mirrors.ServeSettingsWith(std::bind_front(&DormantSettings::Serve, &dormant_settings));
  attachment_service.SetVolumes(std::bind_front(&VolumeHolders::Attach, &volumes.holders()));
  files.SetReplaceGuard(&replace_guard);
  chunk_service.set_read_grace(purge.configured_grace());
  chunk_service.SetLocationHook(std::bind_front(AwaitReports, &c.servers));  // a member of a group replaces it
}

Granter::Options Writing::GrantOptions(const MasterOptions& o) const {
  Granter::Options out;
  out.check_not_lost = [this](ChunkId chunk) { return upcalls_->CheckNotLost(chunk); };
  out.min_write_replicas = o.min_write_replicas;
  return out;
}

Recoverer::Options Writing::RecoveryOptions(const MasterOptions& o) {
  Recoverer::Options out;
  out.barred = [this](const SessionTable::Session& session) {
    // The sessions in a volume belong to no user, and end with their attachment.
    const auto* const attachment = attachments.Find(session.attachment);
    return attachment != nullptr && attachment->row.volume() != 0 ? "" : upcalls_->ReasonToEnd(session);
  };
  out.make_writable = CopyOnWrite(&copier);
  out.copy_progresses = [this](InodeId file) { return copier.IsProgressing(file); };
  out.rounds.min_write_replicas = o.min_write_replicas;
  out.rounds.refusal_patience = o.dead_after;
  out.rounds.is_lost = [this](ChunkId chunk) { return !upcalls_->CheckNotLost(chunk); };
  return out;
}

OpenService::Options Writing::OpenOptions(const MasterOptions& o, Chunks* c, Recover recover) {
  OpenService::Options out;
  out.make_writable = CopyOnWrite(&copier);
  out.recovery_runs = [this](InodeId inode) { return recoverer.Runs(inode); };
  out.recover = std::move(recover);
  out.describe = [c](const ChunkRow& chunk) { return c->view.Describe(chunk, false); };
  out.sequencer = [c](const std::string& path, const SessionTable::Session& session, ClientId holder) {
    return c->keys.SignSequencer(path, session.inode, session.mode, session.generation, holder);
  };
  out.live_servers = LiveServers(&env_, &c->servers);
  out.min_write_replicas = o.min_write_replicas;
  out.default_replication = o.default_replication;
  out.default_chunk_size = o.default_chunk_size;
  out.end_holdings = [this](Batch* batch, InodeId lock) { return attachment_reaper.EndHoldings(batch, lock); };
  out.flock_against = std::bind_front(&FlockExclusion::FlockAgainst, &flocks);
  return out;
}

Status Writing::CheckNotLost(const ChunkTable& chunks, InodeId file, uint64_t index) const {
  const auto chunk = chunks.At(file, index);
  return chunk && *chunk ? upcalls_->CheckNotLost((*chunk)->id) : Status();
}

void Writing::Connect(const WritingUpcalls* upcalls) { upcalls_ = upcalls; }

Task<Status> Writing::Load() {
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &sessions));
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &attachments));
  if (!attachments.all().empty()) purge.NoteMount();
  PICKET_CO_TRY(co_await LoadInSteps(&env_, &range_locks));
  co_return fenced_orders.Load();
}

void Writing::Register(RpcServer* server) {
  file_service.Register(server);
  whole_files.Register(server);
  objects.Register(server);
  open_service.Register(server);
  truncate.Register(server);
  concat.Register(server);
  guard_service.Register(server);
  mirrors.Register(server);
  quotas.Register(server);
  acls.Register(server);
  xattrs.Register(server);
  snapshots.Register(server);
  entry_restorer.Register(server);
  chunk_service.Register(server);
  tokens.Register(server);
  lease_service.Register(server);
  streams.Register(server);
  attachment_service.Register(server);
  range_lock_service.Register(server);
  open_file_reports.Register(server);
  volumes.Register(server);
}

void Writing::AddTasks(TaskRunner* tasks) {
  trash.AddTasks(tasks);
  upload_expiry.AddTasks(tasks);
  object_expiry.AddTasks(tasks);
  goals.AddTasks(tasks);
  guard_service.AddTasks(tasks);
  recoverer.AddTasks(tasks);
  attachment_reaper.AddTasks(tasks);
  volumes.AddTasks(tasks);
  snapshot_scheduler.AddTasks(tasks);
}

}  // namespace picket
