// The production etcd client against real servers that are unsuitable, and against a scripted peer in the simulator.
#include <gmock/gmock.h>

#include "master/operations/etcd/grpc_channel.h"
#include "master/operations/etcd/grpc_connection.h"
#include "proto/etcd.pb.h"
#include "tests/contract/kv_fixture.h"

namespace picket::contract {
namespace {

using namespace std::string_literals;
using testing::HasSubstr;
using testing::Not;

using EtcdClientTest = KvTest;

TEST_F(EtcdClientTest, ConnectsAgainAfterEtcdRestarts) {
  StartRealEtcd();
  if (Stopped()) return;
  Txn({.puts = {{"k", "v"}}});
  process_->Kill();
  EXPECT_FALSE(Try({}));
  EXPECT_EQ(TextOf(Try({})), "UNAVAILABLE: cannot connect: Connection refused");
  const Status started = process_->Start();
  ASSERT_TRUE(started) << TextOf(started);
  EXPECT_EQ(Txn({.reads = {{"k"}}}).rows.at(0).at(0).value, "v");
}

TEST_F(EtcdClientTest, NamesTls) {
  StartRealEtcd({"--auto-tls"}, "https");
  if (Stopped()) return;
  EXPECT_THAT(TextOf(Try({})), HasSubstr("requires TLS"));
}

TEST_F(EtcdClientTest, NamesAuthentication) {
  StartRealEtcd({"--bcrypt-cost=4"});
  if (Stopped()) return;
  GrpcChannel admin(env(), process_->endpoint());
  for (const auto& [path, request] :
       std::vector<std::pair<const char*, std::string>>{{"/etcdserverpb.Auth/UserAdd", "\n\4root\22\2pw"},
                                                        {"/etcdserverpb.Auth/RoleAdd", "\n\4root"},
                                                        {"/etcdserverpb.Auth/UserGrantRole", "\n\4root\22\4root"},
                                                        {"/etcdserverpb.Auth/AuthEnable", ""}}) {
    ASSERT_EQ(Await(admin.Call(path, request, kTimeout)).value().message, "") << path;
  }
  EXPECT_THAT(TextOf(Try({.reads = {{"k"}}})), HasSubstr("UNAVAILABLE: etcd has authentication enabled"));
  EXPECT_THAT(TextOf(Try({.puts = {{"k", "v"}}})), HasSubstr("UNAVAILABLE: etcd has authentication enabled"));
}

Task<> ReadOneFrame(Listener* listener) {
  const auto conn = co_await listener->Accept();
  EXPECT_EQ(CodeOf(co_await conn.value()->Recv()), Code::kCorrupt);
}

TEST_F(EtcdClientTest, APicketPortIsNotEtcd) {
  posix_ = std::make_unique<PosixFixture>();
  const auto listener = env().net().Listen({"127.0.0.1", 0}).value();
  env().Spawn(ReadOneFrame(listener.get()));
  kv_ = ConnectEtcd(env(), {"127.0.0.1", listener->port()});
  const std::string text = TextOf(Try({}));
  EXPECT_THAT(text, HasSubstr("it is not etcd"));
  EXPECT_THAT(text, Not(HasSubstr("127.0.0.1")));
}

// The peer records what it receives, and sends what the test tells it to.
class ScriptedEtcdTest : public KvTest {
 protected:
  enum FrameType : uint8_t { kData = 0, kHeaders = 1, kReset = 3, kSettings = 4, kGoAway = 7 };
  static constexpr uint8_t kEndStream = 1;
  static constexpr uint8_t kEndHeaders = 4;
  using Pending = std::shared_ptr<sim::internal::TaskResult<Result<KvTxnResult>>>;
  struct Peer {
    std::unique_ptr<FrameConn> conn;
    std::string received;
    bool closed = false;
  };

  ScriptedEtcdTest() {
    server_.Start();
    server_.Spawn(Accept(&server_, &peers_));
    world_.RunFor(1s);
    kv_ = ConnectEtcd(node_, {server_.host(), 2379});
  }
  ~ScriptedEtcdTest() override { world_.ShutDown(); }

