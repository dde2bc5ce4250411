// Hosts are failure domains, and a chunkserver's identity is unique. The machines here run several chunkservers each,
// which those of a Scene do not.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "master/chunks/servers/registration.h"
#include "proto/fsck.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

template <class Role>
Task<> StartRole(Role* role) {
  const Status started = co_await role->Start();
  EXPECT_TRUE(started) << started.error().ToString();
}

struct MasterMachine {
  MasterMachine(Env& env, const MasterOptions& options) : master(env, options) { env.Spawn(StartRole(&master)); }
  Master master;
};

struct ServerMachine {
  ServerMachine(Env& env, const std::vector<ChunkserverOptions>& all) {
    for (const ChunkserverOptions& options : all) env.Spawn(StartRole(&servers.emplace_back(env, options)));
  }
  std::deque<Chunkserver> servers;
};

class Hosts : public testing::Test {
 protected:
  static constexpr int kFiles = 30;

  Hosts() : master_(world_.AddNode("master")), client_(world_.AddNode("client")) {
    options_.dir = "m";
    options_.listen = Endpoint(master_.host(), Cluster::kMasterPort);
    options_.cache_bytes = 1 << 20;
    secret_ = RunTask(world_, master_, InitMaster(&master_, options_.dir)).value().value();
    RestartMaster();
    client_.Start();
    FileSystemOptions options;
    options.master = options_.listen;
    fs_ = std::make_unique<FileSystem>(client_, options);
  }
  ~Hosts() override {
    fs_.reset();
    world_.ShutDown();
  }

  template <class T>
  T Do(Task<T> task) {
    return RunTask(world_, client_, std::move(task), 10min).value();
  }

  void RestartMaster() {
    master_.Crash(Node::Death::kProcess);
    master_.Start([this](Env& env) { return std::make_unique<Running<MasterMachine>>(env, options_); });
  }

  // A machine with one chunkserver for each rack that is named.
  Node& AddHost(const std::vector<std::string>& racks) {
    Node& node = world_.AddNode(fmt::format("host{}", machines_.size()));
    std::vector<ChunkserverOptions>& all = machines_[node.host()];
    for (const std::string& rack : racks) {
      ChunkserverOptions& options = all.emplace_back();
      options.dir = fmt::format("d{}", all.size());
      options.listen = Endpoint(node.host(), static_cast<uint16_t>(Cluster::kChunkserverPort + all.size()));
      options.master = options_.listen;
      options.rack = rack;
      EXPECT_TRUE(RunTask(world_, node, InitChunkserver(&node, options.dir, secret_)).value());
    }
    Restart(node);
    world_.RunFor(15s);
    return node;
  }
  void Restart(Node& node) {
    node.Crash(Node::Death::kProcess);
    node.Start([all = machines_[node.host()]](Env& env) { return std::make_unique<Running<ServerMachine>>(env, all); });
  }

  // Half of them whole, half through a write session with ADD_CHUNK.
  void PutFiles() {
    for (int i = 0; i < kFiles; ++i) {
      CreateFileOptions options{.chunk_size = 1 << 20};
      ASSERT_TRUE(Do(fs_->WriteFile(fmt::format("/f{}", i), PatternBuffer(1, 0, i % 2 == 0 ? 100 : 0), options)));
      if (i % 2 == 0) continue;
      const auto writer = Do(fs_->OpenForAppend(fmt::format("/f{}", i), {}));
      ASSERT_TRUE(writer && Do((*writer)->Write(PatternBuffer(1, 0, 100))) && Do((*writer)->Close()));
    }
  }
  void ExpectEachFileOn(size_t hosts) {
    for (int i = 0; i < kFiles; ++i) {
      const auto chunks = Do(fs_->Chunks(fmt::format("/f{}", i)));
      ASSERT_TRUE(chunks);
      std::multiset<std::string> at;
      for (const auto& replica : chunks->at(0).replicas()) {
        if (replica.counted()) at.insert(replica.hop().host());
      }
      EXPECT_EQ(at.size(), 3U) << "file " << i;
      EXPECT_EQ(std::set(at.begin(), at.end()).size(), hosts) << "file " << i;
    }
  }
  proto::FsckResponse Fsck() {
    proto::FsckRequest request;
    request.set_path("/");
    return Do(fs_->admin().Fsck(request)).value();
  }
  uint64_t Copies() { return Do(fs_->admin().RepairStatus())->clones_done(); }
  proto::Hop FirstServer() { return Do(fs_->Report())->servers(0).hop(); }

