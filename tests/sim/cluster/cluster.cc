#include "tests/sim/cluster/cluster.h"

#include <fmt/format.h>

#include "client/gateway/gateway.h"
#include "master/operations/group/group_file.h"
#include "master/tools/group_tools.h"
#include "tests/sim/cluster/data_dir.h"
#include "tests/sim/world/net.h"

namespace picket::sim {
namespace {

const std::string kUser = "sim";  // of the clients, and their group

// A role's process: started by a task; a failed start ends it, as it does in production.
template <class Role>
struct RoleProcess : Process {
  template <class Options>
  RoleProcess(Env& env, Options options) : role(env, std::move(options)) {
    env.Spawn(Run(&static_cast<Node&>(env), &role));
  }
  static Task<> Run(Node* node, Role* role) {
    auto started = co_await role->Start();
    if (started) co_return;
    node->Log(LogLevel::kError, "does not start: " + started.error().ToString());
    node->Crash(Node::Death::kProcess);
  }
  Role role;
};

struct ClientProcess : Process {
  ClientProcess(Env& env, FileSystemOptions options) : fs(env, std::move(options)) {}
  ~ClientProcess() override {
    if (on_end) on_end();
  }
  FileSystem fs;
  std::optional<gateway::Gateway> gateway;
  Fn on_end;
};

FileSystemOptions ClientOptions(MasterList master) {
  FileSystemOptions options;
  options.master = std::move(master);
  options.user = kUser;
  options.group = kUser;
  return options;
}

}  // namespace

gateway::Options GatewayOptions(const Node& node, MasterList master) {
  gateway::Options options;
  options.master = std::move(master);
  options.host = options.ip = node.host();
  return options;
}

std::vector<std::string> Cluster::gateway_hosts() const {
  std::vector<std::string> hosts;
  for (const Node* client : clients_) {
    if (shape_.gateways) hosts.push_back(client->host());
  }
  return hosts;
}

Cluster::Cluster(World& world, Shape shape)
    : world_(world),
      shape_(shape),
      done_(shape.clients, false),
      checker_(world, ProtocolChecker::Cluster{
                          [this](ServerId s, ChunkId c, uint64_t end, size_t n) { return Tail(s, c, end, n); },
                          [this](ServerId s) { return Lives(s); }}) {
  for (size_t i = 0; i < shape.masters; ++i) masters_.push_back(&world_.AddNode(fmt::format("m{}", i)));
  if (shape.masters > 1) group_ = std::make_unique<MasterGroup>(world_, masters_, [this] { checker_.OnMasterDeath(); });
  for (size_t i = 0; i < shape.chunkservers; ++i) servers_.push_back(&world_.AddNode(fmt::format("s{}", i)));
  for (size_t i = 0; i < shape.clients; ++i) clients_.push_back(&world_.AddNode(fmt::format("c{}", i)));
  observer_ = &world_.AddNode("observer");
  if (shape.local) {
    for (Node* server : servers_) {
      server->machine = server;
      server->disk().cached_chance = 0.5;  // a long read gets a descriptor only if it is cached
    }
    for (size_t i = 0; i < clients_.size(); ++i) clients_[i]->machine = servers_[i % servers_.size()];
    observer_->machine = servers_.back();
  }
  for (size_t i = 0; i < world_.node_count(); ++i) machines_[static_cast<uint32_t>(i)].node = &world_.node(i);
  world_.AddObserver([this](Node& node, const ProtocolEvent& event) { OnEvent(node, event); });
  world_.AddDeathObserver([this](Node& node, bool power) {
    if (&node == &master()) checker_.OnMasterDeath();
    for (size_t i = 0; i < servers_.size(); ++i) {
      if (servers_[i] != &node || i >= ids_.size()) continue;
      checker_.OnServerDeath(ids_[i]);
      if (!power) continue;
      harm_.powerless.insert(ids_[i]);
      checker_.OnPowerLoss(ids_[i]);
    }
  });
}

// To the protocol a takeover is the death of the master before. What that one still notes, when it wakes or hears from
// etcd, comes out of order and reaches nobody; GroupChecker holds it to that.
void Cluster::OnEvent(Node& node, const ProtocolEvent& event) {
  if (history_ended_) return;
  if (group_ && IsMaster(node) && group_->checker().open()) {
    if (event.kind == ProtocolEvent::Kind::kEpochActivated) group_->checker().OnActivation(node, event.value);
    if (&node != group_->checker().active()) return;
  }
  checker_.OnEvent(event);
}

MasterList Cluster::master_endpoint() const {
  MasterList list(masters_.front()->host(), kMasterPort);
  for (size_t i = 1; i < masters_.size(); ++i) list.others.emplace_back(masters_[i]->host(), kMasterPort);
  return list;
}

void Cluster::Start() {
  Node* const first = masters_.front();
  auto secret = RunTask(world_, *first, InitMaster(first, kDataDir));
  if (!secret || !*secret) return world_.Fail("start", "the master's directory cannot be made");
  secret_ = **secret;
  for (auto& [index, machine] : machines_) {
    if (shape_.prepare && std::ranges::count(servers_, machine.node) == 0) shape_.prepare(*machine.node, ServerId());
  }
  for (Node* server : servers_) {
    auto id = RunTask(world_, *server, InitChunkserver(server, kDataDir, secret_));
    if (!id || !*id) return world_.Fail("start", "a chunkserver's directory cannot be made");
    ids_.push_back(**id);
    if (shape_.prepare) shape_.prepare(*server, **id);
    server->Crash(Node::Death::kProcess);
    Boot(server);
  }
  for (Node* master : masters_) Stop(*master);
  Boot(first);
  if (group_ && shape_.form_group) FormGroup();
  if (world_.failed()) return;
  observer_->Start();
  operator_ = std::make_unique<Operator>(observer_, master_endpoint());
  supervising_ = true;
  Supervise();
  if (!world_.RunUntil([this] { return AllRegistered(); }, 60s)) {
    world_.Fail("start", "not every chunkserver registers with the master");
  }
}

void Cluster::FormGroup() {
  Node& first = *masters_.front();
  world_.RunUntil([this] { return AllRegistered(); }, 60s);
  Stop(first);
  for (Node* master : masters_) {
    const Status made = master == &first ? CreateGroup(first) : JoinGroup(*master);
    if (!made) return world_.Fail("start", master->name() + " does not become a member: " + made.error().ToString());
    Boot(master);
    world_.RunUntil([&first] { return RoleOf(first) != nullptr && RoleOf(first)->active(); }, 60s);
  }
}

Master* Cluster::RoleOf(Node& node) {
  auto* process = dynamic_cast<RoleProcess<Master>*>(node.process());
  return process == nullptr ? nullptr : &process->role;
}

void Cluster::Stop(Node& node, Node::Death death) {
  MachineOf(node).stopped = true;
  node.Crash(death);
}

Status Cluster::RunTool(Node& master, Task<Result<std::string>> tool) {
  const auto result = RunTask(world_, master, std::move(tool));
  master.Crash(Node::Death::kProcess);
  if (!result) return Fail(Code::kConnectionLost, master.name() + " died");
  if (!*result) return Fail(result->error());
  return {};
}

Status Cluster::CreateGroup(Node& master, bool anew) {
  return RunTool(master, picket::CreateGroup(&master, kDataDir, group_->Options(shape_.master.group), anew));
}

Status Cluster::JoinGroup(Node& master) {
  const std::string secret = "/secret";
  if (!master.alive()) master.Start();
  if (!master.disk().Exists(secret)) RunTask(world_, master, SaveClusterSecret(&master.fs(), secret, secret_));
  if (!master.alive()) return Fail(Code::kConnectionLost, master.name() + " died");
  return RunTool(master, picket::JoinGroup(&master, kDataDir, secret, master_endpoint()));
}

Status Cluster::DissolveGroup(Node& master) {
  return RunTool(master, picket::DissolveGroup(&master, kDataDir, group_->Options(shape_.master.group)));
}

void Cluster::BootMaster(Node* node) {
  MasterOptions options = shape_.master;
  options.dir = kDataDir;
  options.listen = Endpoint(node->host(), kMasterPort);
  options.cache_bytes = std::min<size_t>(options.cache_bytes, 1 << 20);
  options.supergroup = kUser;  // and who asks without a name
  options.on_store = [this](MetaStore& store) {
    guard_checker_.Watch(&store);
    if (shape_.master.on_store) shape_.master.on_store(store);
  };
  if (group_ && node->disk().Exists(fmt::format("{}/{}", kDataDir, kGroupFile))) {
    options.group = group_->Options(options.group);
    options.restart = [this, node] {
      node->Crash(Node::Death::kProcess);
      world_.After(1ms, [this, node, dead = node->incarnation() + 1] {
        if (node->incarnation() == dead && !MachineOf(*node).stopped) Boot(node);
      });
    };
    options.quit = [this, node](const Error& why) {
      node->Log(LogLevel::kError, "exits: " + why.ToString());
      Stop(*node);
    };
  }
  node->Start([options](Env& env) { return std::make_unique<RoleProcess<Master>>(env, options); });
}

void Cluster::Boot(Node* node) {
  MachineOf(*node).stopped = false;
  if (IsMaster(*node)) return BootMaster(node);
  for (size_t i = 0; i < servers_.size(); ++i) {
    if (servers_[i] != node) continue;
    ChunkserverOptions options;
    options.dir = kDataDir;
    options.listen = Endpoint(node->host(), kChunkserverPort);
    options.master = master_endpoint();
    options.rack = fmt::format("rack-{}", RackOf(i));
    options.capacity_bytes = shape_.capacity_bytes;
    options.quarantined_for = shape_.quarantined_for;
    options.local_reads = local_reads_;
    node->Start([options](Env& env) { return std::make_unique<RoleProcess<Chunkserver>>(env, options); });
  }
  for (size_t i = 0; i < clients_.size(); ++i) {
    if (clients_[i] != node || workload_ == nullptr || done_[i]) continue;
    struct Work {
      static Task<> Run(Env* env, FileSystem* fs, Cluster* cluster, size_t client) {
        co_await cluster->workload_->Work(env, fs, client);
        cluster->done_[client] = true;
      }
    };
    node->Start([this, i](Env& env) {
      auto process = std::make_unique<ClientProcess>(env, ClientOptions(master_endpoint()));
      if (shape_.gateways) {
        gateway::Options options = GatewayOptions(*clients_[i], master_endpoint());
        options.s3 = Endpoint(options.host, gateway::kS3Port);
        PICKET_CHECK(process->gateway.emplace(env, options).Start().has_value());
      }
      process->on_end = [this, i] { workload_->ProcessEnded(i); };
      env.Spawn(Work::Run(&env, &process->fs, this, i));
      return process;
    });
  }
}

void Cluster::StartClients(Workload* workload) {
  workload_ = workload;
  for (Node* client : clients_) Boot(client);
}

bool Cluster::ClientsDone() const {
  return std::ranges::all_of(done_, [](bool done) { return done; });
}

std::string Cluster::UnfinishedClients() const {
  std::string names;
  for (size_t i = 0; i < done_.size(); ++i) {
    if (!done_[i]) names += " " + clients_[i]->name();
  }
  return names;
}

bool Cluster::AllRegistered() {
  if (group_ && group_->checker().open() && group_->checker().active() == nullptr) return false;
  return master().alive() && std::ranges::all_of(servers_, [](Node* node) {
           auto* process = dynamic_cast<RoleProcess<Chunkserver>*>(node->process());
           return process != nullptr && process->role.registered();
         });
}

// ---- the operator --------------------------------------------------------------------------------

void Cluster::Supervise() {
  WatchOutages();
  for (auto& [index, machine] : machines_) {
    Node* node = machine.node;
    if (node->alive() || node == observer_ || machine.stopped) continue;
    if (machine.restart_at == Nanos(0)) machine.restart_at = world_.now() + 2s;
    if (world_.now() < machine.restart_at) continue;
    machine.restart_at = Nanos(0);
    Boot(node);
  }
  world_.After(kSupervision, [this] { Supervise(); });
}

void Cluster::WatchOutages() {
  const uint32_t m = master().index();
  const bool lapsed = group_ && group_->checker().open() && world_.now() - group_->checker().head_written_at() > 2s;
  // The master may have given up whoever was out that long: a clock of its own counts, and heartbeats are apart.
  const Nanos long_outage = shape_.master.dead_after * 2 / 3;
  for (auto& [index, machine] : machines_) {
    const Node& node = *machine.node;
    const bool out = lapsed || !node.alive() || node.paused() || world_.IsCut(index, m) || world_.IsCut(m, index);
    if (out && !machine.out_since) machine.out_since = world_.now();
    if (out && world_.now() - *machine.out_since > long_outage) machine.unsure_until = world_.now() + 90s;
    if (!out) machine.out_since.reset();
  }
}

bool Cluster::Lives(ServerId server) const {
  const Machine& m = machines_.at(master().index());
  const Machine& s = machines_.at(servers_[IndexOf(server)]->index());
  return world_.now() >= m.unsure_until && world_.now() >= s.unsure_until;
}

size_t Cluster::IndexOf(ServerId server) const {
  const auto it = std::ranges::find(ids_, server);
  PICKET_CHECK(it != ids_.end());
  return static_cast<size_t>(it - ids_.begin());
}

Node* Cluster::Find(const std::string& name) const {
  if (name == kMasterRoles[0]) return &master();
  for (size_t i = 1; group_ && i < kMasterRoles.size(); ++i) {
    if (name == kMasterRoles[i]) return &group_->standby(i - 1);
  }
  for (auto& [index, machine] : machines_) {
    if (machine.node->name() == name) return machine.node;
  }
  return nullptr;
}

// ---- checks at the end of a run ------------------------------------------------------------------

void Cluster::CheckMembersEqual() {
  if (group_ && !world_.failed()) group_->CheckMembersEqual(fmt::format("{}/{}", kDataDir, kMetadataDir));
}

void Cluster::CheckLeaks() {
  if (!operator_->done()) world_.Fail("stuck", "the master does not take a server back into service");
  // What waits in a quiet cluster: loops of each role, and a reader for each connection.
  const size_t bound = 64 + 16 * (servers_.size() + clients_.size());
  for (auto& [index, machine] : machines_) {
    const Node& node = *machine.node;
    if (node.WaiterCount() > bound) {
      world_.Fail("leak", fmt::format("{} tasks wait on {}", node.WaiterCount(), node.name()));
    }
    if (node.timer_count() > bound) {
      world_.Fail("leak", fmt::format("{} timers are armed on {}", node.timer_count(), node.name()));
    }
  }
}

}  // namespace picket::sim
