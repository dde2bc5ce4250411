// What a coded chunk needs: who has which fragment, and the step that follows.
#include <gmock/gmock.h>

#include <random>
#include <string>
#include <vector>

#include "master/chunks/state/consent.h"
#include "master/upkeep/replication/departure_plan.h"
#include "master/upkeep/replication/fragment_plan.h"

namespace picket::test {
namespace {

using testing::HasSubstr;
using Step = RepairPlan::Step;

// RS(3,2). At first, server i + 1 has fragment i and a host of its own, and all are in one rack.
class FragmentPlan : public testing::Test {
 protected:
  FragmentPlan() {
    record_.set_inode(100);
    record_.set_sealed(true);
    record_.set_length(3 << 20);
    record_.set_replication(3);
    ErasureCode{3, 2}.CopyTo(record_.mutable_coding()->mutable_code());
    // In reverse: a position in the list means nothing.
    for (uint32_t index = 5; index-- > 0;) {
      proto::Coding::Fragment* fragment = record_.mutable_coding()->add_fragments();
      fragment->set_index(index);
      fragment->set_id(1000 + index);
    }
    for (uint32_t index = 0; index < 5; ++index) Give(AddServer(), index);
  }

  uint64_t AddServer(const std::string& host = "", const std::string& rack = "") {
    const uint64_t id = servers_.size() + 1;
    RepairServer& added = servers_[ServerId(id)];
    added.liveness = Liveness::kLive;
    added.reported = true;
    added.host = host.empty() ? "h" + std::to_string(id) : host;
    added.rack = rack;
    added.total_bytes = added.free_bytes = 1 << 30;
    return id;
  }
  RepairServer& server(uint64_t id) { return servers_.at(ServerId(id)); }
  JudgedReplica& GiveWhole(uint64_t id) {
    return replicas_.emplace_back(Replica{.server = ServerId(id), .state = proto::SEALED}, Worth::kCounted, true, true);
  }
  void Give(uint64_t id, uint32_t index) {
    JudgedReplica& replica = GiveWhole(id);
    replica.fragment = ChunkId(1000 + index);
    replica.index = index;
  }
  void Lose(uint64_t id) {
    server(id).liveness = Liveness::kDead;
    server(id).missed = true;
  }
  void SetRacks(const std::string& letters) {
    for (size_t i = 0; i < letters.size(); ++i) server(i + 1).rack = letters.substr(i, 1);
  }
  RepairCase Case() const { return {record_, replicas_, servers_, rules_}; }
  RepairPlan Plan() const { return PlanRepair(Case()); }
  // Carries out the plans until none is left, and returns how many there were.
  size_t Converge() {
    size_t steps = 0;
    for (; steps < 100; ++steps) {
      const RepairPlan plan = Plan();
      if (plan.step != Step::kClone && plan.step != Step::kRemove) break;
      const ServerId at = plan.step == Step::kClone ? plan.target : plan.victim;
      std::erase_if(replicas_, [&](const JudgedReplica& r) { return r.server == at && r.fragment == plan.fragment; });
      if (plan.step == Step::kClone) Give(at.value, plan.index);
    }
    return steps;
  }

