#include "chunkserver/chunkserver.h"

#include "chunkserver/archive/archive_service.h"
#include "chunkserver/control/clone_service.h"
#include "chunkserver/control/fragment_describer.h"
#include "chunkserver/control/heartbeat.h"
#include "chunkserver/control/master_announcement.h"
#include "chunkserver/control/order_service.h"
#include "chunkserver/control/recovery_service.h"
#include "chunkserver/data/mutation.h"
#include "chunkserver/data/put_service.h"
#include "chunkserver/data/read_service.h"
#include "chunkserver/data/record_append.h"
#include "chunkserver/data/request_user.h"
#include "chunkserver/data/seal.h"
#include "chunkserver/data/sequencer_check.h"
#include "chunkserver/fence/access_gate.h"
#include "chunkserver/fence/order_barrier.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/maintenance/disk_keeper.h"
#include "chunkserver/maintenance/probe_service.h"
#include "chunkserver/maintenance/quarantine_service.h"
#include "chunkserver/maintenance/scrub_service.h"
#include "chunkserver/maintenance/security_keeper.h"
#include "chunkserver/server_metrics.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/known_masters.h"
#include "common/rpc/methods.h"
#include "common/security/peer_gate.h"

namespace picket {
namespace {

cs::ReplicaStore::Options StoreOptions(Env& env, const ChunkserverOptions& o, const cs::DataDirs& dirs) {
  cs::ReplicaStore::Options out;
  // An idle replica has two descriptors. Together they get a quarter of the limit, the rest is for connections.
  out.max_loaded = std::clamp<uint64_t>(OpenFileLimit(&env.fs()) / 8, 2, out.max_loaded);
  if (env.Buggify("few_open_replicas")) out.max_loaded = 2;
  out.dir = dirs.open.front().path();
  out.cluster = dirs.open.front().identity().cluster;
  out.reserve_bytes = o.reserve_bytes;
  out.capacity_bytes = o.capacity_bytes;
  out.quarantined_for = o.quarantined_for;
  out.self_encrypting = o.self_encrypting;
  return out;
}

cs::Scrubber::Options ScrubOptions(const ChunkserverOptions& o) {
  cs::Scrubber::Options out;
  out.period = o.scrub_period;
  out.bytes_per_second = o.scrub_bytes_per_second;
  return out;
}

cs::Registrar::Options RegistrarOptions(const ChunkserverOptions& o) {
  cs::Registrar::Options out;
  out.rack = o.rack;
  out.reserve_bytes = o.reserve_bytes;
  out.capacity_bytes = o.capacity_bytes;
  // Frames that arrive at once count in full, and must not make the server close their connections.
  out.takes_large_puts = o.memory_budget >= 32 * kMaxPutPayload;
  return out;
}

std::unexpected<Error> RefuseStart(Error error) {
  if (error.next_step.empty()) {
    error.next_step =
        "check the disk and the file's owner and mode; if the file is lost, init a new directory and let the master "
        "re-replicate";
  }
  return Fail(std::move(error));
}

// Reads what a start cannot do without, and changes nothing.
Task<Result<ClusterSecret>> CheckDirectories(Env* env, const cs::DataDirs* dirs) {
  const DataDir& first = dirs->open.front();
  auto secret = co_await LoadClusterSecret(&env->fs(), first.Path(cs::kSecretFile));
  if (!secret) co_return secret;
  if (secret->cluster != first.identity().cluster) {
    co_return Fail(Error(Code::kWrongCluster, first.path() + " belongs to cluster " + first.identity().cluster +
                                                  ", its secret to cluster " + secret->cluster)
                       .WithNextStep("put the secret of the directory's cluster there"));
  }
  PICKET_CO_TRY(co_await cs::ServerState::Check(env, cs::StateFiles(*dirs), first.identity().server));
  co_return secret;
}

// A start creates the subdirectory again, empty. For a server that has run before, that is a loss.
Task<> ReportMissingReplicas(Env* env, const cs::DataDirs* dirs) {
  for (const DataDir& dir : dirs->open) {
    const std::string path = cs::ReplicaStore::ReplicasDir(dir.path());
    const bool exists = co_await env->fs().Exists(path);
    if (!exists) PICKET_LOG(*env, kError, "{} is missing: the replicas that were in it count as lost", path);
  }
}

}  // namespace

struct Chunkserver::Parts {
  Parts(Env& e, const ChunkserverOptions& o, const cs::DataDirs& dirs, ClusterSecret s)
      : env(e),
        secret(std::move(s)),
        state(e),
        store(e, StoreOptions(e, o, dirs)),
        channels(e),
        recovery_channels(e),
        source(e, store, changes),
        reader(e, self, source, channels, coding_counters),
        leases(e, o.lease_margin_percent),
        verifier(self, secret),
        announcer(e, self, leases, channels, verifier),
        mutations(e, self, store, leases, channels, changes, announcer, verifier, pace, traffic),
        records(e, self, store, leases, changes, mutations, coded),
        seals(e, self, store, leases, channels, changes, verifier),
        puts(e, self, state, store, channels, changes, verifier, pace),
        descriptors(e, verifier, o.local_reads),
        reads(e, self, store, changes, traffic, coded, salvage, descriptors),
        gate(e, self, state, changes.refusals()),
        retirer(e, gate, store, leases, changes, verifier),
        prefetcher(e, gate, channels),
        orders(e, gate, state, store, leases, recovery_channels, changes, announcer, retirer, prefetcher),
        clones(e, gate, state, store, reader, changes, retirer, traffic, o.clone_bytes_per_second),
        describer(gate, store, source),
        archive(e, gate, state, store, {o.reserve_bytes, o.quarantined_for}),
        quarantine(e, gate, state, store, changes),
        barrier(e, gate),
        scrubber(e, store, changes, ScrubOptions(o)),
        scrubs(gate, scrubber, reads, tasks),
        disks(e, gate, state, store, leases, changes, verifier, secret, {o.reserve_bytes, o.disk_patience, o.restart}),
        recoveries(e, gate, store, leases, recovery_channels, changes),
        master(e, o.master),
        coded(e, self, secret, store, source, master, coding_counters),
        salvage(e, self, secret, master, reader),
        credentials(e, secret, security, master),
        sequencers(e, store, verifier, master),
        stopping(e),
        server(e),
        peers(e, security, server, ServerKind::kChunkserver),
        metrics(state, store, registrar, heartbeat, server) {
    self.cluster = secret.cluster;
    self.server = dirs.open.front().identity().server;
    changes.OnChanged([this](ChunkId chunk) { scrubber.Notice(chunk); });
    store.OnCorrected([this](const cs::Replica& replica) {
      const cs::ReplicaState now = replica.marks().state;
      if (now == cs::ReplicaState::kNone || now == cs::ReplicaState::kTombstone) {
        changes.Removed(replica.chunk);
      } else {
        changes.Changed(replica.chunk);
      }
    });
  }

