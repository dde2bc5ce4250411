#include "client/core/read/race_policy.h"

#include <gtest/gtest.h>

namespace picket {
namespace {

constexpr Mono kRaceStart{100s};

// One request has been running for that long, and there is another replica.
RaceFacts RaceAfter(Nanos waited) {
  RaceFacts race;
  race.now = kRaceStart + waited;
  race.deadline = kRaceStart + 9s;
  race.running = 1;
  race.oldest_asked_at = race.asked_at = race.heard_at = kRaceStart;
  race.untried = race.timed = race.may_hedge = true;
  return race;
}

TEST(RacePolicy, AsksTheNextAfterAFailureUntilNoneIsLeft) {
  RaceFacts race = RaceAfter(1ms);
  race.refused = true;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kAskNext);
  race.untried = false;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kWait);
  race.running = 0;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kGiveUp);
}

TEST(RacePolicy, ToleratesLongerSilenceFromCodedChunksAndBusyServers) {
  EXPECT_EQ(NextRaceStep(RaceAfter(0s)).until, kRaceStart + 1s);
  RaceFacts race = RaceAfter(1s);
  race.may_hedge = false;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kAskSilent);
  race.coded = true;
  EXPECT_EQ(NextRaceStep(race).until, kRaceStart + 3s);
  race.backlog = 2s;
  EXPECT_EQ(NextRaceStep(race).until, kRaceStart + 4s);
  race.running = 2;
  EXPECT_EQ(NextRaceStep(race).until, race.deadline);
}

TEST(RacePolicy, HedgesWhenMuchSlowerThanTheQuickest) {
  RaceFacts race = RaceAfter(40ms);
  race.quickest = 10ms;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kAskHedge);
  race.large = true;
  race.backlog = 100ms;
  EXPECT_EQ(NextRaceStep(race).until, kRaceStart + 200ms);
  race.review_at = kRaceStart + 200ms;
  race.backlog = 0s;
  EXPECT_EQ(NextRaceStep(race).until, race.review_at);
}

TEST(RacePolicy, WaitsLongerForAThirdServerIfTheSecondWasNoQuicker) {
  for (const auto& [withdrew, hedge_after] : {std::pair(false, 8s), std::pair(true, 64s)}) {
    RaceFacts race = RaceAfter(hedge_after - 1ms);
    race.deadline = Mono::max();
    race.heard_at = race.now;
    race.withdrew = withdrew;
    EXPECT_EQ(NextRaceStep(race).action, RaceStep::kWait);
    race.now += 1ms;
    EXPECT_EQ(NextRaceStep(race).action, RaceStep::kAskHedge);
  }
}

TEST(RacePolicy, RescuesOnlyToAServerWithRoom) {
  RaceFacts race = RaceAfter(500ms);
  race.may_hedge = false;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kWait);
  race.predicted_next = 50ms;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kAskRescue);
  race.predicted_here = 200ms;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kWait);
}

TEST(RacePolicy, WaitsBeyondTheDeadlineOnlyForAServerThatAnswersProbes) {
  RaceFacts race = RaceAfter(9s);
  race.untried = false;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kWait);
  EXPECT_EQ(NextRaceStep(race).until, race.now + 1s);
  race.oldest_asked_at = race.now - 1s;
  EXPECT_EQ(NextRaceStep(race).action, RaceStep::kGiveUp);
}

}  // namespace
}  // namespace picket