  record::Chunk record_;
  std::vector<JudgedReplica> replicas_;
  RepairServers servers_;
  RepairRules rules_;
};

TEST_F(FragmentPlan, FragmentsCountByDistinctIndex) {
  EXPECT_EQ(RedundancyOf(Case()).survivable_losses(), 2U);
  EXPECT_EQ(Plan().step, Step::kNothing);
  for (const uint64_t id : {3, 4, 5}) Lose(id);
  Give(AddServer(), 0);
  EXPECT_TRUE(RedundancyOf(Case()).missing());
  EXPECT_EQ(RedundancyOf(Case()).lacking(), 3U);
  EXPECT_EQ(RedundancyOf(Case()).offline.size(), 3U);
  GiveWhole(1);
  EXPECT_FALSE(RedundancyOf(Case()).missing());
}

TEST_F(FragmentPlan, RebuildsDataFirstFromKOthers) {
  Lose(5);
  AddServer();
  EXPECT_EQ(Plan().priority, RepairPriority::kBelowGoal);
  Lose(2);
  const RepairPlan plan = Plan();
  EXPECT_EQ(plan.priority, RepairPriority::kLastCopy);
  EXPECT_EQ(plan.fragment, ChunkId(1001));
  EXPECT_EQ(plan.target, ServerId(6));
  EXPECT_THAT(plan.inputs, testing::UnorderedElementsAre(ServerId(1), ServerId(3), ServerId(4)));
  server(3).copies_out = rules_.max_copies_per_server;
  EXPECT_EQ(Plan().step, Step::kWait);
  Lose(3);
  EXPECT_THAT(Plan().reason, HasSubstr("2 of 5 fragments are available, and a rebuild needs 3"));
  GiveWhole(4);
  EXPECT_THAT(Plan().inputs, testing::ElementsAre(ServerId(4)));
}

TEST_F(FragmentPlan, WaitsForAServerThatMayReturn) {
  AddServer();
  GiveWhole(6);
  server(1).liveness = Liveness::kDead;
  EXPECT_EQ(Plan().step, Step::kNothing);
}

TEST_F(FragmentPlan, ACorruptFragmentIsReplacedInPlaceOnlyIfNoOtherHostIsFree) {
  replicas_[2].worth = Worth::kStale;
  replicas_[2].state = proto::CORRUPT;
  Lose(1);
  // Either fragment can go to the corrupt one's server.
  EXPECT_EQ(Plan().target, ServerId(3));
  server(1) = server(2);
  server(1).host = "h1";
  AddServer("h1");
  EXPECT_TRUE(Plan().in_place);
  EXPECT_EQ(Plan().target, ServerId(3));
  const uint64_t free = AddServer();
  EXPECT_EQ(Plan().target, ServerId(free));
}

TEST_F(FragmentPlan, WithNoHostLeftARebuildSharesOneUntilANewOneComes) {
  Lose(1);
  EXPECT_THAT(Plan().reason, HasSubstr("add a chunkserver"));
  AddServer("h2");
  EXPECT_EQ(Converge(), 1U);
  EXPECT_FALSE(JudgeSpread(Case()).on_too_few_hosts);
  AddServer();
  EXPECT_TRUE(JudgeSpread(Case()).on_too_few_hosts);
  EXPECT_TRUE(Plan().inputs.empty()) << "a move needs no decoding";
  EXPECT_EQ(Converge(), 2U);
  EXPECT_FALSE(JudgeSpread(Case()).on_too_few_hosts);
}

TEST_F(FragmentPlan, ASecondCopyMakesRoomForALostFragment) {
  Give(AddServer(), 0);
  Lose(2);
  EXPECT_EQ(Converge(), 2U);
  EXPECT_EQ(RedundancyOf(Case()).lacking(), 0U);
}

TEST_F(FragmentPlan, TheCopyThatBreaksARuleGoes) {
  SetRacks("aabbc");
  Give(AddServer("", "a"), 4);
  server(5).free_bytes = 1 << 20;
  EXPECT_EQ(Plan().victim, ServerId(6));
  server(6).rack = "c";
  EXPECT_EQ(Plan().victim, ServerId(5));
}

TEST_F(FragmentPlan, AnUnansweredDeletionIsRepeatedAndHoldsUpNothingOnceItsServerIsLost) {
  Give(AddServer(), 0);
  replicas_.back().worth = Worth::kLeaving;
  replicas_.back().leaving = Leaving::kUnanswered;
  Give(AddServer(), 1);
  EXPECT_EQ(Plan().victim, ServerId(6));
  Lose(6);
  EXPECT_EQ(Plan().step, Step::kRemove);
  EXPECT_EQ(Plan().index, 1U);
}

TEST_F(FragmentPlan, WholeReplicasGoOnlyWhileAllFragmentsAreThere) {
  GiveWhole(1);
  EXPECT_EQ(Plan().step, Step::kRemove);
  EXPECT_FALSE(Plan().fragment);
  server(2).liveness = Liveness::kSuspect;
  EXPECT_EQ(Plan().step, Step::kNothing);
  server(2).liveness = Liveness::kLive;
  replicas_[1].reported = false;
  EXPECT_EQ(Plan().step, Step::kNothing);
  replicas_[1].reported = true;
  server(2).duty = Duty::kMaintenance;
  EXPECT_EQ(Plan().step, Step::kNothing);
}

TEST_F(FragmentPlan, AWholeReplicaThatAloneWouldSurviveARackStays) {
  SetRacks("aaabb");
  GiveWhole(4);
  EXPECT_EQ(Plan().step, Step::kNothing);
  AddServer("", "c");
  EXPECT_EQ(Plan().priority, RepairPriority::kSpread);
  EXPECT_EQ(Converge(), 3U);
  EXPECT_EQ(RedundancyOf(Case()).readable, 0U);
}

TEST_F(FragmentPlan, DecommissioningCopiesAndKeepsTheRules) {
  server(1).duty = Duty::kLeaving;
  AddServer("h2");
  EXPECT_EQ(NeededFor(Case(), ServerId(1)), "4 of 5 fragments are elsewhere");
  EXPECT_THAT(Plan().reason, HasSubstr("add a chunkserver on another host"));
  AddServer("h1");
  EXPECT_EQ(Plan().source, ServerId(1));
  EXPECT_TRUE(Plan().inputs.empty());
  EXPECT_EQ(Converge(), 1U);
  EXPECT_EQ(NeededFor(Case(), ServerId(1)), "");
}

TEST_F(FragmentPlan, MaintenanceCopiesNothingWhileOneMoreThanKAreAvailable) {
  AddServer();
  AddServer();
  server(1).duty = Duty::kMaintenance;
  EXPECT_EQ(Converge(), 0U);
  EXPECT_EQ(NeededFor(Case(), ServerId(1)), "");
  server(2).duty = Duty::kMaintenance;
  EXPECT_EQ(NeededFor(Case(), ServerId(2)), "3 of 4 fragments are elsewhere");
  EXPECT_EQ(Converge(), 1U);
  EXPECT_EQ(NeededFor(Case(), ServerId(2)), "");
}

TEST_F(FragmentPlan, AServerInMaintenanceThatWasNotSeenMayHaveTheLackingFragment) {
  AddServer();
  replicas_.erase(replicas_.begin());
  Lose(1);
  server(1).duty = Duty::kMaintenance;
  server(1).unseen = true;
  EXPECT_EQ(Plan().step, Step::kNothing);
  replicas_.erase(replicas_.begin());
  EXPECT_EQ(Plan().step, Step::kClone);
}

TEST_F(FragmentPlan, BalancingKeepsTheRules) {
  SetRacks("aabbc");
  server(5).free_bytes = 1 << 20;
  EXPECT_FALSE(MayMoveFragment(Case(), 4, ServerId(5), ServerId(AddServer("", "a"))));
  EXPECT_FALSE(MayMoveFragment(Case(), 4, ServerId(5), ServerId(AddServer("h1", "c"))));
  EXPECT_TRUE(MayMoveFragment(Case(), 4, ServerId(5), ServerId(AddServer("", "c"))));
}

// Copies and deletions never undo each other, and no deletion costs a fragment.
TEST_F(FragmentPlan, ConvergesFromAnyPlacement) {
  for (uint64_t seed = 0; seed < 300; ++seed) {
    std::mt19937_64 random(seed);
    servers_.clear();
    replicas_.clear();
    record_.mutable_coding()->set_share_hosts(random() % 2 == 0);
    const uint64_t count = 5 + (random() % 6), hosts = 1 + (random() % 8), racks = 1 + (random() % 4);
    for (uint64_t i = 0; i < count; ++i) {
      const uint64_t host = random() % hosts;
      server(AddServer(std::to_string(host), std::to_string(host % racks))).free_bytes -= random() % (1 << 29);
    }
    for (uint32_t index = 0; index < 5; ++index) {
      const uint64_t first = random() % count;
      const uint64_t copies = (index < 3 ? 1 : 0) + (random() % 2);
      for (uint64_t copy = 0; copy < copies; ++copy) Give(1 + ((first + copy) % count), index);
    }
    EXPECT_LT(Converge(), 100U) << seed;
    EXPECT_EQ(Plan().step, Step::kNothing) << seed << ": " << Plan().reason;
    EXPECT_EQ(RedundancyOf(Case()).lacking(), 0U) << seed;
    EXPECT_EQ(replicas_.size(), 5U) << seed;
  }
}

TEST_F(FragmentPlan, QuarantineKeepsAWholeReplicaUntilAllFragmentsAreValid) {
  EXPECT_FALSE(MayLeaveQuarantine(&record_, 4));
  EXPECT_TRUE(MayLeaveQuarantine(&record_, 5));
}

}  // namespace
}  // namespace picket::test
