// No security command locks anybody out (I235 to I238).
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "master/operations/security/authority.h"
#include "tests/sim/security/certificates_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

class Lockout : public Certificates {
 protected:
  explicit Lockout(size_t masters = 1) : Certificates(masters) {}

  void Write(Node& master, const std::string& name, const std::string& content) {
    ASSERT_EQ(Said(Do(master, MakeDirDurably(&master.fs(), "/picket/security"))), "");
    ASSERT_EQ(Said(Do(master, WriteFileAtomic(&master.fs(), "/picket/security/" + name, content))), "");
  }
  void Offer(const pki::Authority& next) { Write(cluster_.master(), "next-authority.pem", FormatAuthorities({next})); }
  pki::Authority NewCa(Nanos from_now = 0s) { return pki::NewAuthority("test", Now() + from_now.count()); }
  int64_t Now() { return cluster_.master().WallNanos(); }
  proto::SecurityState StateOf(Node& node) {
    return Do(node, LoadSecurityState(&node.fs(), "/picket/security")).value();
  }
  Result<Enrolment> Renew(Node& node, const Endpoint& master) {
    MasterChannel channel(node, master);
    return Do(node, RenewCredentials(&node, &channel));
  }
};

TEST_F(Lockout, AnUnusableCaChangesNothing) {
  Secure();
  Offer(NewCa(48h));
  EXPECT_THAT(Said(Admin("action: ROTATE_CA")), HasSubstr("is not valid before"));
  EXPECT_EQ(Admin("action: STATUS").value().authorities_size(), 1);
}

TEST_F(Lockout, TheMasterIssuesNothingThatDoesNotVerify) {
  Secure();
  cluster_.master().JumpWall(-2h);
  EXPECT_THAT(Said(Renew(*admin_, cluster_.master_endpoint())), HasSubstr("cannot issue a valid certificate"));
}

TEST_F(Lockout, ARenewalThatDoesNotVerifyIsDiscarded) {
  const Result<proto::CertificateResponse> for_another_key = Enable(cluster_.master_endpoint()).value().response;
  Node& other = NewNode();
  RpcServer server(other);
  server.HandleOrdered(proto::RENEW_CERTIFICATE,
                       [&](const RpcRequest&, Responder responder) { responder.Reply(for_another_key); });
  ASSERT_EQ(Said(server.Start({other.host(), 7400})), "");
  EXPECT_EQ(CodeOf(Renew(NewNode(), {other.host(), 7400})), "INTEGRITY");
}

TEST_F(Lockout, WithoutCrossSigningServersWaitForClients) {
  Secure();
  pki::Authority intermediate = NewCa();
  intermediate.certificate = pki::CrossSign(NewCa(), intermediate, Now()).value();
  Offer(intermediate);
  ASSERT_EQ(Said(Admin("action: ROTATE_CA")), "");
  world_.RunFor(30s);
  EXPECT_NE(StateOf(cluster_.master()).signing(), intermediate.id);
  const Enrolment renewed = Renew(*admin_, cluster_.master_endpoint()).value();
  EXPECT_TRUE(pki::IsIssuedBy(renewed.response.chain(), intermediate.certificate));
  world_.RunFor(10s);
  EXPECT_EQ(StateOf(cluster_.master()).signing(), intermediate.id);
}

TEST_F(Lockout, ARepeatedRenewalRequestStartsNoRotation) {
  pki::Authority ca = NewCa();
  Offer(ca);
  Secure();
  ca.certificate = pki::CrossSign(ca, ca, Now()).value();
  Offer(ca);
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(Admin("action: ROTATE_CA request_id: 7").value().authorities_size(), 1);
    world_.RunFor(2s);
  }
  EXPECT_EQ(StateOf(cluster_.master()).authorities(0).certificate(), ca.certificate);
}

TEST_F(Lockout, RequiringTlsWaitsForAChunkserverThatIsDown) {
  world_.RunFor(30s);
  cluster_.Stop(*cluster_.servers()[0]);
  world_.RunFor(MasterOptions().dead_after + 10s);
  Secure();
  EXPECT_THAT(Said(Admin("action: REQUIRE")), HasSubstr("switched to TLS: " + ToString(cluster_.server_id(0))));
}

