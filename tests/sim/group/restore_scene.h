// Four machines for masters, two chunkservers and two etcd clusters, with an operator who runs every command by hand.
// It has several histories at once, so it does without Cluster, whose checkers follow one.
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "client/core/metadata_backup.h"
#include "master/operations/group/group_file.h"
#include "master/tools/group_tools.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {

class RestoreScene : public testing::Test {
 protected:
  static constexpr char kData[] = "/picket";

  // m0 is a single master with the file /kept.
  explicit RestoreScene(uint64_t seed = 11) : world_({}, seed), etcd_(world_), other_etcd_(world_) {
    for (size_t i = 0; i < masters_.size(); ++i) masters_[i] = &world_.AddNode(fmt::format("m{}", i));
    for (size_t i = 0; i < servers_.size(); ++i) servers_[i] = &world_.AddNode(fmt::format("s{}", i));
    me_ = &world_.AddNode("operator");
    for (Node* node : masters_) node->Start();
    me_->Start();
    etcd_of_.fill(&etcd_);
    secret_ = On(m(0), InitMaster(&m(0), kData)).value();
    for (Node* node : masters_) EXPECT_TRUE(On(*node, SaveClusterSecret(&node->fs(), "/secret", secret_)));
    for (Node* node : servers_) EXPECT_TRUE(On(*node, InitChunkserver(node, kData, secret_)));
    Start(0);
    PointServersAt({0, 1, 2, 3});
    EXPECT_TRUE(Put(0, "/kept"));
  }
  ~RestoreScene() override {
    EXPECT_FALSE(world_.failed()) << world_.violation()->detail;
    world_.ShutDown();
  }

  Node& m(size_t i) { return *masters_[i]; }
  template <class T>
  T On(Node& node, Task<T> task) {
    return RunTask(world_, node, std::move(task)).value();
  }
  template <class T>
  static Code CodeOf(const Result<T>& result) {
    return result ? Code::kOk : result.error().code;
  }
  MasterList Addresses(const std::vector<size_t>& masters) {
    MasterList list(m(masters[0]).host(), Cluster::kMasterPort);
    for (size_t i = 1; i < masters.size(); ++i) list.others.emplace_back(m(masters[i]).host(), Cluster::kMasterPort);
    return list;
  }
  GroupOptions Etcd(size_t i) {
    return {.etcd = SimEtcd::endpoints(), .connect = etcd_of_[i]->factory(), .trim_bytes = 1, .member_patience = 3s};
  }

  // ---- processes
  void Settle() { world_.RunFor(25s); }  // two of a chunkserver's longest pauses
  static void Kill(Node& node) {
    if (node.alive()) node.Crash(Node::Death::kProcess);
  }
  // Also restarts. A single master listens on return.
  void Start(size_t i) {
    Boot(i);
    world_.RunUntil([&] { return m(i).alive() && m(i).As<Master>()->active(); }, 5s);
  }
  void StartServer(size_t i, const std::vector<size_t>& masters) {
    Node& node = *servers_[i];
    Kill(node);
    ChunkserverOptions options;
    options.dir = kData;
    options.listen = Endpoint(node.host(), Cluster::kChunkserverPort);
    options.master = Addresses(masters);
    node.Start([options](Env& env) { return std::make_unique<Running<Chunkserver>>(env, options); });
    EXPECT_TRUE(On(node, node.As<Chunkserver>()->Start()));
  }
  void PointServersAt(const std::vector<size_t>& masters) {
    for (size_t i = 0; i < servers_.size(); ++i) StartServer(i, masters);
    Settle();
  }

