// The master's CA and its administration.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "chunkserver/maintenance/security_keeper.h"
#include "client/core/credentials/credential_keeper.h"
#include "common/rpc/server.h"
#include "common/security/credentials.h"
#include "proto/volumes.pb.h"
#include "tests/sim/security/certificates_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

TEST_F(Certificates, ServersUseTlsOnlyWhenAllHaveEnrolled) {
  cluster_.servers()[0]->Pause();
  Secure();
  const AdminResponse waiting = Admin("action: STATUS").value();
  EXPECT_EQ(waiting.mode(), proto::SecurityState::ENROLLING);
  EXPECT_EQ(waiting.waiting_for_size(), 1);
  cluster_.servers()[0]->Resume();
  world_.RunFor(15s);
  EXPECT_EQ(Admin("action: STATUS").value().mode(), proto::SecurityState::OFFERED);
  EXPECT_EQ(Admin("action: LIST").value().principals_size(), 4);
}

TEST_F(Certificates, AResponseMustProveTheSecretForThisVeryKey) {
  const Result<proto::CertificateResponse> recorded = Enable(cluster_.master_endpoint()).value().response;
  Node& other = NewNode();
  RpcServer server(other);
  server.HandleOrdered(proto::ENABLE_SECURITY,
                       [&](const RpcRequest&, Responder responder) { responder.Reply(recorded); });
  ASSERT_EQ(Said(server.Start({other.host(), 7400})), "");
  EXPECT_THAT(Said(Enable({other.host(), 7400})), HasSubstr("does not know this cluster's secret"));
}

TEST_F(Certificates, AnInvitationWorksOnceAndForADay) {
  Secure();
  const proto::Invitation used = Invite("ann");
  const proto::Invitation late = Invite("bob");
  cluster_.master().Restart(Node::Death::kPower);
  EXPECT_EQ(Accept(used).value().credentials.facts.identity.name, "ann");
  EXPECT_THAT(Said(Accept(used)), HasSubstr("already been used"));
  cluster_.master().JumpWall(25h);
  EXPECT_THAT(Said(Accept(late)), HasSubstr("expired"));
}

TEST_F(Certificates, AReusableInvitationGivesEachMachineItsOwnKeyUntilItIsReplacedOrRevoked) {
  Secure();
  const std::string nodes = "principal { role: HOST name: 'nodes' mount_only: true }";
  const auto invite = [&] {
    return ParseInvitation(Admin("action: INVITE_MANY " + nodes).value().invitation()).value();
  };
  ASSERT_EQ(Said(Admin("action: ADD " + nodes)), "");
  const proto::Invitation first = invite();
  const PeerIdentity one = Accept(first).value().credentials.facts.identity;
  cluster_.master().Restart(Node::Death::kPower);
  cluster_.master().JumpWall(25h);
  EXPECT_NE(Accept(first).value().credentials.facts.identity.fingerprint, one.fingerprint);
  const proto::Invitation second = invite();
  EXPECT_THAT(Said(Accept(first)), HasSubstr("withdrawn"));
  ASSERT_EQ(Said(Admin("action: REVOKE serial: " + std::to_string(one.serial) + " " + nodes)), "");
  EXPECT_THAT(Said(Accept(second)), HasSubstr("withdrawn"));
}

TEST_F(Certificates, AReusableInvitationIsOnlyForAHostThatActsForNobody) {
  Secure();
  const std::string nodes = "principal { role: HOST name: 'nodes' mount_only: true }";
  EXPECT_THAT(Said(Admin("action: INVITE_MANY principal { role: USER name: 'admin' }")), HasSubstr("may do more"));
  ASSERT_EQ(Said(Admin("action: ADD " + nodes)), "");
  ASSERT_EQ(Said(Admin("action: MODIFY change { acts_for { names: '*' } } " + nodes)), "");
  EXPECT_THAT(Said(Admin("action: INVITE_MANY " + nodes)), HasSubstr("may do more"));
}