TEST_F(Lockout, ASuperuserWhoCanLogInRemains) {
  Secure();
  const auto added = Admin("action: ADD principal { role: USER name: 'deputy' superuser: true }").value();
  const std::string self = " principal { role: USER name: 'admin' }";
  for (const std::string& action :
       std::vector<std::string>{"ADD", "REVOKE", fmt::format("REVOKE serial: {}", admin_->identity->serial)}) {
    ASSERT_EQ(CodeOf(Admin(fmt::format("action: {}{}", action, self))), "CONFLICT") << action;
  }
  ASSERT_EQ(Said(Accept(ParseInvitation(added.invitation()).value())), "");
  EXPECT_EQ(Said(Admin("action: ADD" + self)), "");
}

TEST_F(Lockout, RetiringWaitsForCertificatesThatNoLongerFitIntoTheList) {
  Secure();
  Node& ann = NodeOf(Accept(Invite("ann")).value());
  // Her first certificate is on 1,002 machines, and each gets another for it.
  for (int machine = 0; machine < 1002; ++machine) ASSERT_EQ(Said(Renew(ann, cluster_.master_endpoint())), "");
  const proto::Principal listed = Admin("action: LIST").value().principals(1);
  ASSERT_EQ(listed.name(), "ann");
  EXPECT_LE(listed.certificates_size(), 1001);
  EXPECT_EQ(listed.certificates(0).serial(), 0U);
  ASSERT_EQ(Said(Admin("action: ROTATE_CA")), "");
  world_.RunFor(30s);
  ASSERT_EQ(Said(Renew(*admin_, cluster_.master_endpoint())), "");
  EXPECT_THAT(Said(Admin("action: RETIRE_CA")), HasSubstr("user ann (too many certificates to track)"));
}

TEST_F(Lockout, ALongListOfHoldersSaysThatItIsCut) {
  Secure();
  for (int i = 0; i < 21; ++i) ASSERT_EQ(Said(Accept(Invite(fmt::format("user{}", i)))), "");
  ASSERT_EQ(Said(Admin("action: ROTATE_CA")), "");
  world_.RunFor(30s);
  EXPECT_THAT(Admin("action: STATUS").value().authorities(0).holders(), testing::Contains("and others"));
}

class GroupLockout : public Lockout {
 protected:
  GroupLockout() : Lockout(2) {}
};

TEST_F(GroupLockout, RetiringWaitsForAMasterThatIsDown) {
  const std::vector<pki::Authority> cas = {NewCa(), NewCa()};
  auto bootstrap = FromText<proto::SecurityBootstrap>(
      "state { mode: OFFERED masters: 'forgotten:7400' } principals { role: USER name: 'admin' groups: 'a' superuser: "
      "true }");
  for (const pki::Authority& ca : cas) SetCertificates(ca, bootstrap.mutable_state()->add_authorities());
  bootstrap.mutable_state()->set_signing(cas[1].id);
  for (Node* master : cluster_.masters()) {
    Write(*master, "authority.pem", FormatAuthorities(cas));
    Write(*master, "bootstrap", bootstrap.SerializeAsString());
  }
  for (Node* master : cluster_.masters()) master->Crash(Node::Death::kProcess);
  world_.RunFor(30s);
  EXPECT_EQ(StateOf(cluster_.master()).masters_size(), 3);
  admin_ = &NewNode(PeerIdentity{.role = Role::kUser, .name = "admin", .issuer = cas[1].id});
  Node& standby = *cluster_.masters()[cluster_.masters()[0] == &cluster_.master() ? 1 : 0];
  EXPECT_THAT(Said(Admin("action: RETIRE_CA")), HasSubstr("old CA: master forgotten:7400;"));
  cluster_.Stop(standby);
  EXPECT_THAT(Said(Admin("action: RETIRE_CA")), HasSubstr("master " + standby.host()));
  EXPECT_EQ(Admin("action: RETIRE_CA force: true").value().authorities_size(), 1);
}

}  // namespace
}  // namespace picket::sim
