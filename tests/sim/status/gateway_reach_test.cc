// A gateway is ready only if it reaches chunkservers, and a loss that all gateways share takes none out (I1062).
#include "tests/sim/status/status_scene.h"

namespace picket::sim {
namespace {

class GatewayReadiness : public StatusScene {
 protected:
  explicit GatewayReadiness(size_t chunkservers = 3) : StatusScene({.chunkservers = chunkservers, .clients = 0}) {}

  static bool IsReady(Node& node) {
    return dynamic_cast<Running<gateway::Gateway>&>(*node.process()).object.Health().has_value();
  }
  void Cut(Node& gateway, std::initializer_list<size_t> servers) {
    for (const size_t index : servers) world_.Cut(gateway, server(index));
  }
  bool BothStayReady() {
    return !world_.RunUntil([this] { return !IsReady(first_) || !IsReady(second_); }, 2min);
  }

  Node& first_ = StartGateway("g0");
  Node& second_ = StartGateway("g1");
};

TEST_F(GatewayReadiness, OneThatReachesNoServerIsNotReadyAndIsNamed) {
  Cut(first_, {0, 1, 2});
  world_.RunFor(50s);
  EXPECT_FALSE(IsReady(first_));
  EXPECT_TRUE(IsReady(second_));
  EXPECT_THAT(Findings("gateways"), HasSubstr(first_.host() + ":8020 is not ready: it cannot reach 3 of the 3"));
  world_.HealAll();
  world_.RunFor(15s);
  EXPECT_TRUE(IsReady(first_));
  EXPECT_EQ(Findings("gateways"), "");
}

TEST_F(GatewayReadiness, OneThatIsNotReadyIsNotOfferedAsADataNode) {
  // The client is on the first gateway's host, which it would otherwise get first.
  const auto offered_by = [this](Node& node) {
    const gateway::Roster& roster = dynamic_cast<Running<gateway::Gateway>&>(*node.process()).object.roster();
    std::set<std::string> hosts;
    for (const auto& one : roster.ForWrite(first_.host(), 3, {}, {})) hosts.insert(one.gateway->host());
    for (const auto& one : roster.ForRead(first_.host(), nullptr)) hosts.insert(one.gateway->host());
    return hosts;
  };
  Cut(first_, {0, 1, 2});
  world_.RunFor(50s);
  for (Node* node : {&first_, &second_}) EXPECT_THAT(offered_by(*node), testing::ElementsAre(second_.host()));
  world_.HealAll();
  world_.RunFor(15s);
  for (Node* node : {&first_, &second_}) EXPECT_EQ(offered_by(*node).size(), 2U);
}

TEST_F(GatewayReadiness, OneServerThatNoGatewayReachesIsOnlyNamed) {
  Cut(first_, {1});
  Cut(second_, {1});
  EXPECT_TRUE(BothStayReady());
  EXPECT_THAT(Findings("gateways"),
              HasSubstr("cannot reach 1 of the 3 live chunkservers that it has tested, such as " + server(1).host()));
}

TEST_F(GatewayReadiness, OneThatReachesFewLeavesOnlyIfAnotherReachesMost) {
  Cut(first_, {0, 1});
  world_.RunFor(50s);
  EXPECT_FALSE(IsReady(first_));
  Cut(second_, {1, 2});
  world_.RunFor(50s);
  EXPECT_TRUE(BothStayReady());
}

TEST_F(GatewayReadiness, ServersThatHaveEndedAreNotTheGatewaysFault) {
  cluster_.Stop(server(0));
  EXPECT_TRUE(BothStayReady());
  cluster_.Stop(server(1), Node::Death::kPower);
  cluster_.Stop(server(2));
  EXPECT_TRUE(BothStayReady());
  EXPECT_EQ(Findings("gateways"), "");
}

class GatewayOfManyServers : public GatewayReadiness {
 protected:
  GatewayOfManyServers() : GatewayReadiness(70) {}
};

TEST_F(GatewayOfManyServers, EachServerIsTestedInTurn) {
  size_t last = 0;
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    if (cluster_.server_id(last) < cluster_.server_id(i)) last = i;
  }
  Cut(first_, {last});
  world_.RunFor(70s);
  EXPECT_THAT(Findings("gateways"), HasSubstr("1 of the 64"));
}

}  // namespace
}  // namespace picket::sim
