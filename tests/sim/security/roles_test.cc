// Who may call what: every method against every role, and the connections that are refused altogether.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include <set>

#include "common/security/peer_gate.h"
#include "master/operations/gate/caller_gate.h"
#include "proto/group.pb.h"
#include "tests/sim/security/secure_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

std::vector<proto::Method> AllMethods() {
  std::vector<proto::Method> methods;
  for (int number = 1; number <= proto::Method_MAX; ++number) {
    if (proto::Method_IsValid(number)) methods.push_back(static_cast<proto::Method>(number));
  }
  return methods;
}

// The initials of the roles that may call it: user, host, monitor (o), chunkserver, master. Written down apart from the
// table, by the ranges of rpc.proto.
std::string_view ExpectedAtMaster(proto::Method method) {
  const std::map<proto::Method, std::string_view> special{
      {proto::HELLO, "uhocm"},        {proto::AWAIT_ACTIVE, "uhocm"},     {proto::WHO_AM_I, "uhocm"},
      {proto::ENROL, "uhocm"},        {proto::GROUP_STATUS, "uhom"},      {proto::CLUSTER_REPORT, "uho"},
      {proto::CLUSTER_STATUS, "uho"}, {proto::CHECK_SEQUENCER, "uhc"},    {proto::MEMBER_COPY, "m"},
      {proto::AUTHORITY_KEYS, "m"},   {proto::RENEW_CERTIFICATE, "uhoc"}, {proto::SECURITY_ADMIN, "u"},
      {proto::ENABLE_SECURITY, "u"},  {proto::MACHINE_ADMIN, "u"},        {proto::JOIN_CLUSTER, "uhocm"},
      {proto::MANAGE_DISKS, "uh"},    {proto::PREFETCH_REPLICA, ""}};
  if (method == proto::CHECK_CREDENTIAL) return "h";
  if (method == proto::ANNOUNCE_MASTER || method == proto::WRITE_ARCHIVE || method == proto::READ_ARCHIVE) return "";
  if (method == proto::READ_SEALED_KEYS || method == proto::PROBE_WRITE || method == proto::PROBE_LINKS) return "";
  if (method == proto::LOCATE_FRAGMENTS) return "c";
  if (method == proto::BUILD_FRAGMENT || method == proto::DESCRIBE_FRAGMENTS) return "";
  if (special.contains(method)) return special.at(method);
  if (method < proto::REGISTER_BEGIN || method >= proto::STAT_MANY) return "uh";
  return method < proto::CREATE_REPLICA ? "c" : "";
}

std::string_view ExpectedAtChunkserver(proto::Method method) {
  if (method == proto::HELLO) return "uhocm";
  if (method == proto::CHECK_SEQUENCER) return "uh";
  if (method == proto::PREFETCH_REPLICA || method == proto::ANNOUNCE_MASTER) return "m";
  if (method == proto::BUILD_FRAGMENT || method == proto::DESCRIBE_FRAGMENTS) return "m";
  if (method == proto::WRITE_ARCHIVE || method == proto::READ_ARCHIVE) return "m";
  if (method == proto::READ_SEALED_KEYS || method == proto::PROBE_WRITE) return "m";
  if (method == proto::PROBE_LINKS) return "cm";
  if (method == proto::READ_REPLICA) return "c";
  if (method == proto::PUT_CHUNKS) return "uhc";
  if (method == proto::SEAL) return "uhcm";
  if (method == proto::WRITE_PACKET || method == proto::PUT_CHUNK) return "uhc";
  if (method < proto::CREATE_REPLICA || method >= proto::HELLO) return "";
  return method < proto::WRITE_PACKET ? "m" : "uh";
}

using Roles = SecureScene;

TEST_F(Roles, EveryMethodAgainstEveryRole) {
  const std::map<char, PeerIdentity> peers{{'u', {.role = Role::kUser, .name = "ann"}},
                                           {'h', {.role = Role::kHost, .name = "gateway"}},
                                           {'o', {.role = Role::kMonitor, .name = "prometheus"}},
                                           {'c', {.role = Role::kChunkserver, .name = "00000000000000c5"}},
                                           {'m', {.role = Role::kMaster, .name = "m9"}}};
  std::vector<proto::Method> methods = AllMethods();
  for (const auto& [initial, identity] : peers) {
    Client& client = Connect(identity, "");
    for (const proto::Method method : methods) {
      SCOPED_TRACE(fmt::format("{} as {}", proto::Method_Name(method), RoleName(identity.role)));
      EXPECT_EQ(Said(Send(client, MasterAddress(), method, "")).contains("may not call"),
                !ExpectedAtMaster(method).contains(initial));
      EXPECT_EQ(Said(Send(client, ServerAddress(), method, "")).contains("may not call"),
                !ExpectedAtChunkserver(method).contains(initial));
    }
    EXPECT_EQ(CodeOf(Send(client, MasterAddress(), proto::METHOD_UNKNOWN, "")), kDenied);
    for (const int unknown : {99, 4000, -1}) {
      EXPECT_THAT(Said(Send(client, MasterAddress(), static_cast<proto::Method>(unknown), "")),
                  HasSubstr("may not call method"));
    }
  }
}

