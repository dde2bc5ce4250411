// Who is alive, as the master hears it.
#include "master/chunks/servers/server_table.h"

#include <gtest/gtest.h>

#include "master/chunks/servers/named_server.h"
#include "tests/sim/world/node.h"
#include "tests/sim/world/world.h"

namespace picket {
namespace {

constexpr ServerId kFirst{1};
constexpr ServerId kSecond{2};

class ServerTableTest : public testing::Test {
 protected:
  ServerTableTest() : master_(world_.AddNode("master")) {
    master_.Start();
    servers_.emplace(master_, ServerTable::Options{.suspect_after = 15s, .dead_after = 60s});
    for (const ServerId id : {kFirst, kSecond}) {
      Server server;
      server.id = id;
      servers_->Register(std::move(server));
    }
  }
  // One server is heard every five seconds.
  void HearFirstFor(Nanos time) {
    for (Nanos t{}; t < time; t += 5s) {
      world_.RunFor(5s);
      servers_->Heard(servers_->Find(kFirst), {});
    }
  }

  sim::World world_{{}, 1};
  sim::Node& master_;
  std::optional<ServerTable> servers_;
};

TEST_F(ServerTableTest, WhoIsSilentWhileOthersAreHeardIsDeadInTime) {
  HearFirstFor(20s);
  EXPECT_EQ(servers_->LivenessOf(kSecond), Liveness::kSuspect);
  HearFirstFor(40s);
  EXPECT_EQ(servers_->LivenessOf(kSecond), Liveness::kDead);
}

// Whoever comes back first must not be taken for the only one that is left: a recovery would go on with it alone.
TEST_F(ServerTableTest, AMasterThatWasCutOffCallsNobodyDeadAtOnce) {
  world_.RunFor(10min);
  servers_->Heard(servers_->Find(kFirst), {});
  EXPECT_EQ(servers_->LivenessOf(kSecond), Liveness::kLive);
  EXPECT_FALSE(servers_->AbsentAreDead());
  HearFirstFor(60s);
  EXPECT_EQ(servers_->LivenessOf(kSecond), Liveness::kDead);
  EXPECT_TRUE(servers_->AbsentAreDead());
}

// A machine was replaced, and the new one has its address: who names the address means the one that is there.
TEST_F(ServerTableTest, OfTwoAtOneAddressTheOneHeardLastIsMeant) {
  const std::string address = servers_->Find(kFirst)->endpoint.ToString();
  HearFirstFor(5s);
  EXPECT_EQ(FindNamed(*servers_, address)->id, kFirst);
  world_.RunFor(5s);
  servers_->Heard(servers_->Find(kSecond), {});
  EXPECT_EQ(FindNamed(*servers_, address)->id, kSecond);
  EXPECT_EQ(FindNamed(*servers_, ToString(kFirst))->id, kFirst);
  EXPECT_EQ(FindNamed(*servers_, "elsewhere:1"), nullptr);
}

}  // namespace
}  // namespace picket
