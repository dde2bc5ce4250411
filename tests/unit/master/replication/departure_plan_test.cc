// What a server that is to go is needed for, and what repair and grants make of servers that are not in service.
#include "master/upkeep/replication/departure_plan.h"

#include "master/writing/leases/grant_plan.h"

#include <gmock/gmock.h>

#include "tests/unit/master/repair_case.h"

namespace picket::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using Step = RepairPlan::Step;

constexpr At kMissed{"r", Is::kMissed, Has::kGood};

struct DutyRow {
  const char* what;
  std::vector<At> places;  // the first server's duty is tested
  Duty duty;
  std::string needed;      // a part of the reason; empty: it is not needed
  uint32_t goal = 3;
};

TEST(NeededFor, SealedChunks) {
  const std::vector<DutyRow> rows = {
      {"its goal is elsewhere", {kGood, kGood, kGood, kGood}, Duty::kLeaving, ""},
      {"one is lacking", {kGood, kGood, kGood, kFree}, Duty::kLeaving, "2 of 3"},
      {"one is on a dead server", {kGood, kGood, kGood, kMissed}, Duty::kLeaving, "2 of 3"},
      {"one is on a server that may come back", {kGood, kGood, kGood, {"r", Is::kSuspect, Has::kGood}}, Duty::kLeaving, "2 of 3"},
      {"one is not reported now", {kGood, kGood, kGood, {"r", Is::kLive, Has::kUnreportedGood}}, Duty::kLeaving, "2 of 3"},
      {"one is corrupt", {kGood, kGood, kGood, {"r", Is::kLive, Has::kCorrupt}}, Duty::kLeaving, "2 of 3"},
      {"one is being deleted", {kGood, kGood, kGood, {"r", Is::kLive, Has::kLeaving}}, Duty::kLeaving, "2 of 3"},
      {"it has the only one", {kGood, kFree}, Duty::kLeaving, "0 of 1", 1},
      {"it has none", {kFree, kGood, kGood}, Duty::kLeaving, ""},
      {"its own counts for nothing", {{"r", Is::kLive, Has::kOld}, kGood, kGood}, Duty::kLeaving, ""},
      {"its own is between two sets", {{"r", Is::kLive, Has::kBetween}, kGood}, Duty::kLeaving, "1 of 3"},
      // HDFS-17658 and its like: what nobody has heard of may be there.
      {"it is dead, and may have one", {{"r", Is::kDead, Has::kNone}, kGood, kGood}, Duty::kLeaving, "2 of 3"},
      {"it is dead, and nothing lacks", {{"r", Is::kDead, Has::kNone}, kGood, kGood, kGood}, Duty::kLeaving, ""},
      {"it has not reported all", {{"r", Is::kUnreported, Has::kNone}, kGood, kGood}, Duty::kLeaving, "2 of 3"},
      {"away for a while: enough to write", {kGood, kGood, kGood}, Duty::kMaintenance, ""},
      {"away for a while: too few to write", {kGood, kGood, kMissed}, Duty::kMaintenance, "1 of 2"},
      {"away for a while: the only one", {kGood, kFree}, Duty::kMaintenance, "0 of 1", 1},
  };
  for (const DutyRow& row : rows) {
    SCOPED_TRACE(row.what);
    Case chunk(row.places, row.goal);
    chunk.server(1).duty = row.duty;
    const std::string reason = NeededFor(chunk.Facts(), ServerId(1));
    if (row.needed.empty()) {
      EXPECT_EQ(reason, "");
    } else {
      EXPECT_THAT(reason, HasSubstr(row.needed));
    }
  }
}

TEST(NeededFor, WhatCountsOnServersThatAreNotInService) {
  Case chunk({kGood, kGood, kGood, kGood});
  chunk.server(1).duty = chunk.server(2).duty = Duty::kLeaving;
  EXPECT_THAT(NeededFor(chunk.Facts(), ServerId(1)), HasSubstr("2 of 3"));  // the other one leaves too
  chunk.server(2).duty = Duty::kMaintenance;
  EXPECT_EQ(NeededFor(chunk.Facts(), ServerId(1)), "");  // that one returns
  chunk = Case({kGood, kGood, kGood});
  chunk.server(1).duty = chunk.server(2).duty = Duty::kMaintenance;
  EXPECT_THAT(NeededFor(chunk.Facts(), ServerId(1)), HasSubstr("1 of 2"));  // both may be away at once
}

TEST(NeededFor, AMemberOfAnOpenChunk) {
  Case chunk({kGood, kGood, kGood, kGood});
  chunk.server(1).duty = Duty::kLeaving;
  chunk.record.set_sealed(false);
  EXPECT_EQ(NeededFor(chunk.Facts(), ServerId(1)), "");
  chunk.record.add_members()->set_server(1);
  EXPECT_THAT(NeededFor(chunk.Facts(), ServerId(1)), HasSubstr("being written"));
}

TEST(NeededFor, WhatNobodyMayTouch) {
  Case chunk({kGood, kGood, kGood, kGood});
  chunk.server(1).duty = Duty::kLeaving;
  chunk.record.set_minted(kNow + 1);
  EXPECT_THAT(NeededFor(chunk.Facts(), ServerId(1)), HasSubstr("reopened"));
  chunk.record.set_integrity(true);
  EXPECT_THAT(NeededFor(chunk.Facts(), ServerId(1)), HasSubstr("frozen"));
  chunk.record.set_inode(0);
  EXPECT_EQ(NeededFor(chunk.Facts(), ServerId(1)), "");  // garbage
  chunk.replicas[0].worth = Worth::kAhead;
  EXPECT_THAT(NeededFor(chunk.Facts(), ServerId(1)), HasSubstr("adopt"));
}