TEST_F(Certificates, TheKeysOfAReusableInvitationGainNoRights) {
  Secure();
  const std::string nodes = "principal { role: HOST name: 'nodes' mount_only: true }";
  const std::string as_gateway = "action: ADD principal { role: HOST name: 'nodes' acts_for: '*' }";
  ASSERT_EQ(Said(Admin("action: ADD " + nodes)), "");
  const auto invitation = ParseInvitation(Admin("action: INVITE_MANY " + nodes).value().invitation()).value();
  const PeerIdentity first = Accept(invitation).value().credentials.facts.identity;
  Node& second = NodeOf(Accept(invitation).value());
  for (const char* change :
       {"acts_for { names: 'ann' }", "addresses { names: 's3.example' }", "mount_only: false", "superuser: true"}) {
    EXPECT_EQ(CodeOf(Admin(fmt::format("action: MODIFY change {{ {} }} {}", change, nodes))), "CONFLICT") << change;
  }
  const auto grant = FromText<proto::VolumeRequest>("action: GRANT name: 'v' id: 'g' host: 'nodes' caller {}");
  EXPECT_THAT(Said(Call<proto::VolumeResponse>(*admin_, proto::VOLUME, grant)), HasSubstr("reusable invitation"));

  // The end of the invitation is not the end of its keys, also after expired invitations have been removed.
  ASSERT_EQ(Said(Admin("action: REVOKE serial: " + std::to_string(first.serial) + " " + nodes)), "");
  EXPECT_EQ(Said(Admin("action: ADD " + nodes)), "");
  EXPECT_THAT(Said(Admin(as_gateway)), HasSubstr("reusable invitation"));

  ASSERT_EQ(Said(Admin("action: REVOKE " + nodes)), "");
  EXPECT_EQ(Said(Admin(as_gateway)), "");
  EXPECT_THAT(Said(Call<proto::WhoAmIResponse>(second, proto::WHO_AM_I, proto::WhoAmIRequest())), HasSubstr("revoked"));
}

TEST_F(Certificates, OneFromTheFutureIsRenewedUnlessTheClockIsBehind) {
  Secure();
  const auto must_renew = [this](Node& holder) {
    return Call<proto::WhoAmIResponse>(holder, proto::WHO_AM_I, proto::WhoAmIRequest()).value().renew();
  };
  world_.RunFor(1min);  // the safe clock of a new cluster follows the wall clock
  cluster_.master().JumpWall(-50 * 24h);
  EXPECT_FALSE(must_renew(*admin_));
  cluster_.master().JumpWall(100 * 24h);
  const Enrolment ahead = Accept(Invite("ann")).value();
  cluster_.master().JumpWall(-50 * 24h);
  EXPECT_TRUE(must_renew(NodeOf(ahead)));

  cluster_.master().Restart(Node::Death::kPower);
  world_.RunFor(15s);
  const Enrolment next = Accept(Invite("ann")).value();
  EXPECT_GT(next.credentials.facts.identity.serial, ahead.credentials.facts.identity.serial);
  EXPECT_FALSE(must_renew(NodeOf(next)));
}

TEST_F(Certificates, OnlyASuperuserWithACertificateManagesUsers) {
  Secure();
  const std::string add = "action: ADD principal { role: USER name: 'eve' superuser: true }";
  EXPECT_EQ(CodeOf(Admin(add, &NodeOf(Accept(Invite("ann")).value()))), kDenied);
  EXPECT_EQ(CodeOf(Admin(add, &NewNode())), kDenied);
  EXPECT_THAT(Said(Admin("action: REVOKE principal { role: USER name: 'admin' }")), HasSubstr("the only superuser"));
  EXPECT_THAT(Said(Admin("action: ADD principal { role: MASTER name: 'm' }")), HasSubstr("the role must be"));
  EXPECT_THAT(Said(Admin("action: ADD principal { role: USER name: 'a/b' }")), HasSubstr("is not a user name"));
}

TEST_F(Certificates, RequiringTlsWaitsForThoseWhoDoWithout) {
  Secure();
  Node& plain = NewNode();
  ASSERT_EQ(Said(Do(plain, FilesOf(plain, "carol").Stat("/"))), "");
  EXPECT_THAT(Said(Admin("action: REQUIRE")), HasSubstr("'carol' from"));
  EXPECT_EQ(Admin("action: REQUIRE force: true").value().mode(), proto::SecurityState::REQUIRED);
  EXPECT_EQ(CodeOf(Enable(cluster_.master_endpoint())), kDenied);
}