  // As a copy of the first server's directory registers, which has counted its own boot.
  Status RegisterCopyOf(const proto::Hop& original, const std::string& host = {}) {
    Channel channel(client_, options_.listen);
    proto::RegisterBeginRequest begin;
    begin.set_cluster(secret_.cluster);
    begin.set_server(original.server());
    begin.set_nonce(std::string(kNonceBytes, 'n'));
    begin.set_protocol(Registration::kProtocol);
    const auto challenge = Do(channel.Call<proto::RegisterBeginResponse>(proto::REGISTER_BEGIN, begin, 5s));
    if (!challenge) return Fail(challenge.error());
    proto::RegisterCompleteRequest complete;
    complete.set_server(original.server());
    complete.set_incarnation(original.incarnation() + 1);
    complete.set_host(host.empty() ? client_.host() : host);
    complete.set_port(Cluster::kChunkserverPort);
    complete.set_proof(ChunkserverProof(secret_, challenge->challenge(), begin.nonce(), ServerId(original.server()),
                                        Incarnation(complete.incarnation())));
    const auto registered = Do(channel.Call<proto::RegisterCompleteResponse>(proto::REGISTER_COMPLETE, complete, 5s));
    channel.Disconnect();
    return registered ? Status() : Fail(registered.error());
  }

  World world_;
  Node& master_;
  Node& client_;
  MasterOptions options_;
  ClusterSecret secret_;
  std::map<std::string, std::vector<ChunkserverOptions>> machines_;
  std::unique_ptr<FileSystem> fs_;
};

TEST_F(Hosts, NewChunksAreSpread) {
  AddHost({"", "", "", "", ""});
  AddHost({""});
  PutFiles();
  ExpectEachFileOn(2);
  world_.RunFor(5min);
  EXPECT_EQ(Fsck().totals().chunks_misreplicated(), 0U);
  EXPECT_EQ(Copies(), 0U);
}

TEST_F(Hosts, OneHostIsHealthyAndItsChunksAreSpreadWhenOthersCome) {
  AddHost({"", "", "", ""});
  PutFiles();
  EXPECT_EQ(Fsck().totals().chunks_misreplicated(), 0U);

  AddHost({"", "", ""});  // repair has not begun yet
  const proto::FsckResponse before = Fsck();
  EXPECT_EQ(before.totals().chunks_on_one_host(), uint64_t{kFiles});
  ASSERT_EQ(before.files_size(), kFiles);
  EXPECT_THAT(before.files(0).chunks(0).reason(), testing::HasSubstr("all its replicas are on one host"));
  world_.RunFor(5min);
  ExpectEachFileOn(2);
  AddHost({""});
  world_.RunFor(5min);
  ExpectEachFileOn(3);
  EXPECT_EQ(Fsck().totals().chunks_misreplicated(), 0U);
  EXPECT_EQ(Copies(), uint64_t{2} * kFiles) << "no copy was undone";
}

TEST_F(Hosts, RepairComesToAnEndWhenOneHostIsInSeveralRacks) {
  AddHost({"a", "b", "c"});
  PutFiles();
  AddHost({"c"});
  AddHost({"c"});
  world_.RunFor(10min);
  ExpectEachFileOn(3);
  const uint64_t copies = Copies();
  world_.RunFor(5min);
  EXPECT_EQ(Copies(), copies);
  EXPECT_EQ(Fsck().totals().chunks_misreplicated(), 0U);
}