  static Task<> Accept(Env* env, std::deque<Peer>* peers) {
    const auto listener = env->net().ListenForBytes({"", 2379}).value();
    while (auto conn = co_await listener->Accept()) env->Spawn(Record(&peers->emplace_back(std::move(*conn))));
  }
  static Task<> Record(Peer* peer) {
    while (const auto frame = co_await peer->conn->Recv()) peer->received += frame->header;
    peer->closed = true;
  }

  static std::string BigEndian(size_t value, size_t size = 4) {
    std::string bytes;
    while (size-- > 0) bytes += static_cast<char>(value >> (8 * size));
    return bytes;
  }
  static std::string Http2(FrameType type, uint8_t flags, size_t stream, const std::string& payload) {
    return BigEndian(payload.size(), 3) + BigEndian(type, 1) + BigEndian(flags, 1) + BigEndian(stream) + payload;
  }
  static std::string Header(const std::string& name, const std::string& value) {
    return "\0"s + BigEndian(name.size(), 1) + name + BigEndian(value.size(), 1) + value;
  }
  static std::string Settings() { return Http2(kSettings, 0, 0, ""); }
  static std::string TrailersOnly(const std::string& status, const std::string& message) {
    return Http2(kHeaders, kEndHeaders | kEndStream, 1,
                 Header(":status", "200") + Header("grpc-status", status) + Header("grpc-message", message));
  }
  static std::string Response(size_t stream, const std::string& data) {
    return Http2(kHeaders, kEndHeaders, stream, Header(":status", "200")) + Http2(kData, 0, stream, data) +
           Http2(kHeaders, kEndHeaders | kEndStream, stream, Header("grpc-status", "0"));
  }
  static std::string Success(size_t stream) {
    etcd::TxnResponse response;
    response.mutable_header()->set_revision(1);
    return Response(stream, BigEndian(response.ByteSizeLong(), 5) + response.SerializeAsString());
  }

  Pending Begin(const KvTxn& txn = {}, Nanos timeout = kTimeout) {
    auto result = std::make_shared<Pending::element_type>();
    node_.Spawn(sim::internal::RunAndKeep(result, kv_->Txn(txn, timeout)));
    world_.RunFor(1s);
    return result;
  }
  static std::string Outcome(const Pending& call) { return call->value ? TextOf(*call->value) : "pending"; }
  // A byte at a time.
  void Send(size_t peer, const std::string& bytes) {
    for (const char byte : bytes) peers_.at(peer).conn->Send(Frame({byte}, Payload()));
    world_.RunFor(1s);
  }
  // The outcome of a call on a new connection.
  std::string AnsweredWith(const std::string& bytes) {
    kv_ = ConnectEtcd(node_, {server_.host(), 2379});
    const Pending call = Begin();
    Send(peers_.size() - 1, bytes);
    return Outcome(call);
  }

