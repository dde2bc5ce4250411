#include "tests/sim/network/testbed.h"

#include <fmt/format.h>

#include <cstdlib>

namespace picket::sim {
namespace {

constexpr int kReplication = 3;

uint64_t FromEnvironment(const char* name, uint64_t fallback) {
  const char* text = std::getenv(name);
  return text == nullptr ? fallback : std::stoull(text);
}

Config ConfigOf(const Topology& topology) {
  Config config;
  config.latency_min = topology.round_trip / 2;
  config.latency_max = config.latency_min + 50us;
  config.tail_chance = 0;
  config.link_bytes_per_s = topology.link;
  config.link_queue = std::chrono::milliseconds(FromEnvironment("PICKET_SIM_QUEUE_MS", 20));
  const uint64_t verbosity = FromEnvironment("PICKET_SIM_LOG", 0);
  config.print = verbosity > 0;
  config.log_level = verbosity > 1 ? LogLevel::kDebug : LogLevel::kInfo;
  return config;
}

double InSeconds(Nanos time) { return std::chrono::duration<double>(time).count(); }

struct Tally {
  Testbed::Outcome outcome;
  size_t ended = 0;
  std::string first_error;
};

Task<> RunJob(World* world, Task<Result<uint64_t>> job, std::shared_ptr<Tally> tally) {
  const Nanos start = world->now();
  const auto bytes = co_await std::move(job);
  if (tally->ended++ == 0) tally->outcome.first = world->now() - start;
  tally->outcome.bytes += bytes.value_or(0);
  if (!bytes && tally->outcome.failed++ == 0) tally->first_error = bytes.error().ToString();
}

}  // namespace

uint64_t Scaled(uint64_t amount) { return amount * FromEnvironment("PICKET_SIM_SCALE", 1); }

Testbed::Testbed(const Topology& topology)
    : world_(ConfigOf(topology), topology.seed),
      cluster_(world_, {.chunkservers = topology.servers, .clients = 0, .racks = 1}) {
  cluster_.Start();
  for (size_t i = 0; i < topology.clients; ++i) client_nodes_.push_back(&AddClient(i));
  extra_client_ = &AddClient(topology.clients);
  if (topology.trunk > 0) world_.links().SetTrunk(client_nodes_, topology.trunk);
  world_.AddObserver([this](Node&, const ProtocolEvent& event) {
    if (event.kind == ProtocolEvent::Kind::kVersionCommitted && event.value < kReplication) ++reduced_replica_sets_;
  });
  world_.RunFor(1s);  // for the servers' first reports
  world_.AddLogObserver([this](LogLevel level, const std::string& line) {
    if (level >= LogLevel::kWarning) logged_warnings_.push_back(line);
  });
}

Testbed::~Testbed() {
  EXPECT_FALSE(world_.failed()) << world_.violation()->invariant << ": " << world_.violation()->detail;
  world_.ShutDown();
}

Node& Testbed::AddClient(size_t index) {
  FileSystemOptions options;
  options.master = cluster_.master_endpoint();
  Node& node = world_.AddNode(fmt::format("c{}", index));
  node.Start([options, index](Env& env) { return std::make_unique<Running<TestClient>>(env, options, index); });
  return node;
}

void Testbed::SetServerLinks(uint64_t bytes_per_s) {
  for (const Node* node : cluster_.servers()) SetLink(*node, bytes_per_s);
}

uint64_t Testbed::TrafficOf(const std::vector<Node*>& nodes) {
  uint64_t bytes = 0;
  for (const Node* node : nodes) {
    bytes += world_.links().egress(*node).carried_bytes() + world_.links().ingress(*node).carried_bytes();
  }
  return bytes;
}

Testbed::Outcome Testbed::RunOn(const std::vector<Node*>& nodes, const Job& job) {
  const Nanos start = world_.now();
  const uint64_t traffic_before = TrafficOf(nodes);
  const auto tally = std::make_shared<Tally>();
  for (Node* node : nodes) node->Spawn(RunJob(&world_, job(*node->As<TestClient>()), tally));
  world_.RunUntil([&] { return tally->ended == nodes.size(); }, kJobLimit * static_cast<int64_t>(Scaled(1)));
  Outcome outcome = tally->outcome;
  EXPECT_EQ(tally->ended, nodes.size()) << "not every job ended";
  EXPECT_EQ(outcome.failed, 0U) << tally->first_error;
  outcome.last = world_.now() - start;
  outcome.client_traffic_bytes = TrafficOf(nodes) - traffic_before;
  return outcome;
}

void Testbed::Prepare(const Job& job) { RunOn({extra_client_}, job); }

void Testbed::Store(const TestFile& file) {
  Prepare([&](TestClient& c) { return c.Write(file); });
}

Testbed::Outcome Testbed::ExpectShare(double floor, uint64_t limit_bytes_per_s, const Job& job) {
  const Outcome outcome = Run(job);
  const auto bytes = static_cast<double>(outcome.bytes);
  const double share = bytes / InSeconds(outcome.last) / static_cast<double>(limit_bytes_per_s);
  fmt::print("share {:.2f} (floor {:.2f}): {:.1f} MB in {:.1f} to {:.1f} s, {:.1f} MB on client links, {} failed\n",
             share, floor, bytes / 1e6, InSeconds(outcome.first), InSeconds(outcome.last),
             static_cast<double>(outcome.client_traffic_bytes) / 1e6, outcome.failed);
  EXPECT_GE(share, floor);
  return outcome;
}

size_t Testbed::UnderReplicatedChunks(const std::string& path) {
  const auto chunks = RunTask(world_, *extra_client_, extra_client_->As<TestClient>()->fs.Chunks(path));
  if (!chunks || !*chunks) {
    ADD_FAILURE() << "cannot list the chunks of " << path;
    return 0;
  }
  return static_cast<size_t>(std::ranges::count_if(**chunks, [](const proto::ChunkLocation& chunk) {
    return std::ranges::count_if(chunk.replicas(), &proto::ReplicaLocation::counted) < kReplication;
  }));
}

void Testbed::ExpectUndisturbed() {
  world_.RunFor(MasterOptions().heartbeat + 1s);  // servers report slow peers with their heartbeat
  std::vector<std::string> warnings = logged_warnings_;
  size_t under_replicated_chunks = 0;
  for (size_t i = 0; i < client_nodes_.size(); ++i) {
    std::ranges::copy(client(i).warnings, std::back_inserter(warnings));
    for (const std::string& path : client(i).written) under_replicated_chunks += UnderReplicatedChunks(path);
  }
  EXPECT_EQ(under_replicated_chunks, 0U);
  EXPECT_EQ(reduced_replica_sets_, 0U);
  EXPECT_FALSE(world_.marks().contains("slow_server_noted"));
  EXPECT_EQ(warnings.size(), 0U) << warnings.front();
  EXPECT_EQ(RepairStatus().clones_done(), 0U);
}

proto::RepairStatusResponse Testbed::RepairStatus() {
  return RunTask(world_, *extra_client_, extra_client_->As<TestClient>()->fs.admin().RepairStatus()).value().value();
}

}  // namespace picket::sim
