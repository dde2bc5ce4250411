// etcd's endpoints belong to different clusters (I239, I240), or etcd is slow.
#include "master/operations/etcd/etcd_addresses.h"
#include "master/operations/group/etcd_endpoints.h"
#include "tests/sim/group/group_scene.h"

namespace picket::sim {
namespace {

constexpr uint64_t kOtherEtcdId = 0xbad;

class GroupEtcd : public GroupScene {
 protected:
  explicit GroupEtcd(const GroupOptions& options = {}) : GroupScene(options) {}

  void StopMasters() {
    for (size_t i = 0; i < 3; ++i) Stop(i);
  }
  void RestartMasters() {
    StopMasters();
    for (size_t i = 0; i < 3; ++i) Start(i);
  }
  void SetLatency(Nanos round_trip) { etcd().config().latency_min = etcd().config().latency_max = round_trip / 2; }
  std::string WarningsOf(Node& node) {
    const proto::GroupStatusResponse status = StatusOf(node);
    std::string all;
    for (const std::string& warning : status.warnings()) all += warning;
    return all;
  }
  void ExpectThatNobodyServesBecause(const std::string& cause) {
    world_.RunFor(15s);
    for (Node* node : cluster_.masters()) {
      EXPECT_EQ(StatAt(*node), Code::kNotActive);
      EXPECT_THAT(ProblemOf(*node), testing::HasSubstr(cause));
    }
    EXPECT_TRUE(Logged(cause));
    EXPECT_FALSE(Logged("--anew"));
  }
};

TEST_F(GroupEtcd, AnEmptyMemberIsIgnoredAndNamed) {
  for (const uint64_t id : {kOtherEtcdId, SimEtcd::kClusterId}) {
    for (size_t odd = 0; odd < SimEtcd::kEndpoints; ++odd) {
      const std::string named = fmt::format("etcd-{}:2379 is ignored", odd);
      const uint32_t before = epoch();
      etcd().Separate(odd, EtcdStore(), id);
      ASSERT_EQ(MakeDirectory(fmt::format("/{}-{}", id, odd)), Code::kOk);
      Settle();
      ASSERT_EQ(epoch(), before);
      for (Node* node : cluster_.masters()) EXPECT_THAT(WarningsOf(*node), testing::HasSubstr(named));
      EXPECT_TRUE(Logged(named));
      RestartMasters();
      ASSERT_TRUE(AwaitEpochAfter(before));
      etcd().Reunite(odd);
      Settle();
      EXPECT_EQ(WarningsOf(master()), "");
      EXPECT_FALSE(Logged("--anew"));
    }
  }
  ExpectEqualMembers();
}

// As after etcd --force-new-cluster. Nobody renews the lease in the copy, so a standby would take over there.
TEST_F(GroupEtcd, NobodyTakesOverInACopyOfTheJournal) {
  etcd().Cut(member(0), 0);
  world_.RunFor(2s);
  etcd().Separate(0, etcd().Snapshot(), SimEtcd::kClusterId);
  Stop(2);
  Start(2);
  world_.RunFor(15s);
  EXPECT_EQ(StatAt(member(0)), Code::kOk);
  for (const size_t i : {size_t{1}, size_t{2}}) {
    ASSERT_EQ(StatAt(member(i)), Code::kNotActive);
    EXPECT_THAT(WarningsOf(member(i)), testing::HasSubstr("has a copy of the journal"));
  }
  etcd().SetDown(1, true);
  world_.RunFor(15s);
  for (Node* node : cluster_.masters()) EXPECT_EQ(StatAt(*node), Code::kNotActive);
  etcd().HealAll();
  MakeDirectories(1);
}

TEST_F(GroupEtcd, MembersThatWereEachRestoredAloneAreAllIgnored) {
  StopMasters();
  for (size_t i = 0; i < 3; ++i) etcd().Separate(i, etcd().Snapshot(), kOtherEtcdId + i);
  for (size_t i = 0; i < 3; ++i) Start(i);
  ExpectThatNobodyServesBecause("separate etcd cluster");
}

TEST_F(GroupEtcd, OneEmptyMemberAloneProvesNoLoss) {
  etcd().Separate(0, EtcdStore(), kOtherEtcdId);
  etcd().SetDown(1, true);
  ExpectThatNobodyServesBecause("etcd member at etcd-0:2379");
  StopMasters();
  ASSERT_EQ(CodeOf(cluster_.CreateGroup(member(0), /*anew=*/true)), Code::kUnavailable);
  for (size_t i = 0; i < 3; ++i) Start(i);
  ExpectThatNobodyServesBecause("etcd member at etcd-0:2379");
  etcd().SetDown(1, false);
  MakeDirectories(1);
}

TEST_F(GroupEtcd, AnEmptyMajorityProvesTheLoss) {
  etcd().SetDown(2, true);
  group().Restore(EtcdStore());
  world_.RunFor(15s);
  for (Node* node : cluster_.masters()) EXPECT_THAT(ProblemOf(*node), testing::HasSubstr("HISTORY_LOST"));
}

TEST_F(GroupEtcd, ACompleteRestoreMayChangeTheClusterId) {
  const uint32_t before = epoch();
  etcd().SetDown(2, true);
  etcd().SetClusterId(kOtherEtcdId);
  MakeDirectories(2);
  Settle();
  EXPECT_EQ(epoch(), before);
  EXPECT_FALSE(Logged("is ignored"));
}

TEST_F(GroupEtcd, ANewJournalBeginsInTheLargerCluster) {
  MakeDirectories(1);
  Settle();
  StopMasters();
  world_.RunFor(100ms);
  group().Restore(EtcdStore());
  etcd().Separate(0, EtcdStore(), kOtherEtcdId);
  ASSERT_EQ(CodeOf(cluster_.CreateGroup(member(0), /*anew=*/true)), Code::kOk);
  etcd().SetDown(0, true);
  Start(0);
  ExpectDirectories(1);
}

TEST_F(GroupEtcd, AClientsFirstWriteWaitsForTheChoiceOfTheCluster) {
  etcd().Separate(0, EtcdStore(), kOtherEtcdId);
  const auto endpoints = std::make_shared<EtcdEndpoints>(me(), group().Options({}), "/new");
  const auto written = Do(endpoints->Txn({.puts = {{"/new", ""}}}, 5s));
  EXPECT_EQ(written.value().cluster_id, SimEtcd::kClusterId);
  endpoints->Close();
}

TEST_F(GroupEtcd, TheDefaultTimesAllowFor600Milliseconds) {
  SetLatency(600ms);
  const uint32_t before = epoch();
  RestartMasters();
  ASSERT_TRUE(AwaitEpochAfter(before, 30s));
  MakeDirectories(3);
}

TEST_F(GroupEtcd, AnEtcdThatIsTooSlowIsNamedWithTheSettingsThatHelp) {
  SetLatency(1600ms);
  RestartMasters();
  world_.RunFor(40s);
  EXPECT_EQ(StatAt(master()), Code::kNotActive);
  EXPECT_THAT(ProblemOf(master()), testing::HasSubstr("a write takes 1600 ms"));
  EXPECT_THAT(WarningsOf(master()), testing::HasSubstr("set renew_deadline to 7s"));
  EXPECT_TRUE(Logged("is too slow"));
  SetLatency(3s);
  ExpectThatNobodyServesBecause("needs a longer lease_duration");
  SetLatency(2ms);
  MakeDirectories(1);
  EXPECT_EQ(WarningsOf(master()), "");
}

class GroupSlowEtcd : public GroupEtcd, public testing::WithParamInterface<int> {
 protected:
  GroupSlowEtcd() : GroupEtcd({.lease_duration = 15s, .renew_deadline = 10s, .retry_period = 2s}) {}
};

TEST_P(GroupSlowEtcd, ALongLeaseLetsTheGroupStartServeAndFailOver) {
  SetLatency(GetParam() * 1ms);
  uint32_t before = epoch();
  RestartMasters();
  ASSERT_TRUE(AwaitEpochAfter(before, 90s));
  MakeDirectories(2);
  world_.RunFor(20s);
  for (int second = 0; second < 20; ++second) {
    world_.RunFor(1s);
    ASSERT_EQ(StatAt(master()), Code::kOk);
    const proto::GroupStatusResponse status = StatusOf(master());
    for (const auto& other : status.members()) ASSERT_NE(other.role(), "unreachable");
  }
  before = epoch();
  ASSERT_TRUE(FailOver());
  ASSERT_TRUE(AwaitEpochAfter(before, 90s));
  ExpectDirectories(2);
  ClosedFile(1000);
  ExpectFile(1000);
}

INSTANTIATE_TEST_SUITE_P(Milliseconds, GroupSlowEtcd, testing::Values(600, 1200, 3000));

TEST(EtcdAddresses, HttpsNeverBecomesPlaintext) {
  for (const char* text : {"https://a", "b:1,HTTPS://a:2379/"}) {
    EXPECT_FALSE(ParseEtcdAddresses(text, /*tls=*/false)) << text;
    EXPECT_EQ(ParseEtcdAddresses(text, /*tls=*/true).value().back(), Endpoint("a", 2379));
  }
  for (const bool tls : {false, true}) EXPECT_FALSE(ParseEtcdAddresses("http://a,https://b", tls));
}

}  // namespace
}  // namespace picket::sim