  sim::Node& server_ = world_.AddNode("server");
  std::deque<Peer> peers_;
};

TEST_F(ScriptedEtcdTest, NamesOtherProtocols) {
  EXPECT_THAT(AnsweredWith("HTTP/1.1 400 Bad Request\r\n\r\n"), HasSubstr("answered in HTTP/1"));
  EXPECT_THAT(AnsweredWith("\x15\3\1\0\2\2\x46"s), HasSubstr("requires TLS"));
  EXPECT_THAT(AnsweredWith("SSH-2.0-OpenSSH\r\n"), HasSubstr("does not speak HTTP/2"));
  EXPECT_THAT(AnsweredWith(Settings() + Http2(kHeaders, kEndHeaders, 1, Header(":status", "404")) +
                           Http2(kData, kEndStream, 1, "no such page")),
              HasSubstr("HTTP status 404"));
  EXPECT_THAT(AnsweredWith(Settings() + TrailersOnly("12", "unknown service")), HasSubstr("etcd's v3 API"));
  EXPECT_THAT(AnsweredWith(Settings() + Http2(kData, 0, 0, "x")), HasSubstr("violated HTTP/2"));
}

TEST_F(ScriptedEtcdTest, DecodesTrailersOnlyResponses) {
  EXPECT_EQ(AnsweredWith(Settings() + TrailersOnly("14", "100%25 caf%C3%A9%0A%zz %4")),
            "UNAVAILABLE: 100% café %zz %4");
  EXPECT_EQ(AnsweredWith(Settings() + TrailersOnly("8", "too many requests%21")), "UNAVAILABLE: too many requests!");
  EXPECT_EQ(AnsweredWith(Settings() + TrailersOnly("4", "late")), "DEADLINE_EXCEEDED: late");
  EXPECT_THAT(AnsweredWith(Settings() + TrailersOnly("0", "")), HasSubstr("incomplete"));
}

TEST_F(ScriptedEtcdTest, RejectsMalformedAndOversizedResponses) {
  EXPECT_EQ(AnsweredWith(Settings() + Success(1)), "no error");
  EXPECT_THAT(AnsweredWith(Settings() + Response(1, BigEndian(kMaxGrpcResponse + 1, 5))), HasSubstr("limit of 64 MiB"));
  EXPECT_THAT(AnsweredWith(Settings() + Response(1, BigEndian(2, 5) + "x")), HasSubstr("incomplete"));
  EXPECT_THAT(AnsweredWith(Settings() + Response(1, BigEndian(1, 5) + "xy")), HasSubstr("not one uncompressed"));
  EXPECT_THAT(AnsweredWith(Settings() + Response(1, BigEndian(0, 5))), HasSubstr("does not follow"));
  EXPECT_THAT(AnsweredWith(Settings() + Http2(kReset, 0, 1, BigEndian(2))), HasSubstr("INTERNAL_ERROR"));
}

TEST_F(ScriptedEtcdTest, ATransactionOfOnlyComparesGetsAReadThatMakesItLinearizable) {
  Begin({.compares = {{"k"}}});
  etcd::TxnRequest read;
  read.add_failure()->mutable_range()->set_key("\0"s);
  EXPECT_TRUE(peers_.at(0).received.ends_with(read.SerializeAsString()));
}

TEST_F(ScriptedEtcdTest, GoAwayLetsAcceptedCallsFinish) {
  const Pending accepted = Begin();
  const Pending excluded = Begin();
  Send(0, Settings() + Http2(kGoAway, 0, 0, BigEndian(1) + BigEndian(0)));
  EXPECT_THAT(Outcome(excluded), HasSubstr("REFUSED_STREAM"));
  const Pending later = Begin();
  Send(1, Settings() + Success(1));
  EXPECT_EQ(Outcome(later), "no error");
  Send(0, Success(1));
  EXPECT_EQ(Outcome(accepted), "no error");
  EXPECT_TRUE(peers_[0].closed);
}

TEST_F(ScriptedEtcdTest, TimeoutsResetTheStreamAndInARowReplaceTheConnection) {
  EXPECT_THAT(Outcome(Begin({}, 500ms)), HasSubstr("DEADLINE_EXCEEDED"));
  EXPECT_TRUE(peers_.at(0).received.ends_with(Http2(kReset, 0, 1, BigEndian(8))));
  const Pending answered = Begin();
  Send(0, Settings() + Success(1) + Success(3));
  EXPECT_EQ(Outcome(answered), "no error");

  for (int i = 0; i < GrpcConnection::kMaxTimeouts; ++i) Begin({}, 500ms);
  EXPECT_EQ(peers_.size(), 1U);
  EXPECT_TRUE(peers_[0].closed);
  Begin();
  EXPECT_EQ(peers_.size(), 2U);
}

TEST_F(ScriptedEtcdTest, CallsEndWithTheirClient) {
  const Pending sent = Begin();
  world_.Cut(node_, server_);
  const std::unique_ptr<Kv> connected = std::exchange(kv_, ConnectEtcd(node_, {server_.host(), 2379}));
  const Pending connecting = Begin();
  EXPECT_EQ(Outcome(Begin({}, 500ms)), "DEADLINE_EXCEEDED: cannot connect: no answer");
  kv_.reset();
  world_.RunFor(1s);
  EXPECT_THAT(Outcome(connecting), HasSubstr("CONNECTION_LOST"));

  node_.Crash(sim::Node::Death::kProcess);
  EXPECT_EQ(Outcome(sent), "pending");
  EXPECT_EQ(sent.use_count(), 1) << "the teardown destroys the call";
}

}  // namespace
}  // namespace picket::contract