TEST_F(Roles, WithoutAValidCertificateOnlyEnrolmentIsServed) {
  const std::vector<std::pair<PeerIdentity, std::string>> peers{
      {{}, "requires TLS"},
      {{.role = Role::kUnverified, .problem = "no certificate was presented"}, "no certificate was presented"},
      {{.role = Role::kUser, .name = "ann", .expired = true}, "'ann' has expired"}};
  for (const auto& [identity, reason] : peers) {
    Client& client = Connect(identity, "admin");
    for (const proto::Method method : AllMethods()) {
      SCOPED_TRACE(proto::Method_Name(method));
      const bool enrols =
          (method == proto::ENROL || method == proto::JOIN_CLUSTER) && identity.role != Role::kPlaintext;
      EXPECT_EQ(Said(Send(client, MasterAddress(), method, "")).contains(reason), !enrols);
      auto refusal = Send(client, ServerAddress(), method, "");
      if (method == proto::READ_SEALED_KEYS && identity.role == Role::kPlaintext) {
        EXPECT_EQ(Said(refusal), "") << "a restore has only the cluster secret at first";
        Channel without_proof(client.node, ServerAddress());
        refusal = Do(client, without_proof.Call(method, "", Payload(), 5s));
      }
      EXPECT_EQ(CodeOf(refusal), kDenied);
      EXPECT_THAT(Said(refusal), HasSubstr(reason));
    }
    EXPECT_THAT(Said(Do(client, client.fs->Stat("/"))), HasSubstr(reason));
  }
}

TEST_F(Roles, AnExpiredChunkserverOrHostMayOnlyRenew) {
  const std::set<proto::Method> served{proto::HELLO, proto::AWAIT_ACTIVE, proto::RENEW_CERTIFICATE, proto::ENROL,
                                       proto::JOIN_CLUSTER};
  for (const Role role : {Role::kChunkserver, Role::kHost}) {
    Client& client = Connect({.role = role, .name = "gateway", .expired = true}, "ann");
    for (const proto::Method method : AllMethods()) {
      EXPECT_EQ(Said(Send(client, MasterAddress(), method, "")).contains("'gateway' has expired"),
                !served.contains(method))
          << proto::Method_Name(method);
    }
  }
}

TEST_F(Roles, AConnectionEndsWithItsCertificate) {
  const int64_t expires = cluster_.master().WallNanos() + Nanos(1h).count();
  Client& client = Connect({.role = Role::kUser, .name = "ann", .expires_ns = expires}, "ann");
  ASSERT_EQ(Said(Do(client, client.fs->Stat("/"))), "");
  cluster_.master().JumpWall(2h);
  client.node.identity = std::make_shared<PeerIdentity>(PeerIdentity{.role = Role::kUser, .name = "ann"});
  EXPECT_EQ(Said(Do(client, client.fs->Stat("/"))), "") << "it reconnects with the renewed certificate";

  client.node.identity =
      std::make_shared<PeerIdentity>(PeerIdentity{.role = Role::kUser, .name = "ann", .expires_ns = expires});
  EXPECT_EQ(CodeOf(Send(client, MasterAddress(), proto::HELLO, "")), CodeName(Code::kConnectionLost));
}

TEST_F(Roles, TheSecretObtainsNoCertificateAnyMore) {
  Client& server = Connect({.role = Role::kChunkserver, .name = "00000000000000c5"}, "");
  EXPECT_THAT(Said(Send(server, MasterAddress(), proto::ENROL_BY_SECRET, "")), HasSubstr("no longer obtains"));
  EXPECT_THAT(Said(Send(admin_, MasterAddress(), proto::ENABLE_SECURITY, "")), HasSubstr("no longer obtains"));
}