  // ---- commands on a master's machine, which they leave stopped
  Result<std::string> Tool(size_t i, Task<Result<std::string>> tool) {
    Kill(m(i));
    auto result = On(m(i), std::move(tool));
    Kill(m(i));
    return result;
  }
  void Backup(size_t from, size_t to) {
    ASSERT_TRUE(On(m(to), BackupMetadata(&m(to), {.master = Addresses({from})}, "/backup", false)));
  }
  Result<std::string> Restore(size_t i, const GroupOptions& etcd = {}) {
    return Tool(i, RestoreAndCloseGroups(&m(i), {"/backup", kData, "/secret"}, etcd));
  }
  Result<std::string> Create(size_t i, bool anew = false, bool accept_loss = false) {
    return Tool(i, CreateGroup(&m(i), kData, Etcd(i), anew, accept_loss));
  }
  Result<std::string> Dissolve(size_t i, bool accept_loss = false) {
    return Tool(i, DissolveGroup(&m(i), kData, Etcd(i), accept_loss));
  }
  // Of m0, which is active, and m1.
  void FormGroup() {
    ASSERT_TRUE(Create(0));
    Start(0);
    ASSERT_TRUE(Tool(1, JoinGroup(&m(1), kData, "/secret", Addresses({0}))));
    Start(1);
    Settle();
  }
  // Starts the master, and adopts if it asks for that.
  void PutInService(size_t i) {
    Start(i);
    Settle();
    if (Mkdir({i}) != Code::kHistoryLost) return;
    const auto adopted = On(*me_, Client({i})->admin().Adopt({}));
    ASSERT_TRUE(adopted) << adopted.error().ToString();
    Start(i);
    Settle();
  }

  // ---- clients
  std::unique_ptr<FileSystem> Client(const std::vector<size_t>& masters) {
    FileSystemOptions options;
    options.master = Addresses(masters);
    options.operation_timeout = 10s;
    return std::make_unique<FileSystem>(*me_, options);
  }
  Code Mkdir(const std::vector<size_t>& masters) {
    return CodeOf(On(*me_, Client(masters)->Mkdir(fmt::format("/d{}", ++names_), false, 0755)));
  }
  Code Stat(size_t i, const std::string& path) { return CodeOf(On(*me_, Client({i})->Stat(path))); }
  bool Put(size_t i, const std::string& path) {
    const auto client = Client({i});
    const auto writer = On(*me_, client->Create(path, {}));
    return writer && On(*me_, (*writer)->Write(PatternBuffer(1, 0, 1000))) && On(*me_, (*writer)->Close());
  }
  proto::HelloResponse HelloOf(const Node& server) {
    Channel channel(*me_, Endpoint(server.host(), Cluster::kChunkserverPort));
    return On(*me_, channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), 5s)).value();
  }
  void ExpectInService(size_t i) {
    for (const Node* server : servers_) {
      EXPECT_THAT(HelloOf(*server).members(), testing::ElementsAre(Addresses({i}).ToString())) << server->name();
    }
    EXPECT_EQ(Stat(i, "/kept"), Code::kOk);
    EXPECT_TRUE(Put(i, fmt::format("/f{}", ++names_)));
  }

  World world_;
  SimEtcd etcd_;
  SimEtcd other_etcd_;
  std::array<Node*, 4> masters_{};
  std::array<SimEtcd*, 4> etcd_of_{};
  std::array<Node*, 2> servers_{};
  Node* me_ = nullptr;
  ClusterSecret secret_;

 private:
  static Task<> RunMaster(Master* master) { EXPECT_EQ(CodeOf(co_await master->Start()), Code::kOk); }
  void Boot(size_t i) {
    Kill(m(i));
    MasterOptions options{.dir = kData, .listen = Addresses({i}), .cache_bytes = 1 << 20};
    if (m(i).disk().Exists(fmt::format("{}/{}", kData, kGroupFile))) options.group = Etcd(i);
    options.restart = [this, i] {
      Kill(m(i));
      world_.After(1ms, [this, i] { Boot(i); });
    };
    options.quit = [this, i](const Error&) { Kill(m(i)); };
    m(i).Start([options](Env& env) { return std::make_unique<Running<Master>>(env, options); });
    m(i).Spawn(RunMaster(m(i).As<Master>()));
  }

  size_t names_ = 0;
};

}  // namespace picket::sim