  void TakeBoot() {
    self.incarnation = state.incarnation();
    self.powered_since = state.powered_since();
  }
  void Register();
  Task<Result<proto::DeleteReplicaResponse>> DeleteInTurn(proto::DeleteReplicaRequest request, Deadline deadline);
  proto::HelloResponse Hello() const;
  // Known only once the port is.
  void JoinCluster(const ChunkserverOptions& o, Endpoint advertise);

  Env& env;
  // A disk that fails is reported much sooner, by its probe.
  BackgroundTasks tasks{env, /*failing_for=*/10min};
  const ClusterSecret secret;
  SecurityView security;
  cs::Self self;
  cs::ServerState state;
  cs::ReplicaStore store;
  cs::ChangeLog changes;
  cs::WritePace pace;
  cs::TrafficMeter traffic;
  ChannelPool channels;
  ChannelPool recovery_channels;  // never full of requests that wait for a disk
  cs::CodingCounters coding_counters;
  cs::ReplicaSource source;
  cs::ReplicaReader reader;
  cs::LeaseHolder leases;
  cs::TokenVerifier verifier;
  cs::AckedAnnouncer announcer;
  cs::MutationService mutations;
  cs::RecordAppendService records;
  cs::SealService seals;
  cs::PutService puts;
  cs::DescriptorIssuer descriptors;
  Endpoint local_socket;  // the name under which it listens there
  cs::ReadService reads;
  cs::OrderGate gate;
  cs::Retirer retirer;
  cs::Prefetcher prefetcher;
  cs::OrderService orders;
  cs::CloneService clones;
  cs::FragmentDescriber describer;
  cs::ArchiveService archive;
  cs::ProbeService probes{env, {self, secret, gate, store, leases, verifier, orders, mutations, seals, reads}};
  cs::QuarantineService quarantine;
  cs::OrderBarrier barrier;
  cs::Scrubber scrubber;
  cs::ScrubService scrubs;
  cs::DiskKeeper disks;
  cs::RecoveryService recoveries;
  MasterChannel master;
  cs::CodedReader coded;
  cs::SalvageReader salvage;
  cs::SecurityKeeper credentials;
  cs::SequencerCheck sequencers;
  std::unique_ptr<cs::Registrar> registrar;
  std::unique_ptr<cs::StandbyReports> standbys;
  std::unique_ptr<cs::Heartbeat> heartbeat;
  Signal stopping;
  bool stopped = false;
  RpcServer server;
  PeerGate peers;
  cs::ServerMetrics metrics;
};

proto::HelloResponse Chunkserver::Parts::Hello() const {
  proto::HelloResponse r;
  r.set_role(cs::kRole);
  r.set_software(PICKET_VERSION);
  r.set_cluster(self.cluster);
  r.mutable_epoch()->set_number(state.mark().epoch.number);
  r.mutable_epoch()->set_nonce(state.mark().epoch.nonce);
  r.set_timeline(state.mark().timeline);
  if (heartbeat && heartbeat->registered() && master.connected()) r.add_members(master.endpoint().ToString());
  r.set_server(self.server.value);
  r.set_incarnation(self.incarnation.value);
  return r;
}

// The wait comes first, so that a barrier overtakes a queued deletion instead of waiting for it.
Task<Result<proto::DeleteReplicaResponse>> Chunkserver::Parts::DeleteInTurn(proto::DeleteReplicaRequest request,
                                                                            Deadline deadline) {
  const cs::DiskQueue::Turn turn = co_await store.TurnToRemove(ChunkId(request.chunk()), deadline.progress);
  const auto obey = barrier.Around(&cs::OrderService::Delete, &orders);
  co_return co_await obey(std::move(request), deadline.answer_by());
}

void Chunkserver::Parts::Register() {
  traffic.Watch(&server.stats());
  using std::bind_front;
  server.HandleOrdered<proto::WRITE_PACKET>(bind_front(&cs::MutationService::OnPacket, &mutations));
  server.HandleOrdered<proto::APPEND_RECORD, proto::APPEND_RECORDS>(bind_front(&cs::RecordAppendService::OnAppend, &records));
  server.HandleWhole<proto::PUT_CHUNK, proto::PUT_CHUNKS>(bind_front(&cs::PutService::Put, &puts));
  server.HandleWhole<proto::READ>(bind_front(&cs::ReadService::Read, &reads));
  server.HandleWhole<proto::READ_REPLICA>(bind_front(&cs::ReadService::ReadReplica, &reads));
  server.Handle<proto::LOOKUP_RECORD>(bind_front(&cs::RecordAppendService::Lookup, &records));
  server.Handle<proto::SEAL>(bind_front(&cs::SealService::Seal, &seals));
  server.Handle<proto::VERIFY_REPLICA>(bind_front(&cs::ReadService::Verify, &reads));
  server.Handle<proto::CHECK_SEQUENCER>(bind_front(&cs::SequencerCheck::Check, &sequencers));
  server.Handle<proto::CREATE_REPLICA>(bind_front(&cs::OrderService::Create, &orders));
  server.Handle<proto::PREFETCH_REPLICA>(bind_front(&cs::Prefetcher::Prefetch, &prefetcher));
  server.Handle<proto::ADVANCE_VERSION>(bind_front(&cs::OrderService::Advance, &orders));
  server.Handle<proto::BEGIN_RECOVERY>(bind_front(&cs::RecoveryService::Begin, &recoveries));
  server.Handle<proto::FINISH_RECOVERY>(bind_front(&cs::RecoveryService::Finish, &recoveries));
  server.Handle<proto::GRANT_LEASE>(bind_front(&cs::OrderService::Grant, &orders));
  server.Handle<proto::REVOKE_LEASE>(bind_front(&cs::OrderService::Revoke, &orders));
  server.Handle<proto::DELETE_REPLICA>(bind_front(&Parts::DeleteInTurn, this));
  server.Handle<proto::CLONE_REPLICA>(bind_front(&cs::CloneService::Clone, &clones));
  server.Handle<proto::BUILD_FRAGMENT>(bind_front(&cs::CloneService::Build, &clones));
  server.Handle<proto::DESCRIBE_FRAGMENTS>(bind_front(&cs::FragmentDescriber::Describe, &describer));
  server.Handle<proto::WRITE_ARCHIVE>(bind_front(&cs::ArchiveService::Write, &archive));
  server.Handle<proto::READ_ARCHIVE>(bind_front(&cs::ArchiveService::Read, &archive));
  server.Handle<proto::READ_SEALED_KEYS>(
      [this](const auto&, Mono) { return archive.ReadSealedKeys(&secret, &security); });
  server.Handle<proto::PROBE_WRITE>(bind_front(&cs::ProbeService::ProbeWrite, &probes));
  server.Handle<proto::PROBE_LINKS>(bind_front(&cs::ProbeService::ProbeLinks, &probes));
  server.Handle<proto::CANCEL_CLONE>(bind_front(&cs::CloneService::Cancel, &clones));
  server.Handle<proto::LIST_QUARANTINE>(bind_front(&cs::QuarantineService::List, &quarantine));
  server.Handle<proto::RESTORE_REPLICA>(barrier.Around(&cs::QuarantineService::Restore, &quarantine));
  server.Handle<proto::PURGE_QUARANTINE>(barrier.Around(&cs::QuarantineService::Purge, &quarantine));
  server.Handle<proto::SCRUB_REPLICAS>(bind_front(&cs::ScrubService::Scrub, &scrubs));
  server.Handle<proto::MANAGE_DISKS, ServerKind::kChunkserver>(bind_front(&cs::DiskKeeper::Manage, &disks));
  server.Handle<proto::DESCRIBE_REPLICA>(bind_front(&cs::OrderService::Describe, &orders));
  server.Handle<proto::ANNOUNCE_MASTER>(bind_front(&cs::TakeAnnouncement, &env, secret.cluster));
  server.HandleAtOnce<proto::HELLO>([this](const auto&) { return Hello(); });
}

void Chunkserver::Parts::JoinCluster(const ChunkserverOptions& o, Endpoint advertise) {
  cs::Registrar::Options options = RegistrarOptions(o);
  options.advertise = std::move(advertise);
  options.security_number = [this] { return credentials.number(); };
  options.learn_security = [this](const std::string& bytes) { credentials.Learn(bytes); };
  options.describe_disks = [this] { return disks.Describe(); };
  options.add_damage = [this](proto::Space* space) { disks.AddDamage(scrubber.log(), space); };
  options.changes_since = [this](uint64_t session) { return standbys->ChangesSince(session); };
  const auto dirs = [this] {
    std::vector<std::string> paths;
    for (const cs::DiskPtr& disk : store.disks()) {
      if (!disk->gone) paths.push_back(disk->dir);
    }
    return paths;
  };
  env.Spawn(credentials.Run({self.server, options.advertise.host, dirs, [this] { heartbeat->BeatSoon(); }}));
  standbys = std::make_unique<cs::StandbyReports>(env, self, secret, store, changes, options.advertise, options.rack);
  registrar = std::make_unique<cs::Registrar>(env, self, secret, state, store, master, verifier, std::move(options));
  heartbeat = std::make_unique<cs::Heartbeat>(env, self, state, store, leases, changes, *registrar, master, *standbys,
                                              verifier, pace, server.stats(), tasks);
  // Otherwise the first copy in a long time would yield to clients that are long gone.
  if (!PICKET_MUTANT(client_rate_is_recent)) heartbeat->OnBeat([this] { traffic.ClientBytesPerSecond(env.Now()); });
  env.Spawn(heartbeat->Run());
}

Chunkserver::Chunkserver(Env& env, ChunkserverOptions options) : env_(env), options_(std::move(options)) {}
Chunkserver::~Chunkserver() = default;

Task<Result<ServerId>> InitChunkserver(Env* env, std::string dir, ClusterSecret secret) {
  ServerId server;
  while (!server) server = ServerId(env->Random());
  std::map<std::string, std::string> files;
  files[cs::kSecretFile] = FormatClusterSecret(secret);
  files[cs::kStateFile] = cs::ServerState::Initial(server);
  PICKET_CO_TRY(co_await InitDataDir(env, dir, cs::kRole, secret.cluster, server, std::move(files)));
  co_return server;
}

Task<Status> Chunkserver::Start() {
  Endpoint advertise = options_.advertise.host.empty() ? options_.listen : options_.advertise;
  if (advertise.host == "0.0.0.0" || advertise.host == "::") {
    co_return Fail(Error(Code::kInvalidArgument, "nobody can connect to " + advertise.host)
                       .WithNextStep("set `advertise` to an address of this machine"));
  }
  auto dirs = co_await cs::OpenDataDirs(&env_, options_.dir, options_.disks);
  if (!dirs) co_return RefuseStart(std::move(dirs).error());
  auto secret = co_await CheckDirectories(&env_, &*dirs);
  if (!secret) co_return RefuseStart(std::move(secret).error());
  std::vector<std::string> paths;
  for (const DataDir& dir : dirs->open) paths.push_back(dir.path());
  KnownMasters::Options masters{options_.master};
  for (const std::string& path : paths) masters.files.push_back(path + "/" + kKnownMastersFile);
  co_await KnownMasters::Install(env_, std::move(masters)).Load();
  auto security = co_await cs::LoadSecurity(&env_.fs(), std::move(paths));
  if (!security) co_return RefuseStart(std::move(security).error());
  // A port that is taken must refuse the start before the directory is changed.
  PICKET_CO_TRY(env_.net().Listen(options_.listen));
  if (Status claimed = co_await cs::ClaimDataDirs(&env_, &*dirs); !claimed) co_return RefuseStart(claimed.error());
  const DataDir& first = dirs->open.front();
  parts_ = std::make_unique<Parts>(env_, options_, *dirs, std::move(*secret));
  Parts& p = *parts_;
  const size_t known = dirs->open.size() + dirs->missing.size();
  if (Status read = co_await p.state.Open(cs::StateFiles(*dirs), p.self.server, dirs->missing.empty(), known); !read) {
    co_return RefuseStart(std::move(read).error());
  }
  if (options_.after_disk_failure && !PICKET_MUTANT(disk_return_forgets_power)) {
    PICKET_CO_TRY(co_await p.state.ForgetPower());
  }
  if (p.state.mark().epoch.number > 0) co_await ReportMissingReplicas(&env_, &*dirs);
  p.TakeBoot();
  p.state.OnBootChange([&p] { p.TakeBoot(); });
  PICKET_CO_TRY(co_await cs::ReplicaStore::Init(&env_, first.path()));
  PICKET_CO_TRY(co_await env_.fs().SyncDir(first.path()));
  PICKET_CO_TRY(co_await p.store.Open(&p.state));
  PICKET_CO_TRY(co_await p.disks.Open(std::move(*dirs)));
  PICKET_CO_TRY(p.credentials.Begin(std::move(*security)));
  p.Register();
  const auto admit_peer = [&p](const RpcRequest& r) -> Status {
    // A restore needs these keys to get a certificate.
    if (r.method == proto::READ_SEALED_KEYS && r.identity == nullptr &&
        VerifyServerProof(p.secret, r.method, r.body, r.payload.buffer().view())) {
      return Status();
    }
    PICKET_TRY(p.peers.Admit(r));
    if (!MethodRule::Of(r.method).NeedsSecret(ServerKind::kChunkserver)) return Status();
    return VerifyServerProof(p.secret, r.method, r.body, r.payload.buffer().view());
  };
  p.server.SetGate(admit_peer, [&p](const RpcRequest& r) {
    return r.identity != nullptr ? cs::CheckTokenAccess(r, p.verifier, p.env.Now()) : Status();
  });
  p.server.ShareMemory(options_.memory_budget, cs::UserOfRequest);
  PICKET_CO_TRY(p.server.Start(options_.listen));

  if (advertise.port == 0) advertise.port = p.server.port();
  p.local_socket = {advertise.host, advertise.port, p.self.server};
  if (const Status local = p.server.StartLocal(p.local_socket); !local) {
    env_.Log(local.error().code == Code::kNotFound ? LogLevel::kInfo : LogLevel::kWarning,
             "clients on this machine will use TCP: " + local.error().message + "; see the setting socket_dir");
  }
  const auto totals = p.store.inventory().totals();
  PICKET_LOG(env_, kInfo, "chunkserver {} of cluster {}, boot {}, serves {} replicas ({} bytes) of {} at {}",
             ToString(p.self.server), p.self.cluster, p.self.incarnation.value, totals.replicas, totals.bytes,
             options_.dir, advertise.ToString());
  p.JoinCluster(options_, std::move(advertise));
  env_.Spawn(WatchQuarantine(this));
  env_.Spawn(p.store.CheckIndexes(&p.stopped));
  env_.Spawn(p.scrubber.Run());
  p.disks.Watch([&p] { p.heartbeat->BeatSoon(); });
  co_return Status();
}

void Chunkserver::Stop() {
  if (!parts_) return;
  parts_->stopped = true;
  parts_->server.Stop();
  parts_->scrubber.Stop();
  parts_->disks.Stop();
  if (parts_->heartbeat) parts_->heartbeat->Stop();
  if (parts_->standbys) parts_->standbys->ReportTo({});
  parts_->stopping.NotifyAll();
}

Task<> Chunkserver::WatchQuarantine(Chunkserver* self) {
  Parts* p = self->parts_.get();
  const BackgroundTasks::Reporter reporter = p->tasks.ReporterOf("the scan of the quarantine");
  while (!p->stopped) {
    if (Status found = co_await reporter.Step(p->store.quarantine().Look()); !found) {
      PICKET_LOG(self->env_, kWarning, "{}: the quarantine cannot be looked through: {}", self->options_.dir,
                 found.error().ToString());
    }
    if (p->stopped) co_return;
    (void)co_await p->stopping.WaitFor(self->options_.purge_every);
  }
}

uint16_t Chunkserver::port() const { return parts_ ? parts_->server.port() : 0; }
ServerId Chunkserver::server_id() const { return parts_ ? parts_->self.server : ServerId(); }
Incarnation Chunkserver::incarnation() const { return parts_ ? parts_->self.incarnation : Incarnation(); }
Status Chunkserver::LearnKeys(const proto::KeyRing& ring) { return parts_->verifier.Learn(ring); }
uint64_t Chunkserver::hmacs() const { return parts_ ? parts_->verifier.hmacs() : 0; }
bool Chunkserver::registered() const { return parts_ && parts_->heartbeat && parts_->heartbeat->registered(); }


Task<> Chunkserver::Measure(MetricsPage* page) {
  if (parts_) parts_->credentials.Measure(page);
  if (parts_) parts_->coding_counters.Measure(page);
  if (parts_) parts_->descriptors.Measure(page);
  const bool local = parts_ && parts_->server.serves_locally() && env_.net().HasLocalSocket(parts_->local_socket);
  page->Gauge("picket_local_socket", "1 if clients can find its local socket.", local ? 1 : 0);
  if (parts_) co_await parts_->metrics.Measure(page);
}

const SecurityView* Chunkserver::security() const { return parts_ ? &parts_->security : nullptr; }

Result<std::string> Chunkserver::Health() const {
  return parts_ ? parts_->metrics.Health() : Fail(Code::kUnavailable, "starting");
}

}  // namespace picket