TEST_F(Certificates, TheOldCaStaysWhileItsCertificatesAreInUse) {
  Secure();
  const Enrolment before = Accept(Invite("ann")).value();
  ASSERT_EQ(Said(Admin("action: ROTATE_CA")), "");
  EXPECT_THAT(Said(Admin("action: RETIRE_CA")), HasSubstr("does not sign yet"));
  world_.RunFor(30s);
  const Enrolment after = Accept(Invite("bob")).value();
  EXPECT_TRUE(pki::IsIssuedBy(before.response.chain(), before.response.trusted()));
  EXPECT_FALSE(pki::IsIssuedBy(after.response.chain(), before.response.trusted()));
  EXPECT_THAT(Said(Admin("action: RETIRE_CA")), HasSubstr("user ann"));
  EXPECT_EQ(Admin("action: STATUS").value().authorities_size(), 2);
}

TEST_F(Certificates, RevokingAUserClosesItsFiles) {
  Secure();
  FileSystem& admin = FilesOf(*admin_, "admin");
  ASSERT_EQ(Said(Do(*admin_, admin.Mkdir("/all", false, 0777))), "");
  Node& ann = NodeOf(Accept(Invite("ann")).value());
  auto create = FromText<proto::CreateRequest>("path: '/all/f' holder: 5 mode: 420 mutation { client: 5 sequence: 1 }");
  ASSERT_EQ(Said(Call<proto::CreateResponse>(ann, proto::CREATE, create)), "");
  ASSERT_TRUE(Do(*admin_, admin.Stat("/all/f")).value().open());
  ASSERT_EQ(Said(Admin("action: REVOKE principal { role: USER name: 'ann' }")), "");
  world_.RunFor(10s);
  EXPECT_FALSE(Do(*admin_, admin.Stat("/all/f")).value().open());
  // Admitting the user again does not revive the certificate.
  Invite("ann");
  EXPECT_THAT(Said(Call<proto::HelloResponse>(ann, proto::HELLO, proto::HelloRequest())),
              HasSubstr("has been revoked"));
}

TEST_F(Certificates, AUsedInvitationDoesNotUndoARevocation) {
  Secure();
  proto::CertificateRequest request;
  request.set_secret(Invite("ann").secret());
  request.set_public_key(pki::PublicKeyOf(pki::NewKey()).value());
  Node& laptop = NewNode(PeerIdentity{.role = Role::kUnverified});
  ASSERT_EQ(Said(Call<proto::CertificateResponse>(laptop, proto::ENROL, request)), "");
  const auto repeated = Call<proto::CertificateResponse>(laptop, proto::ENROL, request).value();
  const uint64_t serial = pki::Inspect(repeated.chain()).value().identity.serial;
  ASSERT_EQ(Said(Admin(fmt::format("action: REVOKE principal {{ role: USER name: 'ann' }} serial: {}", serial))), "");
  EXPECT_EQ(CodeOf(Call<proto::CertificateResponse>(laptop, proto::ENROL, request)), kDenied);
}

TEST_F(Certificates, TheDiskWithTheNewestCertificateDecidesAndADamagedOneIsIgnored) {
  Node& node = NewNode();
  const auto save = [&](const std::string& dir, uint64_t number, uint64_t serial) {
    const pki::Authority authority = pki::NewAuthority("test", node.WallNanos());
    const std::string key = pki::NewKey();
    proto::CertificateResponse response;
    response.set_chain(pki::Issue(authority, {.public_key = pki::PublicKeyOf(key).value(),
                                              .common_name = "s",
                                              .uri = PeerIdentity{Role::kChunkserver, "c", "s"}.Uri(),
                                              .serial = serial,
                                              .now_ns = node.WallNanos(),
                                              .lifetime = 1h})
                           .value());
    auto state = FromText<proto::SecurityState>(fmt::format("number: {} mode: REQUIRED", number));
    state.add_authorities()->set_certificate(authority.certificate);
    ASSERT_EQ(Said(Do(node, node.fs().MakeDir(dir))), "");
    ASSERT_EQ(Said(Do(node, cs::SaveSecurity(&node.fs(), dir, {state, MakeCredentials(key, response).value()}))), "");
  };
  save("/old", 9, 1);
  save("/joined", 2, 2);
  save("/damaged", 9, 1);
  ASSERT_EQ(Said(Do(node, WriteFileAtomic(&node.fs(), "/damaged/security/identity.pem", "x"))), "");
  EXPECT_EQ(Do(node, cs::LoadSecurity(&node.fs(), {"/damaged", "/old", "/joined"})).value().state.number(), 2);
  EXPECT_THAT(Said(Do(node, cs::LoadSecurity(&node.fs(), {"/damaged"}))), HasSubstr("identity.pem"));
}

