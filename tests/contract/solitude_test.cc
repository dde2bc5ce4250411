#include "common/env/posix/solitude.h"

#include <gtest/gtest.h>

namespace picket::posix {
namespace {

class SolitudeTest : public testing::Test {
 protected:
  // So many waits for an event that comes after that time; how many of them began with polling.
  int Wait(int waits, Nanos lasts) {
    int polls = 0;
    for (int i = 0; i < waits; ++i, now_ += lasts) {
      if (!solitude_.Waits(now_)) continue;
      ++polls;
      solitude_.Polled(lasts < Solitude::kPollFor, now_, now_ + std::min(lasts, Solitude::kPollFor));
    }
    return polls;
  }
  Solitude solitude_;
  Mono now_{1s};
};

TEST_F(SolitudeTest, PollsForQuickAnswers) { EXPECT_EQ(Wait(1000, 20us), 1000); }

TEST_F(SolitudeTest, HardlyPollsForSlowOnesAndFindsBack) {
  EXPECT_LT(Wait(10'000, 500us), 100);
  EXPECT_GT(Wait(1000, 20us), 700);
}

TEST_F(SolitudeTest, ASlowAnswerNowAndThenChangesNothing) {
  for (int i = 0; i < 100; ++i) EXPECT_EQ(Wait(4, 20us) + Wait(1, 500us), 5);
}

TEST_F(SolitudeTest, InACrowdItNeitherPollsNorIsAlone) {
  for (int i = 0; i < 100; ++i) {
    solitude_.Crowded();
    EXPECT_EQ(Wait(3, 20us), 0);
    EXPECT_FALSE(solitude_.alone());
  }
  Wait(100, 20us);
  EXPECT_TRUE(solitude_.alone());
}

TEST_F(SolitudeTest, ARequestIsACrowdOnlyWhileAnotherWaitsForTheDisk) {
  solitude_.Asked();
  solitude_.CallBegins();
  solitude_.CallEnds();
  solitude_.Asked();
  EXPECT_TRUE(solitude_.alone());
  solitude_.CallBegins();
  solitude_.Asked();
  EXPECT_FALSE(solitude_.alone());
}

TEST_F(SolitudeTest, AStreamIsNotPolledFor) {
  solitude_.Streams();
  EXPECT_EQ(Wait(10, 20us), 0);
  EXPECT_TRUE(solitude_.alone());
}

TEST_F(SolitudeTest, BesideABusyNeighbourItLosesLittleTime) {
  constexpr Nanos kSlice = 3ms;
  for (const Nanos between_calls : {Nanos(50us), Nanos(20ms)}) {
    Solitude solitude;
    Nanos lost{};
    for (const Mono end = now_ + 10s; now_ < end; now_ += between_calls) {
      if (!solitude.Waits(now_)) continue;
      solitude.Polled(true, now_, now_ + kSlice);
      now_ += kSlice;
      lost += kSlice;
    }
    EXPECT_LT(lost, 50ms);
  }
}

TEST_F(SolitudeTest, ASingleStallIsSoonForgotten) {
  solitude_.Polled(true, now_ - 3ms, now_);
  EXPECT_GT(Wait(1000, 20us), 800);
}

}  // namespace
}  // namespace picket::posix