// Gap 5.
TEST_F(Roles, AChunkserverCannotGiveOrdersThoughItKnowsTheSecret) {
  proto::HelloResponse hello;
  ASSERT_TRUE(hello.ParseFromString(Send(ann_, ServerAddress(), proto::HELLO, "").value().body));
  proto::ListQuarantineRequest order;
  order.mutable_header()->set_cluster(hello.cluster());
  *order.mutable_header()->mutable_epoch() = hello.epoch();
  order.mutable_header()->set_server(hello.server());
  order.mutable_header()->set_incarnation(hello.incarnation());
  EXPECT_EQ(CodeOf(AskServer(Connect(*cluster_.servers()[1]->identity, ""), proto::LIST_QUARANTINE, order)), kDenied);
  EXPECT_EQ(Said(AskServer(Connect(*cluster_.master().identity, ""), proto::LIST_QUARANTINE, order)), "");
}

TEST_F(Roles, AChunkserverReportsOnlyAsItself) {
  Client& server = Connect(*cluster_.servers()[1]->identity, "");
  const auto bodies = [](ServerId id) {
    const std::string named = fmt::format("server: {}", id.value);
    return std::map<proto::Method, std::string>{
        {proto::REGISTER_BEGIN, FromText<proto::RegisterBeginRequest>(named).SerializeAsString()},
        {proto::REGISTER_COMPLETE, FromText<proto::RegisterCompleteRequest>(named).SerializeAsString()},
        {proto::CHUNK_REPORT, FromText<proto::ChunkReportRequest>(named).SerializeAsString()},
        {proto::HEARTBEAT, FromText<proto::HeartbeatRequest>(named).SerializeAsString()}};
  };
  for (const auto& [method, own] : bodies(cluster_.server_id(1))) {
    SCOPED_TRACE(proto::Method_Name(method));
    const std::string other = bodies(cluster_.server_id(0)).at(method);
    EXPECT_THAT(Said(Send(server, MasterAddress(), method, own)), testing::Not(HasSubstr("its own id")));
    EXPECT_THAT(Said(Send(server, MasterAddress(), method, other)), HasSubstr("its own id"));
    EXPECT_THAT(Said(Send(server, MasterAddress(), method, own + other)), HasSubstr("its own id"));
  }
  RpcRequest report;  // which only a standby serves
  report.method = proto::STANDBY_REPORT;
  report.identity = std::make_shared<PeerIdentity>(*cluster_.servers()[1]->identity);
  report.message = std::make_unique<proto::StandbyReportRequest>();
  for (const size_t named : {0, 1}) {
    report.As<proto::StandbyReportRequest>().mutable_hop()->set_server(cluster_.server_id(named).value);
    EXPECT_EQ(CheckReporter(report).has_value(), named == 1);
  }
}

TEST_F(Roles, AUserNeedsARowThatIsNotRevoked) {
  Client& eve = User("eve");
  EXPECT_THAT(Said(Do(eve, eve.fs->Stat("/"))), HasSubstr("user 'eve' has been revoked"));
  Client& stranger = User("stranger");
  EXPECT_THAT(Said(Do(stranger, stranger.fs->Stat("/"))), HasSubstr("is not known"));
}

TEST_F(Roles, RevocationReachesOpenConnections) {
  Put(ann_, "/all/f", 0600);
  const proto::ReadRequest read = ReadOf(ChunkOf(ann_, "/all/f"));
  ASSERT_EQ(Said(AskServer(ann_, proto::READ, read)), "");
  ASSERT_EQ(Said(Send(ann_, MasterAddress(), proto::HELLO, "")), "");
  const auto revoke = FromText<proto::SecurityAdminRequest>("action: REVOKE principal { role: USER name: 'ann' }");
  ASSERT_EQ(Said(Ask<proto::SecurityAdminResponse>(admin_, proto::SECURITY_ADMIN, revoke)), "");
  world_.RunFor(100ms);
  EXPECT_FALSE(ann_.channels.Get(MasterAddress())->connected());
  EXPECT_THAT(Said(Do(ann_, ann_.fs->Stat("/"))), HasSubstr("has been revoked"));
  world_.RunFor(2 * MasterOptions().heartbeat);
  EXPECT_FALSE(ann_.channels.Get(ServerAddress())->connected());
  EXPECT_THAT(Said(AskServer(ann_, proto::READ, read)), HasSubstr("has been revoked"));
  EXPECT_EQ(Said(Do(bob_, bob_.fs->Stat("/"))), "");
}

