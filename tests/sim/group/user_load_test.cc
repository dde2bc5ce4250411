// TOP_USERS, USER_LIMIT and the check of repeated takeovers.
#include <cmath>

#include "client/core/user_load_calls.h"
#include "proto/cluster_status.pb.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

class UserLoads : public GroupScene {
 protected:
  Code Limit(const std::string& user, uint32_t requests, double weight = 0) {
    proto::UserLimit limit;
    limit.set_user(user);
    limit.set_requests(requests);
    limit.set_weight(weight);
    return CodeOf(Do(CallUserLimit(&*fs_, limit)));
  }
  // The time for so many concurrent requests.
  Nanos TimeOfStats(const std::string& user, size_t count) {
    FileSystem fs = fs_->As({.user = user});
    const Mono begun = me().Now();
    std::vector<decltype(fs.Stat("/"))> stats(count);
    for (auto& stat : stats) stat = fs.Stat("/");
    for (const auto& status : Do(WhenAll(&me(), std::move(stats)))) EXPECT_TRUE(status);
    return me().Now() - begun;
  }
  void HandOver() {
    const uint32_t before = epoch();
    ASSERT_TRUE(FailOver());
    ASSERT_TRUE(AwaitEpochAfter(before));
    Settle();
  }
  void KillActive() {
    size_t active = 0;
    while (active < 2 && StatusOf(member(active)).self().role() != "active") ++active;
    const uint32_t before = epoch();
    Stop(active);
    ASSERT_TRUE(AwaitEpochAfter(before));
    Start(active);
    Settle();
  }
  bool ReportsTakeovers() {
    const auto status = Do(fs_->admin().ClusterStatus(false)).value();
    return std::ranges::find(status.checks(), "takeovers", &proto::CheckResult::name)->failures() > 0;
  }
};

TEST_F(UserLoads, ACapSurvivesAFailoverAndFailsNoCall) {
  ASSERT_EQ(Limit("ann", 2), Code::kOk);
  HandOver();
  const Nanos capped = TimeOfStats("ann", 61);
  EXPECT_GT(capped, 29s);
  EXPECT_LT(capped, 33s);
  EXPECT_LT(TimeOfStats("bob", 10), 1s);

  const auto top = Do(CallTopUsers(&*fs_)).value();
  EXPECT_EQ(top.master(0).user(), "ann");
  EXPECT_EQ(top.limits_size(), 1);
  FileSystem bob = fs_->As({.user = "bob"});
  const auto own = Do(CallTopUsers(&bob)).value();
  EXPECT_THAT(own.master(), testing::ElementsAre(testing::Property(&proto::UserLoad::user, "bob")));
  EXPECT_EQ(own.limits_size(), 0);

  ASSERT_EQ(Limit("ann", 0), Code::kOk);
  EXPECT_LT(TimeOfStats("ann", 61), 1s);
  EXPECT_EQ(Do(CallTopUsers(&*fs_)).value().limits_size(), 0);
}

TEST_F(UserLoads, BadLimitsAreRefused) {
  for (const double weight : {-1.0, 0.001, 101.0, std::nan("")}) {
    EXPECT_EQ(Limit("ann", 0, weight), Code::kInvalidArgument) << weight;
  }
  for (const std::string& user : {std::string(), std::string("a\n"), std::string(257, 'a')}) {
    EXPECT_EQ(Limit(user, 1), Code::kInvalidArgument);
  }
}

TEST_F(UserLoads, OnlyRecentUnplannedTakeoversAreReported) {
  KillActive();
  HandOver();
  KillActive();
  EXPECT_FALSE(ReportsTakeovers());
  KillActive();
  EXPECT_TRUE(ReportsTakeovers());
  for (size_t i = 0; i < 3; ++i) member(i).JumpWall(2h);
  EXPECT_FALSE(ReportsTakeovers());
}

}  // namespace
}  // namespace picket::sim