// ---- repair ----------------------------------------------------------------------------------------

TEST(RepairOfDuties, WhatLeavesIsASourceAndNothingElse) {
  Case chunk({kGood, kGood, kGood, kFree});
  chunk.server(1).duty = Duty::kLeaving;
  chunk.server(2).copies_out = chunk.server(3).copies_out = 1;
  const RepairPlan plan = chunk.Plan();
  ASSERT_EQ(plan.step, Step::kClone) << plan.reason;
  EXPECT_EQ(plan.priority, RepairPriority::kBelowGoal);  // all three are left
  EXPECT_EQ(plan.source, ServerId(1));
  EXPECT_EQ(plan.target, ServerId(4));
  chunk = Case({kGood, kFree}, 1);
  chunk.server(1).duty = Duty::kLeaving;
  EXPECT_EQ(chunk.Plan().target, ServerId(2));
}

TEST(RepairOfDuties, NothingIsCopiedToAServerThatIsNotInService) {
  for (const Duty duty : {Duty::kLeaving, Duty::kLetGo, Duty::kMaintenance}) {
    Case chunk({kGood, kGood, kFree});
    chunk.server(3).duty = duty;
    EXPECT_EQ(chunk.Plan().step, Step::kBlocked);
    CloneFacts clone;
    clone.source = ServerId(1);
    clone.target = ServerId(3);
    clone.version = Version(kNow);
    clone.length = 1000;
    clone.digest = 77;
    EXPECT_EQ(chunk.Judge(clone), CloneWorth::kReplan);
    chunk.server(3).duty = Duty::kInService;
    EXPECT_EQ(chunk.Judge(clone), CloneWorth::kWanted);
  }
}

// Its replicas are no excess, and those in service are none because of them.
TEST(RepairOfDuties, NothingIsRemovedBecauseOfWhatLeaves) {
  Case chunk({kGood, kGood, kGood, kGood});
  ASSERT_EQ(chunk.Plan().step, Step::kRemove);
  for (const Duty duty : {Duty::kLeaving, Duty::kLetGo, Duty::kMaintenance}) {
    chunk.server(1).duty = duty;
    EXPECT_EQ(chunk.Plan().step, Step::kNothing);
  }
}

TEST(RepairOfDuties, MaintenanceIsToleratedAsLongAsAWriteIsPossible) {
  Case chunk({kMissed, kGood, kGood, kFree});
  ASSERT_EQ(chunk.Plan().step, Step::kClone);
  chunk.server(1).duty = Duty::kMaintenance;
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
  Case one_left({kMissed, kGood, kMissed, kFree, kFree});
  one_left.server(1).duty = Duty::kMaintenance;
  const RepairPlan plan = one_left.Plan();
  EXPECT_EQ(plan.step, Step::kClone);
  EXPECT_EQ(plan.priority, RepairPriority::kLastCopy);
}

// After the master's restart nobody knows what a server has that is away.
TEST(RepairOfDuties, AMaintainedServerThatWasNotSeenMayHaveTheChunk) {
  Case chunk({{"r", Is::kMissed, Has::kNone}, kGood, kGood, kFree});
  chunk.server(1).duty = Duty::kMaintenance;
  EXPECT_EQ(chunk.Plan().step, Step::kClone);  // it has said that it has none
  chunk.server(1).unseen = true;
  EXPECT_EQ(chunk.Plan().step, Step::kNothing);
}

// ---- grants ----------------------------------------------------------------------------------------

TEST(LeaveOut, EverybodyOutOfServiceWhoCanBeSpared) {
  const GrantParticipant in{ServerId(1), Duty::kInService, true}, in2{ServerId(2), Duty::kInService, true},
      out{ServerId(3), Duty::kLeaving, true}, out2{ServerId(4), Duty::kMaintenance, true},
      down{ServerId(5), Duty::kInService, false}, gone{ServerId(6), Duty::kLetGo, true};
  EXPECT_THAT(LeaveOut({in, in2, down}, 0, 2), IsEmpty());
  EXPECT_THAT(LeaveOut({in, in2, out}, 0, 2), ElementsAre(ServerId(3)));
  EXPECT_THAT(LeaveOut({in, out, out2}, 1, 2), ElementsAre(ServerId(3), ServerId(4)));
  EXPECT_THAT(LeaveOut({in, out, out2}, 0, 2), ElementsAre(ServerId(4)));  // one is needed to write
  EXPECT_THAT(LeaveOut({down, out, out2}, 5, 2), ElementsAre(ServerId(4)));  // one is needed as the source
  EXPECT_THAT(LeaveOut({out}, 5, 1), IsEmpty());
  EXPECT_THAT(LeaveOut({in, gone}, 0, 2), ElementsAre(ServerId(6)));  // never again
}

TEST(MayBeMember, WhoJoinsIsInServiceAndWhoWasLetGoIsOut) {
  for (const bool joins : {false, true}) {
    EXPECT_TRUE(MayBeMember(Duty::kInService, joins));
    EXPECT_EQ(MayBeMember(Duty::kLeaving, joins), !joins);
    EXPECT_EQ(MayBeMember(Duty::kMaintenance, joins), !joins);
    EXPECT_FALSE(MayBeMember(Duty::kLetGo, joins));
  }
}

}  // namespace
}  // namespace picket::test
