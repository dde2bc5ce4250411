#include "chunkserver/chunkserver.h"

#include "chunkserver/control/clone_service.h"
#include "chunkserver/control/heartbeat.h"
#include "chunkserver/control/order_service.h"
#include "chunkserver/control/recovery_service.h"
#include "chunkserver/data/mutation.h"
#include "chunkserver/data/put_service.h"
#include "chunkserver/data/read_service.h"
#include "chunkserver/data/record_append.h"
#include "chunkserver/data/seal.h"
#include "chunkserver/data/sequencer_check.h"
#include "chunkserver/fence/access_gate.h"
#include "chunkserver/fence/token_verifier.h"
#include "chunkserver/maintenance/disk_keeper.h"
#include "chunkserver/maintenance/quarantine_service.h"
#include "chunkserver/maintenance/scrub_service.h"
#include "chunkserver/maintenance/security_keeper.h"
#include "chunkserver/server_metrics.h"
#include "common/obs/log.h"
#include "common/security/peer_gate.h"

namespace picket {
namespace {

cs::ReplicaStore::Options StoreOptions(Env& env, const ChunkserverOptions& o, const cs::DataDirs& dirs) {
  cs::ReplicaStore::Options out;
  // An idle replica has two descriptors. Together they get a quarter of the limit, the rest is for connections.
  out.max_loaded = std::clamp<uint64_t>(OpenFileLimit(&env.fs()) / 8, 2, out.max_loaded);
  out.dir = dirs.open.front().path();
  out.cluster = dirs.open.front().identity().cluster;
  out.reserve_bytes = o.reserve_bytes;
  out.quarantined_for = o.quarantined_for;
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
        leases(e, o.lease_margin_percent),
        verifier(self, secret),
        announcer(e, self, leases, channels, verifier),
        mutations(e, self, store, leases, channels, changes, announcer, verifier, pace, traffic),
        records(e, self, store, leases, changes, mutations),
        seals(e, self, store, leases, channels, changes, verifier),
        puts(e, self, state, store, channels, changes, verifier, pace),
        reads(e, self, store, changes, traffic),
        gate(e, self, state, changes.refusals()),
        retirer(e, gate, store, leases, changes, verifier),
        orders(e, gate, state, store, leases, channels, changes, announcer, retirer),
        clones(e, gate, state, store, channels, changes, retirer, traffic, o.clone_bytes_per_second),
        quarantine(e, gate, state, store, changes),
        scrubber(e, store, changes, ScrubOptions(o)),
        scrubs(gate, scrubber),
        disks(e, gate, state, store, leases, changes, verifier, secret, o.reserve_bytes),
        recoveries(e, gate, store, leases, channels, changes),
        master(e, o.master),
        credentials(e, secret, security, master),
        sequencers(e, store, verifier, master),
        stopping(e),
        server(e),
        peers(e, security, server, ServerKind::kChunkserver),
        metrics(state, store, registrar, heartbeat, server) {
    self.cluster = secret.cluster;
    self.server = dirs.open.front().identity().server;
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
  proto::HelloResponse Hello() const;
  // Known only once the port is.
  void JoinCluster(const ChunkserverOptions& o, Endpoint advertise);

  Env& env;
  const ClusterSecret secret;
  SecurityView security;
  cs::Self self;
  cs::ServerState state;
  cs::ReplicaStore store;
  cs::ChangeLog changes;
  cs::WritePace pace;
  cs::TrafficMeter traffic;
  ChannelPool channels;
  cs::LeaseHolder leases;
  cs::TokenVerifier verifier;
  cs::AckedAnnouncer announcer;
  cs::MutationService mutations;
  cs::RecordAppendService records;
  cs::SealService seals;
  cs::PutService puts;
  cs::ReadService reads;
  cs::OrderGate gate;
  cs::Retirer retirer;
  cs::OrderService orders;
  cs::CloneService clones;
  cs::QuarantineService quarantine;
  cs::Scrubber scrubber;
  cs::ScrubService scrubs;
  cs::DiskKeeper disks;
  cs::RecoveryService recoveries;
  MasterChannel master;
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

void Chunkserver::Parts::Register() {
  traffic.Watch(&server.stats());
  server.HandleOrdered(proto::WRITE_PACKET, [this](RpcRequest request, Responder responder) {
    mutations.OnPacket(std::move(request), std::move(responder));
  });
  for (const proto::Method method : {proto::APPEND_RECORD, proto::APPEND_RECORDS}) {
    server.HandleOrdered(method, [this](RpcRequest request, Responder responder) {
      records.OnAppend(std::move(request), std::move(responder));
    });
  }
  server.Handle<proto::LookupRecordRequest, proto::LookupRecordResponse>(
      proto::LOOKUP_RECORD,
      [this](auto request, Mono deadline) { return records.Lookup(std::move(request), deadline); });
  server.HandleWithProgress<proto::SealRequest, proto::SealResponse>(
      proto::SEAL, std::bind_front(&cs::SealService::Seal, &seals));
  for (const proto::Method method : {proto::PUT_CHUNK, proto::PUT_CHUNKS}) {
    server.Handle(method, [this](RpcRequest request) { return puts.Put(std::move(request)); });
  }
  server.Handle(proto::READ, [this](RpcRequest request) { return reads.Read(std::move(request)); });
  server.Handle(proto::READ_REPLICA, [this](RpcRequest request) { return reads.ReadReplica(std::move(request)); });
  server.Handle<proto::VerifyReplicaRequest, proto::VerifyReplicaResponse>(
      proto::VERIFY_REPLICA,
      [this](auto request, Mono deadline) { return reads.Verify(std::move(request), deadline); });

  server.Handle<proto::CheckSequencerRequest, proto::CheckSequencerResponse>(
      proto::CHECK_SEQUENCER,
      [this](auto request, Mono deadline) { return sequencers.Check(std::move(request), deadline); });

  server.Handle<proto::CreateReplicaRequest, proto::CreateReplicaResponse>(
      proto::CREATE_REPLICA,
      [this](auto request, Mono deadline) { return orders.Create(std::move(request), deadline); });
  server.Handle<proto::AdvanceVersionRequest, proto::AdvanceVersionResponse>(
      proto::ADVANCE_VERSION,
      [this](auto request, Mono deadline) { return orders.Advance(std::move(request), deadline); });
  server.Handle<proto::BeginRecoveryRequest, proto::BeginRecoveryResponse>(
      proto::BEGIN_RECOVERY,
      [this](auto request, Mono deadline) { return recoveries.Begin(std::move(request), deadline); });
  server.Handle<proto::FinishRecoveryRequest, proto::FinishRecoveryResponse>(
      proto::FINISH_RECOVERY,
      [this](auto request, Mono deadline) { return recoveries.Finish(std::move(request), deadline); });
  server.Handle<proto::GrantLeaseRequest, proto::GrantLeaseResponse>(
      proto::GRANT_LEASE, [this](auto request, Mono deadline) { return orders.Grant(std::move(request), deadline); });
  server.Handle<proto::RevokeLeaseRequest, proto::RevokeLeaseResponse>(
      proto::REVOKE_LEASE, [this](auto request, Mono deadline) { return orders.Revoke(std::move(request), deadline); });
  server.Handle<proto::DeleteReplicaRequest, proto::DeleteReplicaResponse>(
      proto::DELETE_REPLICA,
      [this](auto request, Mono deadline) { return orders.Delete(std::move(request), deadline); });
  server.HandleWithProgress<proto::CloneReplicaRequest, proto::CloneReplicaResponse>(
      proto::CLONE_REPLICA, std::bind_front(&cs::CloneService::Clone, &clones));
  server.Handle<proto::CancelCloneRequest, proto::CancelCloneResponse>(
      proto::CANCEL_CLONE, [this](auto request, Mono deadline) { return clones.Cancel(std::move(request), deadline); });
  server.Handle<proto::ListQuarantineRequest, proto::ListQuarantineResponse>(
      proto::LIST_QUARANTINE,
      [this](auto request, Mono deadline) { return quarantine.List(std::move(request), deadline); });
  server.Handle<proto::RestoreReplicaRequest, proto::RestoreReplicaResponse>(
      proto::RESTORE_REPLICA,
      [this](auto request, Mono deadline) { return quarantine.Restore(std::move(request), deadline); });
  server.Handle<proto::PurgeQuarantineRequest, proto::PurgeQuarantineResponse>(
      proto::PURGE_QUARANTINE,
      [this](auto request, Mono deadline) { return quarantine.Purge(std::move(request), deadline); });
  server.Handle<proto::ScrubReplicasRequest, proto::ScrubReplicasResponse>(
      proto::SCRUB_REPLICAS, [this](auto request, Mono deadline) { return scrubs.Scrub(std::move(request), deadline); });
  server.Handle<proto::ManageDisksRequest, proto::ManageDisksResponse>(
      proto::MANAGE_DISKS, [this](auto request, Mono deadline) { return disks.Manage(std::move(request), deadline); });
  server.Handle<proto::DescribeReplicaRequest, proto::DescribeReplicaResponse>(
      proto::DESCRIBE_REPLICA,
      [this](auto request, Mono deadline) { return orders.Describe(std::move(request), deadline); });
  server.Handle(proto::HELLO, [this](RpcRequest) -> Task<Result<RpcReply>> {
    struct Answer {
      static Task<Result<RpcReply>> Give(proto::HelloResponse hello) {
        co_return RpcReply(hello.SerializeAsString(), Payload());
      }
    };
    return Answer::Give(Hello());
  });
}

void Chunkserver::Parts::JoinCluster(const ChunkserverOptions& o, Endpoint advertise) {
  cs::Registrar::Options options = RegistrarOptions(o);
  options.advertise = std::move(advertise);
  options.security_number = [this] { return credentials.number(); };
  options.learn_security = [this](const std::string& bytes) { credentials.Learn(bytes); };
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
                                              verifier, pace, server.stats());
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
  if (p.state.mark().epoch.number > 0) co_await ReportMissingReplicas(&env_, &*dirs);
  p.TakeBoot();
  p.state.OnBootChange([&p] { p.TakeBoot(); });
  PICKET_CO_TRY(co_await cs::ReplicaStore::Init(&env_, first.path()));
  PICKET_CO_TRY(co_await env_.fs().SyncDir(first.path()));
  PICKET_CO_TRY(co_await p.store.Open(&p.state));
  PICKET_CO_TRY(co_await p.disks.Open(std::move(*dirs)));
  PICKET_CO_TRY(p.credentials.Begin(std::move(*security)));
  p.Register();
  p.server.SetGate([&p](const RpcRequest& r) -> Status {
    if (!p.peers.Exempts(r)) {
      PICKET_TRY(p.peers.Admit(r));
      if (r.identity != nullptr) PICKET_TRY(cs::CheckTokenAccess(r, p.verifier, p.env.Now()));
    }
    if (!IsOrder(r.method)) return Status();
    return VerifyServerProof(p.secret, r.method, r.body, r.payload.buffer().view());
  });
  PICKET_CO_TRY(p.server.Start(options_.listen));

  if (advertise.port == 0) advertise.port = p.server.port();
  const auto totals = p.store.inventory().totals();
  PICKET_LOG(env_, kInfo, "chunkserver {} of cluster {}, boot {}, serves {} replicas ({} bytes) of {} at {}",
             ToString(p.self.server), p.self.cluster, p.self.incarnation.value, totals.replicas, totals.bytes,
             options_.dir, advertise.ToString());
  p.JoinCluster(options_, std::move(advertise));
  env_.Spawn(WatchQuarantine(this));
  env_.Spawn(p.store.CheckIndexes(&p.stopped));
  env_.Spawn(p.scrubber.Run());
  env_.Spawn(p.disks.Run());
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
  while (!p->stopped) {
    if (Status found = co_await p->store.quarantine().Look(); !found) {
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
  if (parts_) co_await parts_->metrics.Measure(page);
}

const SecurityView* Chunkserver::security() const { return parts_ ? &parts_->security : nullptr; }

Result<std::string> Chunkserver::Health() const {
  return parts_ ? parts_->metrics.Health() : Fail(Code::kUnavailable, "starting");
}

}  // namespace picket
