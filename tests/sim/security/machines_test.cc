// Invitations for machines, and masters that join and leave (I297 to I301).
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "proto/cluster_status.pb.h"
#include "proto/group.pb.h"
#include "tests/sim/security/machines_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

constexpr char kAsChunkserver[] = "action: REDEEM role: CHUNKSERVER";
constexpr char kAsGateway[] = "action: REDEEM role: HOST";
constexpr char kAsMaster[] = "action: REDEEM role: MASTER master: 'host:7400'";

TEST_F(Machines, EachMachineUsesOnePlace) {
  const std::string invitation = Invite("roles: [CHUNKSERVER, HOST] count: 2");
  EXPECT_EQ(Said(Present(invitation, 'x', "action: CHECK")), "");
  const auto first = Accept(Present(invitation, 'a', kAsChunkserver).value().invitation());
  const auto second = Accept(Present(invitation, 'b', kAsChunkserver).value().invitation());
  EXPECT_THAT(Said(Present(invitation, 'c', kAsChunkserver)), HasSubstr("used up"));
  const auto again = Accept(Present(invitation, 'a', kAsChunkserver).value().invitation());
  const auto name = [](const Result<Enrolment>& enrolment) {
    return enrolment.value().credentials.facts.identity.name;
  };
  EXPECT_EQ(name(again), name(first));
  EXPECT_NE(name(second), name(first));
  EXPECT_EQ(name(Accept(Present(invitation, 'a', kAsGateway).value().invitation())), "gateway-host");
  const auto listed = Admin("action: LIST").value().invitations(0);
  EXPECT_EQ(listed.places_size(), 2);
  EXPECT_EQ(listed.secret_hash() + listed.places(0).token_hash(), "");
  EXPECT_THAT(Said(Accept(invitation)), HasSubstr("picket cluster join"));
}

TEST_F(Machines, InvitationsExpireAndCanBeWithdrawn) {
  const std::string request = "roles: HOST count: 2 secret: '" + std::string(32, 's') + "'";
  const std::string withdrawn = Invite(request);
  EXPECT_EQ(Invite(request), withdrawn);
  const std::string ordinary = Present(withdrawn, 'a', kAsGateway).value().invitation();
  const std::string withdraw = "action: WITHDRAW id: '" + Admin("action: LIST").value().invitations(0).id() + "'";
  EXPECT_EQ(Said(Admin(withdraw)), "");
  EXPECT_EQ(Said(Admin(withdraw)), "");
  EXPECT_THAT(Said(Present(withdrawn, 'a', kAsGateway)), HasSubstr("withdrawn"));
  EXPECT_THAT(Said(Accept(ordinary)), HasSubstr("withdrawn"));

  const std::string expired = Invite("roles: HOST count: 1");
  nodes_[0]->JumpWall(1h);
  EXPECT_THAT(Said(Present(expired, 'a', kAsGateway)), HasSubstr("has expired"));
  EXPECT_EQ(Admin("action: LIST").value().invitations_size(), 0);
  for (const std::string bad : {"roles: USER count: 1 lifetime_ms: 1", "roles: HOST count: 1001 lifetime_ms: 1",
                                "roles: HOST count: 1 lifetime_ms: 18446744073709551615"}) {
    EXPECT_EQ(CodeOf(Admin("action: INVITE " + bad)), "INVALID_ARGUMENT") << bad;
  }
}

TEST_F(Machines, OnlyAnInvitedMasterGetsTheKeys) {
  EXPECT_THAT(Said(Present(Invite("roles: CHUNKSERVER count: 1"), 'a', kAsMaster)), HasSubstr("not for a master"));
  const std::string invitation = Invite("roles: MASTER count: 2");
  EXPECT_EQ(Present(invitation, 'a', "role: MASTER master: 'host:7400'").value().authorities(), "");
  EXPECT_EQ(Present(invitation, 'a', kAsMaster).value().authorities(), FileOf(0, "security/authority.pem"));
  EXPECT_EQ(CodeOf(Present(invitation, 'b', kAsMaster)), "ALREADY_EXISTS");

  const auto add = FromText<proto::SecurityAdminRequest>("action: ADD principal { role: USER name: 'ann' }");
  ASSERT_EQ(Said(Ask<proto::SecurityAdminResponse>(proto::SECURITY_ADMIN, add)), "");
  Identify(admin_, Role::kUser, "ann");
  EXPECT_EQ(CodeOf(Admin("action: INVITE roles: MASTER count: 1 lifetime_ms: 1000")), kDenied);
  EXPECT_EQ(CodeOf(Remove(0)), kDenied);
}

TEST_F(Machines, ALearnerVotesOnlyWhenItsMasterWorks) {
  Add(1);
  EXPECT_EQ(Etcd(), "VL--");
  ASSERT_EQ(Said(Join(2, Invite("roles: MASTER count: 1"))), "");
  StartEtcd(2);
  world_.RunFor(10s);
  EXPECT_EQ(Etcd(), "VVL-");
  StartMaster(2);
  EXPECT_EQ(Etcd(), "VVV-");
  EXPECT_THAT(FileOf(0, "etcd/endpoints"), HasSubstr(nodes_[2]->host()));
}

TEST_F(Machines, AnAbandonedJoinGivesWayAndCanBeResumed) {
  const std::string invitation = Invite("roles: MASTER count: 2");
  ASSERT_EQ(Said(Join(1, invitation)), "");
  const std::string abandoned = FileOf(1, "etcd/etcd.env");
  EXPECT_THAT(Said(Join(2, invitation, 30s)), HasSubstr("killed"));
  EXPECT_EQ(Etcd(), "VL--");
  Add(2);
  EXPECT_EQ(Etcd(), "V-L-");
  ASSERT_EQ(Said(Join(1, invitation)), "");
  EXPECT_EQ(Etcd(), "VLV-");
  EXPECT_NE(FileOf(1, "etcd/etcd.env"), abandoned);
  EXPECT_EQ(Said(Remove(1)), "");
  EXPECT_EQ(Etcd(), "V-V-");
}

