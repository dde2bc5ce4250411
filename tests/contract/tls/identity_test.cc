// What each side of a TLS connection learns about the other, and whom a connecting side refuses.
#include "common/env/payload_relay.h"
#include "tests/contract/tls/tls_fixture.h"

namespace picket::contract {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

class TlsIdentityTest : public TlsTest {
 protected:
  // As a master of `ca_` sees it.
  PeerIdentity Seen(const std::string& identity) {
    EchoServer& server = Serve(NetWith(ca_.For(Role::kMaster)));
    ExpectEcho(*Connect(NetWith(ca_.Trusting(identity)), server.address()));
    return server.peer;
  }
  void ExpectUnverified(const std::string& identity, const std::string& problem) {
    const PeerIdentity peer = Seen(identity);
    EXPECT_EQ(peer.role, Role::kUnverified);
    EXPECT_EQ(peer.name, "");
    EXPECT_THAT(peer.problem, HasSubstr(problem));
  }
  void ExpectRefused(Net& server_net, const std::string& cause) {
    const Endpoint server = Serve(server_net).address();
    Net& client = NetWith(ca_.For(Role::kUser));
    const auto as_master = Await(client.ConnectToMaster(server, kPatience));
    ASSERT_THAT(Outcome(as_master),
                AllOf(StartsWith("PERMISSION_DENIED"), HasSubstr(server.ToString()), HasSubstr(cause)));
    EXPECT_NE(as_master.error().next_step, "");
    EXPECT_THAT(Outcome(Await(client.Connect(server, kPatience))), AllOf(StartsWith("UNAVAILABLE"), HasSubstr(cause)));
  }
  // A certificate that a user has signed with their own key, followed by that user's.
  std::string SignedByALeaf() const {
    const std::string leaf = ca_.Identity({});
    const std::string certificate = leaf.substr(leaf.find("-----BEGIN CERTIFICATE"));
    return TestCa{{leaf, certificate, ""}}.Identity({.role = Role::kMaster}) + certificate;
  }
};

TEST_F(TlsIdentityTest, BothSidesLearnWhoTheOtherIs) {
  EchoServer& server = Serve(NetWith(ca_.For(Role::kMaster)));
  const TlsCredentials user = ca_.For(Role::kUser);
  const Conn conn = Await(NetWith(user).ConnectToMaster(server.address(), kPatience)).value();
  ExpectEcho(*conn);
  EXPECT_EQ(conn->Identity()->Uri(), "picket://c1/master/n");
  EXPECT_EQ(server.peer.Uri(), "picket://c1/user/n");
  EXPECT_EQ(server.peer.serial, 7U);
  EXPECT_EQ(server.peer.issuer, ca_.authority.id);
  EXPECT_EQ(server.peer.expires_ns, pki::Inspect(user.identity)->identity.expires_ns);
  EXPECT_FALSE(server.peer.expired);
  EXPECT_EQ(dynamic_cast<PayloadRelay*>(conn.get()), nullptr);
}

TEST_F(TlsIdentityTest, OnePortServesPlaintextToo) {
  EchoServer& server = Serve(NetWith(ca_.For(Role::kMaster)));
  for (Net* net : {&PlainNet(), &NetWith(ca_.For(Role::kChunkserver), {.connect = false})}) {
    const Conn conn = Connect(*net, server.address());
    ExpectEcho(*conn);
    EXPECT_EQ(server.peer.role, Role::kPlaintext);
    EXPECT_NE(dynamic_cast<PayloadRelay*>(conn.get()), nullptr);
  }
}

TEST_F(TlsIdentityTest, AClientWithoutACertificate) { ExpectUnverified("", "no certificate was presented"); }
TEST_F(TlsIdentityTest, AClientOfAnotherCa) { ExpectUnverified(TestCa().Identity({}), "another CA"); }
TEST_F(TlsIdentityTest, AClientOfAnotherCluster) { ExpectUnverified(ca_.Identity({.cluster = "c2"}), "cluster c2"); }
TEST_F(TlsIdentityTest, AClientWithoutAUri) {
  ExpectUnverified(ca_.Identity({.role = Role::kUnverified}), "no Picket identity");
}
TEST_F(TlsIdentityTest, AClientFromTheFuture) {
  EXPECT_EQ(Seen(ca_.Identity({.age = -48h})).Uri(), "picket://c1/user/n");
  ExpectUnverified(TestCa().Identity({.age = -48h}), "another CA");
}
TEST_F(TlsIdentityTest, AClientSignedByALeaf) { ExpectUnverified(SignedByALeaf(), "not a CA"); }

TEST_F(TlsIdentityTest, AnExpiredClientKeepsItsRoleOnlyIfAllElseIsValid) {
  const PeerIdentity peer = Seen(ca_.Identity({.role = Role::kChunkserver, .age = 48h}));
  EXPECT_EQ(peer.role, Role::kChunkserver);
  EXPECT_TRUE(peer.expired);
  ExpectUnverified(TestCa().Identity({.age = 48h}), "another CA");
}

TEST_F(TlsIdentityTest, AServerOfAnotherCa) { ExpectRefused(NetWith(TestCa().For(Role::kMaster)), "another CA"); }
TEST_F(TlsIdentityTest, AServerOfAnotherCluster) {
  ExpectRefused(NetWith(ca_.Trusting(ca_.Identity({.role = Role::kMaster, .cluster = "c2"}))), "cluster c2");
}
TEST_F(TlsIdentityTest, AnExpiredServer) {
  ExpectRefused(NetWith(ca_.Trusting(ca_.Identity({.role = Role::kMaster, .age = 48h}))), "has expired");
}
TEST_F(TlsIdentityTest, OnlyARestoreAcceptsAnExpiredChunkserver) {
  for (const Role role : {Role::kChunkserver, Role::kMaster}) {
    const Endpoint expired = Serve(NetWith(ca_.Trusting(ca_.Identity({.role = role, .age = 48h})))).address();
    for (const bool restores : {false, true}) {
      TlsCredentials master = ca_.For(Role::kMaster);
      master.accepts_expired_chunkservers = restores;
      EXPECT_EQ(Await(NetWith(master).Connect(expired, kPatience)).has_value(), restores && role == Role::kChunkserver);
    }
  }
}
TEST_F(TlsIdentityTest, AServerSignedByALeaf) { ExpectRefused(NetWith(ca_.Trusting(SignedByALeaf())), "not a CA"); }
TEST_F(TlsIdentityTest, AServerWithoutCredentials) { ExpectRefused(PlainNet(), "security is not enabled there"); }

TEST_F(TlsIdentityTest, AServerOfTheWrongRole) {
  ExpectRefused(NetWith(ca_.For(Role::kUser)), "that of a user");
  const Endpoint chunkserver = Serve(NetWith(ca_.For(Role::kChunkserver))).address();
  EXPECT_THAT(Outcome(Await(NetWith(ca_.For(Role::kUser)).ConnectToMaster(chunkserver, kPatience))),
              AllOf(StartsWith("PERMISSION_DENIED"), HasSubstr("that of a chunkserver, not of a master")));
}

TEST_F(TlsIdentityTest, EitherCaVerifiesACrossSignedChain) {
  const TestCa next;
  const std::string cross = pki::CrossSign(ca_.authority, next.authority, WallNow()).value();
  const std::string chain = next.Identity({.role = Role::kMaster}) + cross;
  const std::string& old_ca = ca_.authority.certificate;
  const std::string& new_ca = next.authority.certificate;
  for (const std::string& trusted : {old_ca, new_ca, old_ca + new_ca, cross}) {
    Net& net = NetWith({chain, trusted, kTestCluster});
    EchoServer& server = Serve(net);
    const Conn conn = Connect(net, server.address());
    ExpectEcho(*conn);
    EXPECT_EQ(conn->Identity()->issuer, next.authority.id);
    EXPECT_EQ(server.peer.issuer, next.authority.id);
  }
}

TEST_F(TlsIdentityTest, NewCredentialsOutdateConnectionsAndLeaveThemOpen) {
  EchoServer& server = Serve(NetWith(ca_.For(Role::kChunkserver)));
  Net& client = PlainNet();
  const TlsCredentials first = ca_.For(Role::kUser);
  const TlsCredentials second = ca_.For(Role::kHost);
  for (const auto& [credentials, policy] : {std::pair(first, kEncrypt), {second, kEncrypt}, {second, kAuthenticate}}) {
    const Conn before = Connect(client, server.address());
    EXPECT_FALSE(before->Outdated());
    ASSERT_TRUE(client.SetCredentials(credentials, policy));
    EXPECT_TRUE(before->Outdated());
    ExpectEcho(*before);
  }
  const Conn conn = Connect(client, server.address());
  ASSERT_TRUE(client.SetCredentials(second, kAuthenticate));
  EXPECT_FALSE(conn->Outdated());
  ExpectEcho(*conn);
  EXPECT_EQ(server.peer.role, Role::kHost);
}

TEST_F(TlsIdentityTest, BadCredentialsAreRefusedAndChangeNothing) {
  const TlsCredentials good = ca_.For(Role::kMaster);
  const std::string certificate = good.identity.substr(good.identity.find("-----BEGIN CERTIFICATE"));
  const std::string cut = certificate.substr(0, 200) + "\n-----END CERTIFICATE-----\n";
  Net& net = NetWith(good);
  for (const auto& [credentials, cause] : std::vector<std::pair<TlsCredentials, std::string>>{
           {ca_.Trusting("text"), "no unencrypted private key"},
           {ca_.Trusting(pki::NewKey()), "no certificate"},
           {ca_.Trusting(pki::NewKey() + certificate), "not its certificate's"},
           {ca_.Trusting(good.identity + cut), "malformed"},
           {{good.identity, "", kTestCluster}, "no certificate"},
           {{good.identity, good.trusted + cut, kTestCluster}, "malformed"}}) {
    EXPECT_THAT(Outcome(net.SetCredentials(credentials, {})), AllOf(StartsWith("INVALID_ARGUMENT"), HasSubstr(cause)));
  }
  ExpectEcho(*Connect(net, Serve(net).address()));
}

TEST_F(TlsIdentityTest, OutsidePicketsPkiTheHostNameIsVerified) {
  const auto serve = [this](std::string name) {
    const std::string identity = ca_.Identity({.role = Role::kUnverified, .addresses = {std::move(name)}});
    return Serve(NetWith(ca_.Trusting(identity)).ListenForTls({"127.0.0.1", 0})).listener->port();
  };
  const uint16_t by_name = serve("localhost");
  const uint16_t by_address = serve("127.0.0.1");
  const auto connect = [this](const Endpoint& to) {
    return Outcome(Await(PlainNet().ConnectForTls(to, kPatience, {"", ca_.authority.certificate, ""}, "http/1.1")));
  };
  EXPECT_EQ(connect({"localhost", by_name}), "ok");
  EXPECT_EQ(connect({"127.0.0.1", by_address}), "ok");
  EXPECT_THAT(connect({"127.0.0.1", by_name}), HasSubstr("does not name 127.0.0.1"));
  EXPECT_THAT(connect({"localhost", by_address}), HasSubstr("does not name localhost"));
}

TEST_F(TlsIdentityTest, AByteStreamWithTlsAndWithout) {
  EchoServer& server = Serve(NetWith(ca_.For(Role::kMaster)).ListenForTls({"127.0.0.1", 0}));
  std::string text;
  for (int i = 0; text.size() < 900'000; ++i) text += std::to_string(i);
  for (const Role role : {Role::kMonitor, Role::kPlaintext}) {
    const Conn conn = Await(role == Role::kPlaintext
                                ? PlainNet().ConnectForBytes(server.address(), kPatience)
                                : PlainNet().ConnectForTls(server.address(), kPatience, ca_.For(role), "http/1.1"))
                          .value();
    conn->Send(Frame());
    conn->Send(Frame("head", Buffer::Copy(text)));
    std::string back;
    while (back.size() < text.size() + 4) back += Await(conn->Recv()).value().payload.buffer().view();
    EXPECT_TRUE(back == "head" + text);
    EXPECT_EQ(server.peer.role, role);
  }
  RunUntil([&] { return server.ends.size() == 2; });
  for (const Error& end : server.ends) EXPECT_EQ(end.code, Code::kConnectionLost);
}

}  // namespace
}  // namespace picket::contract
