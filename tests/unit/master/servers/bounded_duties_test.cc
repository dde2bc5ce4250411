// The master's duties towards chunkservers take bounded steps, and keep nothing for ever (I462).
#include <gmock/gmock.h>

#include "master/chunks/servers/lease_table.h"
#include "master/chunks/servers/placement.h"
#include "master/chunks/servers/server_table.h"
#include "master/operations/group/hot_locations.h"
#include "proto/operations.pb.h"
#include "tests/unit/master/cluster_half.h"

namespace picket::test {
namespace {

class BoundedDuties : public ClusterTest {
 protected:
  BoundedDuties() : ClusterTest(4) {}
  std::string AdministerFirst(proto::ServerAdminRequest::Action action) {
    proto::ServerAdminRequest request;
    Identify(request.mutable_mutation());
    request.set_action(action);
    request.set_server(ToString(disk(0).id));
    return Call<proto::ServerAdminResponse>(proto::SERVER_ADMIN, request).value().servers(0).duty();
  }
};

TEST_F(BoundedDuties, TheOffersOfAHeartbeatAreJudgedInSlices) {
  constexpr int kOffers = 2000;
  ASSERT_TRUE(AddChunk(Create("/f")));
  proto::HeartbeatRequest beat;
  beat.set_server(disk(0).id.value);
  beat.set_session(fake(0).session());
  for (int i = 1; i <= kOffers; ++i) {
    beat.add_tombstones()->set_chunk(i);
    beat.add_extensions()->set_chunk(i);
    auto* expired = beat.add_expired_quarantine();
    expired->set_chunk(i);
    expired->set_name(std::to_string(i));
  }
  world.AllowRowsPerStep(600);
  const auto response = Call<proto::HeartbeatResponse>(proto::HEARTBEAT, beat);
  ASSERT_TRUE(response) << response.error().ToString();
  EXPECT_EQ(response->forget_size(), kOffers);
  EXPECT_EQ(response->purge_quarantine_size(), kOffers);
  EXPECT_EQ(response->extended_size(), 0);
  EXPECT_FALSE(world.failed());
}

TEST_F(BoundedDuties, ADecommissionLooksAtOpenChunksInSteps) {
  disk(0).free_bytes = 0;
  world.RunFor(4s);
  for (int i = 0; i < 600; ++i) ASSERT_TRUE(AddChunk(Create("/f" + std::to_string(i), 1)));
  world.AllowRowsPerStep(560);
  AdministerFirst(proto::ServerAdminRequest::DECOMMISSION);
  world.RunFor(2s);
  EXPECT_EQ(AdministerFirst(proto::ServerAdminRequest::SHOW), "decommissioned");
  EXPECT_FALSE(world.failed());
}

class BoundedTables : public testing::Test {
 protected:
  BoundedTables() : node_(world_.AddNode("master")) { node_.Start(); }
  sim::World world_;
  sim::Node& node_;
};

TEST_F(BoundedTables, LeasesAreSweptInPages) {
  LeaseTable leases(node_, 60s);
  for (uint64_t i = 1; i <= LeaseTable::kSweptAtOnce + 1; ++i) {
    leases.Grant(ChunkId(i), Version(1, 2), ServerId(1), Incarnation(1), node_.Now());
  }
  world_.RunFor(2min);
  EXPECT_FALSE(leases.Sweep());
  EXPECT_EQ(leases.size(), 1U);
  EXPECT_TRUE(leases.Sweep());
  EXPECT_EQ(leases.size(), 0U);
}

TEST_F(BoundedTables, WritesExpireInPages) {
  WriteLoad load;
  for (uint64_t i = 1; i <= WriteLoad::kExpiredAtOnce + 1; ++i) load.Began(ChunkId(i), ServerId(1), Mono(1s));
  load.Expire(Mono(2min));
  EXPECT_EQ(load.Of(ServerId(1)), 1U);
  load.Expire(Mono(2min));
  EXPECT_EQ(load.Of(ServerId(1)), 0U);
}

TEST_F(BoundedTables, AForgottenServerMakesRoom) {
  ServerTable servers(node_, {.suspect_after = 15s, .dead_after = 60s});
  for (uint64_t id = 1; id <= ServerTable::kMaxServers; ++id) {
    Server server;
    server.id = ServerId(id);
    servers.Register(std::move(server));
  }
  EXPECT_TRUE(servers.full());
  servers.Forget(ServerId(7));
  EXPECT_FALSE(servers.full());
}

TEST_F(BoundedTables, AStandbyDropsWhatASilentServerHasReported) {
  HotLocations hot(node_, 60s);
  proto::StandbyReportRequest report;
  report.mutable_hop()->set_server(1);
  report.set_session(5);
  report.add_replicas()->set_chunk(9);
  report.mutable_replicas(0)->set_state(proto::SEALED);
  ASSERT_TRUE(hot.Take(report));
  world_.RunFor(HotLocations::kKeptFor / 2);
  hot.DropSilent();
  EXPECT_EQ(hot.replica_count(), 1U);
  world_.RunFor(HotLocations::kKeptFor);
  hot.DropSilent();
  EXPECT_EQ(hot.replica_count(), 0U);
  report.set_sequence(1);
  EXPECT_FALSE(hot.Take(report));
}

TEST_F(BoundedTables, ARefusalNamesFiveFullServers) {
  std::vector<PlacementCandidate> full(1000, {.server = ServerId(1), .rack = "r", .live = true});
  const std::string text = DescribeUnfit(1, full);
  EXPECT_THAT(text, testing::EndsWith(" and 995 more"));
  EXPECT_LT(text.size(), 400U);
}

}  // namespace
}  // namespace picket::test