TEST_F(Machines, AHalfJoinedMasterIsReportedAndDoesNotCount) {
  Add(1);
  Add(2);
  ASSERT_EQ(Said(Join(3, Invite("roles: MASTER count: 1"))), "");
  const auto status = Ask<proto::ClusterStatusResponse>(proto::CLUSTER_STATUS, proto::ClusterStatusRequest()).value();
  EXPECT_THAT(status.DebugString(), HasSubstr(Address(3).ToString() + " was admitted but is not running"));
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto removed = Remove(1).value();
    EXPECT_EQ(removed.etcd_member(), PeerUrl(1));
    EXPECT_EQ(removed.masters_size(), 2);
    EXPECT_THAT(removed.warnings(),
                testing::ElementsAre(HasSubstr("not finished joining"), HasSubstr("fewer than three")));
  }
}

TEST_F(Machines, AJoinFinishesAfterPowerFailures) {
  const std::string invitation = Invite("roles: MASTER count: 1");
  int kills = 0;
  for (; kills < 1000; ++kills) {
    const auto joined = Join(1, invitation, kills * 2ms);
    if (joined) break;
    ASSERT_THAT(Said(joined), HasSubstr("killed")) << kills;
  }
  EXPECT_GT(kills, 10);
  StartEtcd(1);
  StartMaster(1);
  EXPECT_EQ(Said(Remove(0)), "");
  EXPECT_EQ(Etcd(), "-V--");
}

TEST_F(Machines, InitFinishesAfterAPowerFailureAtAnyTime) {
  int kills = 0;
  for (; kills < 1000; ++kills) {
    const SecurityToolOptions options{
        .dir = fmt::format("/d{}", kills), .user = "admin", .out = fmt::format("/c{}", kills)};
    if (Tool(1, InitSecureMaster(nodes_[1], options), kills * 1ms)) break;
    const auto again = Tool(1, InitSecureMaster(nodes_[1], options));
    ASSERT_TRUE(again || Said(again).contains("already initialised")) << kills << ": " << Said(again);
    const SimDisk& disk = nodes_[1]->disk();
    const std::string identity = disk.Contents(options.out + "/identity.pem").value();
    EXPECT_TRUE(pki::IsIssuedBy(identity, disk.Contents(options.dir + "/security/authority.pem").value()));
    EXPECT_THAT(Said(Tool(1, InitSecureMaster(nodes_[1], options))), HasSubstr("already initialised"));
    EXPECT_EQ(disk.Contents(options.out + "/identity.pem"), identity);
  }
  EXPECT_GT(kills, 10);
  EXPECT_THAT(Said(Tool(1, InitSecureMaster(nodes_[1], {.dir = "/other", .user = "admin", .out = "/c0"}))),
              HasSubstr("already holds credentials"));
}

TEST_F(Machines, ARemovalNeverCostsTheQuorum) {
  EXPECT_THAT(Said(Remove(0)), HasSubstr("no standby"));
  Add(1);
  Add(2);
  Destroy(2);
  EXPECT_THAT(Said(Remove(1)), HasSubstr("would lose its quorum"));
  EXPECT_THAT(Said(Join(3, Invite("roles: MASTER count: 1"))), HasSubstr("picket cluster remove"));
  EXPECT_EQ(CodeOf(Remove(3)), "NOT_FOUND");
  EXPECT_EQ(Said(Remove(2, "dry_run: true")), "");
  ASSERT_EQ(Etcd(), "VVV-");
  EXPECT_EQ(Said(Remove(2)), "");
  EXPECT_EQ(Remove(2).value().masters_size(), 2);
  Add(3);
  EXPECT_EQ(Etcd(), "VV-V");
}

TEST_F(Machines, ARemovedMasterStaysOutUntilItIsInvitedAgain) {
  Add(1);
  const std::string used = Invite("roles: MASTER count: 1");
  ASSERT_EQ(Said(Join(2, used)), "");
  StartEtcd(2);
  StartMaster(2);
  Destroy(2);
  ASSERT_EQ(Said(Remove(2)), "");
  StartMaster(2);
  ASSERT_THAT(exits_[2], HasSubstr("has been removed"));
  const auto status = [this] {
    return Ask<proto::GroupStatusResponse>(proto::GROUP_STATUS, proto::GroupStatusRequest());
  };
  EXPECT_EQ(status().value().members_size(), 2);
  Identify(admin_, Role::kMaster, Address(2).ToString(), 1);
  EXPECT_THAT(Said(status()), HasSubstr("has been revoked"));
  Identify(admin_, Role::kUser, "admin");
  EXPECT_THAT(Said(Join(2, used)), HasSubstr("has been removed"));
  Add(2);
  EXPECT_EQ(status().value().members_size(), 3);
  EXPECT_EQ(Etcd(), "VVV-");
}

TEST_F(Machines, ASuccessorFinishesARemoval) {
  Add(1);
  Add(2);
  listed_.refuses_removals = true;
  EXPECT_THAT(Said(Remove(2)), HasSubstr("unhealthy cluster"));
  nodes_[0]->Crash(Node::Death::kProcess);
  listed_.refuses_removals = false;
  world_.RunFor(10s);
  EXPECT_EQ(Etcd(), "VV--");
}

}  // namespace
}  // namespace picket::sim
