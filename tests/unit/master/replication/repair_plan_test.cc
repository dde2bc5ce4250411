// What a chunk needs: tables of who has what, and the step that follows.
#include "master/upkeep/replication/repair_plan.h"

#include <gmock/gmock.h>

#include "tests/unit/master/repair_case.h"

namespace picket::test {
namespace {

using testing::AnyOf;
using testing::HasSubstr;
using Step = RepairPlan::Step;

struct Row {
  const char* what;
  std::vector<At> places;
  Step step;
  RepairPriority priority = RepairPriority::kBelowGoal;
  uint32_t goal = 3;
};

TEST(RepairPlan, WhatIsLacking) {
  const std::vector<Row> rows = {
      {"all there", {kGood, kGood, kGood, kFree}, Step::kNothing},
      {"one gone", {kGood, kGood, {"r", Is::kMissed, Has::kGood}, kFree}, Step::kClone, RepairPriority::kBelowGoal},
      {"one dead, in its grace", {kGood, kGood, {"r", Is::kDead, Has::kGood}, kFree}, Step::kNothing},
      {"one suspect", {kGood, kGood, {"r", Is::kSuspect, Has::kGood}, kFree}, Step::kNothing},
      {"one has not reported all", {kGood, kGood, {"r", Is::kUnreported, Has::kGood}, kFree}, Step::kNothing},
      {"one of an earlier session", {kGood, kGood, {"r", Is::kLive, Has::kUnreportedGood}, kFree}, Step::kNothing},
      {"one corrupt", {kGood, kGood, {"r", Is::kLive, Has::kCorrupt}, kFree}, Step::kClone, RepairPriority::kBelowGoal},
      {"one stale", {kGood, kGood, {"r", Is::kLive, Has::kOld}, kFree}, Step::kClone, RepairPriority::kBelowGoal},
      {"one being deleted", {kGood, kGood, {"r", Is::kLive, Has::kLeaving}, kFree}, Step::kClone, RepairPriority::kBelowGoal},
      {"two gone", {kGood, {"r", Is::kMissed, Has::kGood}, {"r", Is::kMissed, Has::kGood}, kFree}, Step::kClone, RepairPriority::kLastCopy},
      {"two of five", {kGood, kGood, kFree}, Step::kClone, RepairPriority::kBelowMin, 5},
      {"none", {{"r", Is::kMissed, Has::kGood}, kFree}, Step::kBlocked, RepairPriority::kLastCopy},
      {"none yet", {{"r", Is::kUnreported, Has::kGood}, kFree}, Step::kBlocked, RepairPriority::kLastCopy},
      {"only what counts for nothing", {{"r", Is::kLive, Has::kOld}, {"r", Is::kLive, Has::kBetween}}, Step::kBlocked, RepairPriority::kLastCopy},
      {"one of one", {kGood, kFree}, Step::kNothing, RepairPriority::kBelowGoal, 1},
      {"no server without one", {kGood, kGood}, Step::kBlocked, RepairPriority::kBelowGoal},
      {"one too many", {kGood, kGood, kGood, kGood}, Step::kRemove},
      {"one too many, one of them unsure", {kGood, kGood, kGood, {"r", Is::kSuspect, Has::kGood}}, Step::kNothing},
      {"one too many, one of them of an earlier session", {kGood, kGood, kGood, {"r", Is::kLive, Has::kUnreportedGood}}, Step::kNothing},
      {"two too many, one on its way out", {kGood, kGood, kGood, kGood, {"r", Is::kLive, Has::kLeaving}}, Step::kRemove},
      {"one on its way out, of an earlier session", {kGood, kGood, kGood, {"r", Is::kUnreported, Has::kLeaving}}, Step::kNothing},
  };
  for (Row row : rows) {
    SCOPED_TRACE(row.what);
    Case chunk(row.places, row.goal);
    if (row.goal == 5) chunk.rules.min_write_replicas = 3;
    const RepairPlan plan = chunk.Plan();
    EXPECT_EQ(plan.step, row.step) << plan.reason;
    if (row.step == Step::kClone || row.step == Step::kBlocked) EXPECT_EQ(plan.priority, row.priority);
    if (row.step == Step::kBlocked) EXPECT_FALSE(plan.reason.empty());
  }
}

// A master that has just started does not know what a server in maintenance has: it may be the one that is lacking. But
// one that leaves is let go by what is there for certain.
TEST(RepairPlan, AGuessServesNoServerThatLeaves) {
  Case chunk({kGood, kGood, {"r", Is::kMissed, Has::kNone}, kFree});
  chunk.server(3).duty = Duty::kMaintenance;
  chunk.server(3).unseen = true;
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
  chunk = Case({kGood, kGood, {"r", Is::kMissed, Has::kNone}, kFree, kGood});
  chunk.server(3).duty = Duty::kMaintenance;
  chunk.server(3).unseen = true;
  chunk.server(5).duty = Duty::kLeaving;
  EXPECT_EQ(chunk.Plan().step, Step::kClone);
}

TEST(RepairPlan, NothingWhileAnAttemptMayBeUnderWay) {
  Case chunk({kGood, kGood, kFree});
  ASSERT_EQ(chunk.Plan().step, Step::kClone);
  chunk.record.set_minted(kNow + 1);
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
  chunk = Case({kGood, kGood, kGood, kGood});
  ASSERT_EQ(chunk.Plan().step, Step::kRemove);
  chunk.record.set_minted(kNow + 1);
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
}

// F14: an unsealed chunk gets its replicas by grants.
TEST(RepairPlan, OnlySealedChunksThatBelongToAFile) {
  Case chunk({kGood, kGood, kFree});
  chunk.record.set_sealed(false);
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
  chunk = Case({kGood, kGood, kFree});
  chunk.record.set_inode(0);
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
  chunk = Case({kGood, kGood, kFree});
  chunk.record.set_integrity(true);
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
}

// D15, baidu/bfs#815.
TEST(RepairPlan, OnlyWhatIsThereIsASource) {
  Case chunk({{"r", Is::kSuspect, Has::kGood},
              {"r", Is::kLive, Has::kUnreportedGood},
              {"r", Is::kLive, Has::kCorrupt},
              {"r", Is::kLive, Has::kOld},
              {"r", Is::kLive, Has::kUnfinished},
              {"r", Is::kLive, Has::kLeaving},
              kGood,
              kFree},
             5);
  chunk.server(7).copies_out = 1;  // not by chance
  const RepairPlan plan = chunk.Plan();
  ASSERT_EQ(plan.step, Step::kClone);
  EXPECT_EQ(plan.source, ServerId(7));
  EXPECT_EQ(plan.target, ServerId(8));
  EXPECT_FALSE(plan.in_place);
}

TEST(RepairPlan, TheSourceThatSendsLeast) {
  Case chunk({kGood, kGood, kFree});
  chunk.server(1).copies_out = 2;
  chunk.server(2).copies_out = 1;
  EXPECT_EQ(chunk.Plan().source, ServerId(2));
  chunk.rules.avoid = ServerId(2);  // it failed lately
  EXPECT_EQ(chunk.Plan().source, ServerId(1));
}

TEST(RepairPlan, NoMoreCopiesFromAServerThanItMay) {
  Case chunk({kGood, kGood, kFree});
  chunk.server(1).copies_out = chunk.server(2).copies_out = chunk.rules.max_copies_per_server;
  EXPECT_EQ(chunk.Plan().step, Step::kWait);
  chunk.server(1).copies_out -= 1;
  EXPECT_EQ(chunk.Plan().step, Step::kClone);
}

TEST(RepairPlan, NoMoreCopiesToAServerThanItMay) {
  Case chunk({kGood, kGood, kFree, {"r", Is::kLive, Has::kOld}});
  chunk.server(3).copies_in = chunk.rules.max_copies_per_server;
  const RepairPlan plan = chunk.Plan();
  EXPECT_EQ(plan.step, Step::kWait);  // not in place of the old one: the fit server has time soon
  chunk.server(3).copies_in -= 1;
  EXPECT_EQ(chunk.Plan().target, ServerId(3));
}

TEST(RepairPlan, TheTargetSpreadsTheChunkOverRacks) {
  Case chunk({{"a", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kGood}, {"a", Is::kLive, Has::kNone}, {"c", Is::kLive, Has::kNone}});
  EXPECT_EQ(chunk.Plan().target, ServerId(4));
}

TEST(RepairPlan, ATargetIsLiveHasReportedAndHasRoom) {
  Case chunk({kGood, kGood, {"r", Is::kSuspect, Has::kNone}, {"r", Is::kUnreported, Has::kNone}, kFree, kFree});
  chunk.server(5).free_bytes = 999;
  EXPECT_EQ(chunk.Plan().target, ServerId(6));
  chunk.server(6).free_bytes = 999;
  const RepairPlan plan = chunk.Plan();
  ASSERT_EQ(plan.step, Step::kBlocked);
  EXPECT_THAT(plan.reason, HasSubstr("no free space"));
}

TEST(RepairPlan, ATargetThatFailedIsAvoidedWhileThereIsAnother) {
  Case chunk({kGood, kGood, kFree, kFree});
  chunk.rules.avoid = ServerId(3);
  EXPECT_EQ(chunk.Plan().target, ServerId(4));
  Case only({kGood, kGood, kFree});
  only.rules.avoid = ServerId(3);
  EXPECT_EQ(only.Plan().target, ServerId(3));
}

// The only servers there are hold it already: what counts for nothing makes room.
TEST(RepairPlan, InPlaceOfWhatCountsForNothing) {
  for (const Has has : {Has::kCorrupt, Has::kOld, Has::kHalf, Has::kUnfinished}) {
    Case chunk({kGood, kGood, {"r", Is::kLive, has}});
    const RepairPlan plan = chunk.Plan();
    ASSERT_EQ(plan.step, Step::kClone) << plan.reason;
    EXPECT_TRUE(plan.in_place);
    EXPECT_EQ(plan.target, ServerId(3));
  }
  Case chunk({kGood, kGood, {"r", Is::kLive, Has::kCorrupt}, kFree});
  EXPECT_EQ(chunk.Plan().target, ServerId(4));  // rather beside it
}

// The last good copy is never touched, nor anything that a clone order would not replace.
TEST(RepairPlan, NeverInPlaceOfWhatCounts) {
  for (const Has has : {Has::kUnreportedGood, Has::kOtherContent, Has::kLeaving, Has::kBetween}) {
    Case chunk({kGood, {"r", Is::kLive, has}});
    EXPECT_EQ(chunk.Plan().step, Step::kBlocked);
  }
  Case last({kGood, {"r", Is::kMissed, Has::kGood}});
  EXPECT_EQ(last.Plan().step, Step::kBlocked);
}

// HDFS-3256: with one rack there is nothing to spread over.
TEST(RepairPlan, AChunkInOneRackGetsACopyInAnother) {
  Case chunk({{"a", Is::kLive, Has::kGood}, {"a", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kNone}, {"a", Is::kLive, Has::kNone}}, 2);
  const RepairPlan plan = chunk.Plan();
  ASSERT_EQ(plan.step, Step::kClone);
  EXPECT_EQ(plan.priority, RepairPriority::kSpread);
  EXPECT_EQ(plan.target, ServerId(3));
  Case one_rack({{"a", Is::kLive, Has::kGood}, {"a", Is::kLive, Has::kGood}, {"a", Is::kLive, Has::kNone}}, 2);
  EXPECT_EQ(one_rack.Plan().step, Step::kNothing);
  chunk.server(3).free_bytes = 0;  // nobody fit: not worth a complaint
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
  Case single({{"a", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kNone}}, 1);
  EXPECT_EQ(single.Plan().step, Step::kNothing);
}

TEST(RepairPlan, ExcessLeavesTheMostCrowdedRackThereTheFullestServer) {
  Case chunk({{"a", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kGood}}, 2);
  chunk.server(1).free_bytes = 0;  // full, but alone in its rack
  chunk.server(3).free_bytes = 1 << 20;
  EXPECT_EQ(chunk.Plan().victim, ServerId(3));
  chunk.server(2).free_bytes = 1 << 10;
  EXPECT_EQ(chunk.Plan().victim, ServerId(2));
}

// F13: its order may have been lost. Until it has answered nobody else goes.
TEST(RepairPlan, WhoIsOnItsWayOutIsOrderedAgainBeforeAnybodyElse) {
  Case chunk({kGood, kGood, kGood, kGood, {"r", Is::kLive, Has::kLeaving}});
  EXPECT_EQ(chunk.Plan().victim, ServerId(5));
  Case enough({kGood, kGood, kGood, {"r", Is::kLive, Has::kLeaving}});
  EXPECT_EQ(enough.Plan().victim, ServerId(4));
  Case needed({kGood, kGood, {"r", Is::kLive, Has::kLeaving}});
  EXPECT_EQ(needed.Plan().step, Step::kBlocked);
}

CloneFacts Copy(uint64_t source, uint64_t target) {
  CloneFacts clone;
  clone.source = ServerId(source);
  clone.target = ServerId(target);
  clone.version = Version(kNow);
  clone.length = 1000;
  clone.digest = 77;
  return clone;
}

TEST(CloneWorth, IsWantedWhileTheGoalIsNotMetWithoutIt) {
  Case chunk({kGood, kGood, {"r", Is::kMissed, Has::kGood}, kFree});
  EXPECT_EQ(chunk.Judge(Copy(1, 4)), CloneWorth::kWanted);
  Case back({kGood, kGood, kGood, kFree});
  EXPECT_EQ(back.Judge(Copy(1, 4)), CloneWorth::kNotWanted);
  EXPECT_THAT(back.why, HasSubstr("there again"));
  Case returning({kGood, kGood, {"r", Is::kUnreported, Has::kGood}, kFree});  // it has yet to say that it has it
  EXPECT_EQ(returning.Judge(Copy(1, 4)), CloneWorth::kWanted);
  Case arrived({kGood, kGood, {"r", Is::kMissed, Has::kGood}, kGood});  // its answer is on the way
  EXPECT_EQ(arrived.Judge(Copy(1, 4)), CloneWorth::kWanted);
}

TEST(CloneWorth, IsNotWantedWhenTheChunkHasChanged) {
  const std::vector<At> places = {kGood, kGood, {"r", Is::kMissed, Has::kGood}, kFree};
  for (int i = 0; i < 6; ++i) {
    SCOPED_TRACE(i);
    Case chunk(places);
    if (i == 0) chunk.record.set_minted(kNow + 1);
    if (i == 1) chunk.record.set_sealed(false);
    if (i == 2) chunk.record.set_inode(0);
    if (i == 3) chunk.record.set_length(999);
    if (i == 4) chunk.record.set_digest(78);
    if (i == 5) {
      chunk.record.set_current(kNow + 1);
      chunk.record.set_minted(kNow + 1);
    }
    EXPECT_EQ(chunk.Judge(Copy(1, 4)), CloneWorth::kNotWanted);
    const bool same = IsCopyOf(chunk.record, Version(kNow), 1000, 77);
    EXPECT_EQ(same, i == 0);  // an attempt that commits nothing leaves the content as it is
  }
}

// baidu/bfs#200: not only when its time is over.
TEST(CloneWorth, IsPlannedAnewWhenItsSourceOrTargetIsLost) {
  Case chunk({kGood, kGood, {"r", Is::kMissed, Has::kGood}, kFree});
  EXPECT_EQ(chunk.Judge(Copy(1, 4), true, false), CloneWorth::kReplan);
  EXPECT_EQ(chunk.Judge(Copy(1, 4), false, true), CloneWorth::kReplan);
  Case rotten({{"r", Is::kLive, Has::kCorrupt}, kGood, {"r", Is::kMissed, Has::kGood}, kFree});
  EXPECT_EQ(rotten.Judge(Copy(1, 4)), CloneWorth::kReplan);
}

TEST(CloneWorth, OfAChunkInOneRackIsWantedUntilItIsSpread) {
  Case chunk({{"a", Is::kLive, Has::kGood}, {"a", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kNone}}, 2);
  CloneFacts clone = Copy(1, 3);
  clone.priority = RepairPriority::kSpread;
  EXPECT_EQ(chunk.Judge(clone), CloneWorth::kWanted);
  Case spread({{"a", Is::kLive, Has::kGood}, {"c", Is::kLive, Has::kGood}, {"b", Is::kLive, Has::kNone}}, 2);
  EXPECT_EQ(spread.Judge(clone), CloneWorth::kNotWanted);
}

}  // namespace
}  // namespace picket::test
