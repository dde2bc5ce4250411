// Fragments on machines that run several chunkservers each, which those of a Scene do not.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/coding/coding_scene.h"

namespace picket::sim {
namespace {

template <class Role>
struct Roles {
  template <class Options>
  Roles(Env& env, const std::vector<Options>& all) {
    for (const Options& options : all) env.Spawn(Start(&roles.emplace_back(env, options)));
  }
  static Task<> Start(Role* role) {
    const Status started = co_await role->Start();
    EXPECT_TRUE(started) << started.error().ToString();
  }
  std::deque<Role> roles;
};

class CodedHosts : public testing::Test {
 protected:
  static constexpr uint64_t kLength = 3 << 20;

  CodedHosts() : client_(world_.AddNode("client")) {
    Node& master = world_.AddNode("master");
    MasterOptions options;
    options.dir = "m";
    options.listen = master_ = Endpoint(master.host(), Cluster::kMasterPort);
    options.cache_bytes = 1 << 20;
    options.dead_after = 20s;
    options.repair_grace = options.excess_settle = 5s;
    secret_ = RunTask(world_, master, InitMaster(&master, options.dir)).value().value();
    master.Crash(Node::Death::kProcess);
    master.Start([options](Env& env) { return std::make_unique<Running<Roles<Master>>>(env, std::vector{options}); });
    client_.Start();
    FileSystemOptions client;
    client.master = master_;
    fs_ = std::make_unique<FileSystem>(client_, client);
  }
  ~CodedHosts() override {
    fs_.reset();
    world_.ShutDown();
  }

  template <class T>
  T Do(Task<T> task) {
    return RunTask(world_, client_, std::move(task), 10min).value();
  }

  Node& AddHost(size_t servers) {
    Node& node = world_.AddNode(fmt::format("host{}", world_.node_count()));
    std::vector<ChunkserverOptions> all(servers);
    for (size_t i = 0; i < servers; ++i) {
      all[i].dir = fmt::format("d{}", i);
      all[i].listen = Endpoint(node.host(), static_cast<uint16_t>(Cluster::kChunkserverPort + i));
      all[i].master = master_;
      EXPECT_TRUE(RunTask(world_, node, InitChunkserver(&node, all[i].dir, secret_)).value());
    }
    node.Crash(Node::Death::kProcess);
    node.Start([all](Env& env) { return std::make_unique<Running<Roles<Chunkserver>>>(env, all); });
    world_.RunFor(5s);
    return node;
  }

  void PutFile() {
    ASSERT_TRUE(Do(fs_->WriteFile("/f", PatternBuffer(1, 0, kLength), {.replication = 3, .chunk_size = 4 << 20})));
  }
  void ExpectFile() {
    const auto bytes = Do(fs_->ReadFile("/f", kLength));
    ASSERT_TRUE(bytes) << bytes.error().ToString();
    EXPECT_TRUE(bytes->view() == PatternBuffer(1, 0, kLength).view());
  }
  // RS(3,2). Returns the warning.
  std::string SetPolicy(bool share_hosts) {
    proto::CodingRequest request;
    request.set_path("/");
    request.set_action(proto::CodingRequest::SET);
    ErasureCode{3, 2}.CopyTo(request.mutable_policy()->mutable_code());
    request.mutable_policy()->set_after_ms(0);
    request.mutable_policy()->set_share_hosts(share_hosts);
    return Do(fs_->Change<proto::CodingResponse>(proto::CODING, request)).value().warning();
  }
  // How many readable fragments each host has after a while, the most first.
  std::vector<size_t> SettledSpread() {
    world_.RunFor(3min);
    std::map<std::string, size_t> hosts;
    const proto::ChunkLocation chunk = Do(fs_->Chunks("/f")).value().at(0);
    for (const proto::ReplicaLocation& replica : chunk.replicas()) {
      if (replica.readable() && replica.fragment() != 0) ++hosts[replica.hop().host()];
    }
    std::vector<size_t> counts;
    counts.reserve(hosts.size());
    for (const auto& [host, count] : hosts) counts.push_back(count);
    std::ranges::sort(counts, std::greater());
    return counts;
  }

  World world_{{}, 11};
  Node& client_;
  Endpoint master_;
  ClusterSecret secret_;
  std::unique_ptr<FileSystem> fs_;
};

using testing::ElementsAre;

// I384.
TEST_F(CodedHosts, FragmentsShareAHostOnlyByWaiverAndSurviveItsLoss) {
  Node& first = AddHost(4);
  AddHost(2);
  AddHost(1);
  PutFile();
  EXPECT_THAT(SetPolicy(false), testing::HasSubstr("needs 5 hosts, and the cluster has 3"));
  EXPECT_THAT(SettledSpread(), testing::IsEmpty());
  EXPECT_EQ(SetPolicy(true), "");
  EXPECT_THAT(SettledSpread(), ElementsAre(2, 2, 1));
  first.Crash(Node::Death::kProcess);
  ExpectFile();
}

TEST_F(CodedHosts, ALostHostIsMadeUpForOnTheOthersUntilANewOneComes) {
  Node& first = AddHost(2);
  for (int i = 0; i < 4; ++i) AddHost(2);
  PutFile();
  EXPECT_EQ(SetPolicy(false), "");
  EXPECT_THAT(SettledSpread(), ElementsAre(1, 1, 1, 1, 1));
  first.Crash(Node::Death::kProcess);
  EXPECT_THAT(SettledSpread(), ElementsAre(2, 1, 1, 1));
  AddHost(1);
  EXPECT_THAT(SettledSpread(), ElementsAre(1, 1, 1, 1, 1));
  ExpectFile();
}

TEST_F(CodedHosts, AClusterOnOneHostConvertsAndSpreadsOutAsItGrows) {
  AddHost(5);
  PutFile();
  EXPECT_EQ(SetPolicy(false), "");
  EXPECT_THAT(SettledSpread(), ElementsAre(5));
  AddHost(2);
  AddHost(2);
  EXPECT_THAT(SettledSpread(), ElementsAre(2, 2, 1));
  ExpectFile();
}

}  // namespace
}  // namespace picket::sim