// The gate of a standby and of a chunkserver, on a server that has no other check.
TEST_F(Roles, ANewStateClosesTheConnectionsThatItRefuses) {
  Node& node = User("server").node;
  SecurityView security;
  security.Set(FromText<proto::SecurityState>("mode: OFFERED"));
  RpcServer server(node);
  PeerGate gate(node, security, server, ServerKind::kChunkserver);
  server.SetGate([&gate](const RpcRequest& request) { return gate.Admit(request); });
  server.HandleOrdered(proto::HELLO,
                       [](const RpcRequest&, Responder responder) { responder.Reply(Result<RpcReply>()); });
  ASSERT_TRUE(server.Start({node.host(), 1}));
  const Endpoint at(node.host(), 1);
  Client& plain = Connect({}, "ann");
  for (Client* client : {&ann_, &bob_, &plain}) ASSERT_EQ(Said(Send(*client, at, proto::HELLO, "")), "");

  security.Set(FromText<proto::SecurityState>("mode: REQUIRED revoked { role: USER name: 'ann' last_serial: 9 }"));
  world_.RunFor(1s);
  EXPECT_FALSE(ann_.channels.Get(at)->connected());
  EXPECT_FALSE(plain.channels.Get(at)->connected());
  EXPECT_TRUE(bob_.channels.Get(at)->connected());
  EXPECT_THAT(Said(Send(ann_, at, proto::HELLO, "")), HasSubstr("has been revoked"));
  EXPECT_THAT(Said(Send(plain, at, proto::HELLO, "")), HasSubstr("requires TLS"));
  server.Stop();
  world_.RunFor(1s);
}

class SecureGroup : public SecureScene {
 protected:
  SecureGroup() : SecureScene(proto::SecurityState::REQUIRED, 3) {}
};

TEST_F(SecureGroup, AStandbyHasTheSameGate) {
  world_.RunFor(5s);
  const Endpoint standby(cluster_.group()->standby(0).host(), Cluster::kMasterPort);
  EXPECT_THAT(Said(Send(Connect({}, "ann"), standby, proto::HELLO, "")), HasSubstr("requires TLS"));
  EXPECT_EQ(Said(Send(ann_, standby, proto::GROUP_STATUS, "")), "");
  EXPECT_EQ(CodeOf(Send(ann_, standby, proto::STAT, "")), CodeName(Code::kNotActive));
  EXPECT_THAT(Said(Send(ann_, standby, proto::STANDBY_REPORT, "")), HasSubstr("may not call"));
  const auto report =
      FromText<proto::StandbyReportRequest>(fmt::format("hop {{ server: {} }}", cluster_.server_id(0).value));
  Client& server = Connect(*cluster_.servers()[1]->identity, "");
  EXPECT_THAT(Said(Send(server, standby, proto::STANDBY_REPORT, report.SerializeAsString())), HasSubstr("its own id"));
}

TEST_F(SecureGroup, LocationsThatAStandbyWasToldComeWithTokens) {
  Put(ann_, "/all/f", 0600);
  world_.RunFor(10s);
  world_.SetTap([](Node&, Node&, Frame& frame) {
    proto::RpcHeader header;
    return !header.ParseFromString(frame.header) || header.method() != proto::CHUNK_REPORT;
  });
  cluster_.Stop(cluster_.master());
  Client& reader = User("ann");
  EXPECT_EQ(Do(reader, reader.fs->ReadFile("/all/f", 100)).value().view(), kContent);
}

class Offered : public SecureScene {
 protected:
  Offered() : SecureScene(proto::SecurityState::OFFERED) {}
};

TEST_F(Offered, PlaintextWorksAsReleasedBesideTls) {
  Client& plain = Connect({}, "carl");
  Put(plain, "/all/f", 0644);
  Put(ann_, "/all/g", 0644);
  EXPECT_EQ(ChunkOf(plain, "/all/g").token().signature(), "");
  EXPECT_EQ(Do(plain, plain.fs->ReadFile("/all/g", 100)).value().view(), kContent);
  EXPECT_EQ(Do(ann_, ann_.fs->ReadFile("/all/f", 100)).value().view(), kContent);
  for (const proto::Method method : {proto::ENROL, proto::RENEW_CERTIFICATE, proto::AUTHORITY_KEYS}) {
    EXPECT_THAT(Said(Send(plain, MasterAddress(), method, "")), HasSubstr("requires TLS"));
  }
}

}  // namespace
}  // namespace picket::sim