TEST_F(Certificates, AProgramKeepsItsValidOneWhenAnExpiredOneIsStored) {
  Node& node = NewNode();
  const pki::Authority authority = pki::NewAuthority("test", node.WallNanos() - Nanos(24h).count());
  const auto store = [&](uint64_t serial, Nanos lifetime) {
    const std::string key = pki::NewKey();
    proto::CertificateResponse response;
    response.set_trusted(authority.certificate);
    response.set_chain(pki::Issue(authority, {.public_key = pki::PublicKeyOf(key).value(),
                                              .common_name = "ann",
                                              .uri = PeerIdentity{Role::kUser, "0123456789abcdef", "ann"}.Uri(),
                                              .serial = serial,
                                              .now_ns = node.WallNanos() - Nanos(1h).count(),
                                              .lifetime = lifetime})
                           .value());
    ASSERT_EQ(Said(Do(node, SaveCredentials(&node.fs(), "/ann", MakeCredentials(key, response).value()))), "");
  };
  store(1, 24h);
  CredentialKeeper keeper(node, cluster_.master_endpoint(), {.directory = "/ann"});
  ASSERT_EQ(Said(Do(node, keeper.Load())), "");
  node.Spawn(keeper.Keep({}));
  store(2, 1min);
  world_.RunFor(1min);
  EXPECT_EQ(keeper.credentials().facts.identity.serial, 1);
  store(3, 24h);
  world_.RunFor(1min);
  EXPECT_EQ(keeper.credentials().facts.identity.serial, 3);
}

// As in a Secret of Kubernetes.
TEST_F(Certificates, AHostStartsWithAnExpiredOneInAReadOnlyDirectory) {
  Secure();
  const std::string add = "action: ADD principal { role: HOST name: 'h' mount_only: true }";
  const Enrolment stored = Accept(ParseInvitation(Admin(add).value().invitation()).value()).value();
  Node& node = NodeOf(stored);
  ASSERT_EQ(Said(Do(node, SaveCredentials(&node.fs(), "/secret", stored.credentials))), "");
  node.JumpWall(100 * 24h);
  CredentialKeeper keeper(node, cluster_.master_endpoint(), {.directory = "/secret", .read_only = true});
  ASSERT_EQ(Said(Do(node, keeper.Load())), "");
  MasterClient master(node, cluster_.master_endpoint(), ClientId(2), 10s);
  EXPECT_EQ(Said(Do(node, keeper.Check(&master, 10s))), "");
  EXPECT_GT(keeper.credentials().facts.identity.serial, stored.credentials.facts.identity.serial);
}

TEST_F(Certificates, AChunkserverNeverBecomesMoreOpen) {
  Node& node = NewNode();
  SecurityView view;
  MasterChannel master(node, cluster_.master_endpoint());
  cs::SecurityKeeper keeper(node, cluster_.secret(), view, master);
  keeper.Learn(FromText<proto::SecurityState>("number: 1 mode: REQUIRED").SerializeAsString());
  keeper.Learn(FromText<proto::SecurityState>("number: 2 mode: OFFERED").SerializeAsString());
  EXPECT_TRUE(view.required());
}

TEST(IdentityUri, HasOneSpelling) {
  const PeerIdentity odd{Role::kUser, "0123456789abcdef", "a b/%\xc3\xa4"};
  EXPECT_EQ(ParseIdentityUri(odd.Uri()).value_or(PeerIdentity()).name, odd.name);
  for (const char* uri :
       {"", "picket://", "picket://c/user/", "picket://c/root/a", "picket://c/user/%61", "picket://c/user/a/b",
        "picket://c/user/a%", "https://c/user/a", "picket://c/plaintext/a", "picket://c/unverified/a"}) {
    EXPECT_FALSE(ParseIdentityUri(uri)) << uri;
  }
}

}  // namespace
}  // namespace picket::sim