TEST_F(Hosts, LostReplicasAreCopiedToAHostThatHasNone) {
  Node& lost = AddHost({"", ""});
  for (int i = 0; i < 3; ++i) AddHost({"", ""});
  PutFiles();
  lost.Crash(Node::Death::kPower);
  world_.RunFor(5min);
  ExpectEachFileOn(3);
  EXPECT_EQ(Do(fs_->admin().RepairStatus())->excess_removed(), 0U) << "no copy went to the wrong host first";
}

TEST_F(Hosts, AJoinerComesFromAnotherHost) {
  AddHost({"", "", "", "", "", ""});
  Node& lost = AddHost({""});
  for (size_t i = 0; i < 4; ++i) {
    const std::string path = fmt::format("/f{}", i);
    const auto writer = Do(fs_->Create(path, {.replication = 2, .chunk_size = 1 << 20}));
    ASSERT_TRUE(writer && Do((*writer)->Write(PatternBuffer(1, 0, 100))) && Do((*writer)->Flush()));
    // The two hosts with one server take turns: the one that is up has the second replica.
    Node& spare = i == 0 ? AddHost({""}) : world_.node(lost.index() + (i + 1) % 2);
    Restart(spare);
    world_.RunFor(15s);
    world_.node(lost.index() + i % 2).Crash(Node::Death::kProcess);
    ASSERT_TRUE(Do((*writer)->Write(PatternBuffer(1, 100, 100))) && Do((*writer)->Close()));
    const auto chunks = Do(fs_->Chunks(path));
    EXPECT_TRUE(std::ranges::any_of(chunks->at(0).replicas(),
                                    [&](const auto& r) { return r.counted() && r.hop().host() == spare.host(); }));
    world_.RunFor(20s);
  }
}

TEST_F(Hosts, ACopyOfARunningServerIsRefused) {
  Node& node = AddHost({""});
  const proto::Hop original = FirstServer();
  const Status refused = RegisterCopyOf(original);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kConflict);
  EXPECT_THAT(refused.error().message, testing::HasSubstr(node.host() + ":7501 is running"));

  node.Crash(Node::Death::kProcess);
  EXPECT_FALSE(RegisterCopyOf(original)) << "while the original restarts";
  Restart(node);
  world_.RunFor(1s);
  EXPECT_EQ(FirstServer().incarnation(), original.incarnation() + 1);
  EXPECT_EQ(FirstServer().host(), node.host());

  node.Crash(Node::Death::kProcess);
  world_.RunFor(options_.suspect_after);
  EXPECT_TRUE(RegisterCopyOf(FirstServer())) << "the original has stopped for good";
}

TEST_F(Hosts, AFailedNameLookUpDoesNotAdmitACopy) {
  AddHost({""}).Crash(Node::Death::kProcess);
  ASSERT_TRUE(RegisterCopyOf(FirstServer(), "unknown")) << "a move";
  const Status refused = RegisterCopyOf(FirstServer());
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("has sent a heartbeat within suspect_after"));
}

TEST_F(Hosts, ACopyThatReachesARestartedMasterFirstIsRefused) {
  Node& node = AddHost({""});
  const proto::Hop original = FirstServer();
  world_.SetTap([&](Node& from, Node&, Frame& frame) {
    proto::RpcHeader header;
    return &from != &node || !header.ParseFromString(frame.header) || header.response();
  });
  RestartMaster();
  world_.RunFor(20s);
  ASSERT_EQ(Do(fs_->Report())->servers_size(), 0);
  const Status refused = RegisterCopyOf(original);
  world_.SetTap({});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Code::kConflict);
}

TEST_F(Hosts, AServerThatHasMovedIsAdmittedAtOnce) {
  Node& node = AddHost({""});
  for (const bool master_too : {false, true}) {
    const uint16_t port = ++machines_[node.host()][0].listen.port;
    if (master_too) RestartMaster();
    Restart(node);
    world_.RunFor(2s);
    ASSERT_EQ(Do(fs_->Report())->servers_size(), 1);
    EXPECT_EQ(FirstServer().port(), port);
  }
}

}  // namespace
}  // namespace picket::sim
