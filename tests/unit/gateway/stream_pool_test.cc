#include "client/gateway/base/stream_pool.h"

#include <gtest/gtest.h>

#include "tests/sim/world/node.h"

namespace picket::gateway {
namespace {

class StreamPoolTest : public testing::Test {
 protected:
  StreamPoolTest() {
    node_.Start([](Env& env) { return std::make_unique<sim::Running<StreamPool>>(env, 32); });
  }
  StreamPool& pool() { return *node_.As<StreamPool>(); }
  Task<> Take(std::string user) {
    const auto taken = co_await pool().Take(&pool(), user);
    taken ? held_[user].push_back(*taken) : refusals_.push_back(taken.error().message);
  }
  // Returns how many streams the user has been given so far.
  size_t Ask(const std::string& user, int count) {
    for (int i = 0; i < count; ++i) node_.Spawn(Take(user));
    world_.RunFor(200ms);
    return held_[user].size();
  }

  sim::World world_{sim::Config(), 1};
  sim::Node& node_ = world_.AddNode("gateway");
  std::map<std::string, std::vector<std::shared_ptr<StreamPool::User>>> held_;
  std::vector<std::string> refusals_;
};

TEST_F(StreamPoolTest, AnEighthIsKeptForOthers) {
  EXPECT_EQ(Ask("ann", 40), 28U);
  EXPECT_EQ(Ask("bob", 2), 2U);
  world_.RunFor(StreamPool::kPatience);
  EXPECT_EQ(refusals_.size(), 12U);
}

TEST_F(StreamPoolTest, TheSurplusGetsStreamsThatEndSoon) {
  Ask("ann", 34);
  for (int i = 0; i < 6; ++i) {
    world_.RunFor(500ms);
    pool().Release(*held_["ann"].front());
  }
  EXPECT_EQ(Ask("ann", 0), 34U);
}

TEST_F(StreamPoolTest, ACapHoldsUntilItIsRaised) {
  pool().SetLimits({{"ann", {.held = 2}}});
  EXPECT_EQ(Ask("ann", 4), 2U);
  pool().SetLimits({{"ann", {.held = 3}}});
  world_.RunFor(10s);
  EXPECT_EQ(refusals_, std::vector<std::string>{"user 'ann' is limited to 3 streams at a gateway"});
  EXPECT_NEAR(pool().Usage().at(0).busy_1m, 0.5, 0.05);
}

}  // namespace
}  // namespace picket::gateway
