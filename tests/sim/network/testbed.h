// A cluster with default settings on links of finite bandwidth, and clients on machines of their own.
// tests/sim/README.md lists the environment variables that vary a run.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <vector>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/network/jobs.h"

namespace picket::sim {

inline constexpr uint64_t kLink = Mbit(100);  // as in the GFS paper

// A size or count, multiplied by PICKET_SIM_SCALE.
uint64_t Scaled(uint64_t amount);

struct Topology {
  size_t servers = 3;
  size_t clients = 1;
  uint64_t link = kLink;  // of every machine, in bytes per second
  uint64_t trunk = 0;     // between the clients and the servers; 0: unlimited
  Nanos round_trip = 200us;
  uint64_t seed = 1;
};

class Testbed {
 public:
  using Job = std::function<Task<Result<uint64_t>>(TestClient&)>;
  struct Outcome {
    uint64_t bytes = 0;  // of the jobs that succeeded
    size_t failed = 0;
    Nanos first{};  // until the first job ended
    Nanos last{};
    uint64_t client_traffic_bytes = 0;  // in both directions, including retries and hedges
  };

  explicit Testbed(const Topology& topology);
  ~Testbed();

  World& world() { return world_; }
  Cluster& cluster() { return cluster_; }
  Node& server(size_t i) { return *cluster_.servers()[i]; }
  Node& client_node(size_t i) { return *client_nodes_[i]; }
  TestClient& client(size_t i) { return *client_node(i).As<TestClient>(); }
  void SetLink(const Node& node, uint64_t bytes_per_s) { world_.links().SetRate(node, bytes_per_s); }
  void SetServerLinks(uint64_t bytes_per_s);

  // Runs the job on all clients at once. A job that fails or does not end fails the test.
  Outcome Run(const Job& job) { return RunOn(client_nodes_, job); }
  // Runs the job on an extra client, so that the others learn nothing from it.
  void Prepare(const Job& job);
  void Store(const TestFile& file);

  // Runs the job, and prints the total rate as a share of `limit_bytes_per_s`. A share below `floor` fails the test.
  Outcome ExpectShare(double floor, uint64_t limit_bytes_per_s, const Job& job);
  // So far no replica was dropped or copied, no server was marked slow, and nobody warned.
  void ExpectUndisturbed();
  size_t UnderReplicatedChunks(const std::string& path);
  proto::RepairStatusResponse RepairStatus();

 private:
  static constexpr Nanos kJobLimit = 20min;
  Node& AddClient(size_t index);
  Outcome RunOn(const std::vector<Node*>& nodes, const Job& job);
  uint64_t TrafficOf(const std::vector<Node*>& nodes);

  World world_;
  Cluster cluster_;
  std::vector<Node*> client_nodes_;
  Node* extra_client_ = nullptr;
  size_t reduced_replica_sets_ = 0;
  std::vector<std::string> logged_warnings_;
};

}  // namespace picket::sim
