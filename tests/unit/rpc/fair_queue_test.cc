#include "common/rpc/fair_queue.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "common/obs/slow_disk.h"
#include "common/rpc/user_load.h"

namespace picket {
namespace {

class FairQueueTest : public testing::Test {
 protected:
  void Add(const std::string& user, int count) {
    for (int i = 0; i < count; ++i) queue_.Push(queue_.Of(user), user);
  }
  // Each user sends a new request for each one that is served. Returns the seconds that each user got.
  std::map<std::string, double> Serve(Nanos duration, const std::map<std::string, Nanos>& costs) {
    std::map<std::string, double> seconds;
    for (const Mono end = now_ + duration; now_ < end;) {
      now_ = std::max(now_, queue_.NextDue());
      const std::string user = queue_.Pop(now_).value();
      now_ += costs.at(user);
      queue_.Charge(*queue_.Of(user), costs.at(user), now_);
      seconds[user] += std::chrono::duration<double>(costs.at(user)).count();
      Add(user, 1);
    }
    return seconds;
  }

  FairQueue<std::string> queue_;
  Mono now_;
};

TEST_F(FairQueueTest, SharesFollowWeightsAndNotTheNumberOrSizeOfRequests) {
  queue_.SetLimits({{"cy", {.weight = 2}}});
  Add("ann", 100);
  Add("bob", 1);
  Add("cy", 1);
  auto seconds = Serve(20s, {{"ann", 20ms}, {"bob", 1ms}, {"cy", 5ms}});
  EXPECT_NEAR(seconds["ann"], 5, 0.1);
  EXPECT_NEAR(seconds["bob"], 5, 0.1);
  EXPECT_NEAR(seconds["cy"], 10, 0.1);
}

TEST_F(FairQueueTest, ANewcomerGoesFirstButDoesNotMakeUpForThePast) {
  Add("ann", 32);
  Serve(1min, {{"ann", 10ms}});
  Add("bob", 32);
  EXPECT_EQ(queue_.Pop(now_), "bob");
  EXPECT_NEAR(Serve(1s, {{"ann", 10ms}, {"bob", 10ms}})["ann"], 0.5, 0.05);
}

TEST_F(FairQueueTest, ACapOfTimeHoldsOnAnIdleResource) {
  queue_.SetLimits({{"ann", {.busy = 0.2}}});
  Add("ann", 32);
  EXPECT_NEAR(Serve(10s, {{"ann", 10ms}})["ann"], 2, 0.05);
  EXPECT_TRUE(queue_.TryStart(*queue_.Of("bob"), now_));
  queue_.Push(queue_.Of("ann"), "step", FairQueue<std::string>::Kind::kStep);
  EXPECT_EQ(queue_.Pop(now_), "step");
  EXPECT_EQ(queue_.Pop(now_), std::nullopt);
}

TEST_F(FairQueueTest, AveragesRiseAndAccountsAreForgotten) {
  Add("ann", 1);
  Serve(5min, {{"ann", 100ms}});
  const UserUsage usage = DecodeLoad(EncodeLoad(queue_.Usage(now_))).at(0);
  EXPECT_NEAR(usage.busy_1m, 1, 0.02);
  EXPECT_NEAR(usage.requests_1m, 10, 0.2);
  EXPECT_NEAR(usage.busy_15m, 0.28, 0.01);
  EXPECT_EQ(usage.waiting, 1U);
  queue_.RemoveIf([](const std::string&) { return true; });
  EXPECT_TRUE(queue_.Usage(now_ + 5h).empty());
}

TEST_F(FairQueueTest, AFloodOfNamesIsBoundedAndHidesNoCap) {
  queue_.SetLimits({{"ann", {.held = 3}}});
  for (size_t i = 0; i < UserAccounts::kMaxUsers; ++i) queue_.Of(std::to_string(i));
  EXPECT_EQ(queue_.Of("bob")->user(), UserAccounts::kOthers);
  EXPECT_EQ(queue_.Of("ann")->limit().held, 3U);
}

TEST(SlowDiskTest, OnlyLastingSlownessCounts) {
  SlowDisk disk;
  Mono now;
  const auto slowness_after = [&](int requests, Nanos each) {
    for (int i = 0; i < requests; ++i) disk.Note(each, now += each);
    return disk.Slowness(now);
  };
  EXPECT_FALSE(slowness_after(3000, 20ms));
  EXPECT_FALSE(slowness_after(1, 2min));
  EXPECT_FALSE(slowness_after(3000, 20ms));
  EXPECT_EQ(slowness_after(150, 300ms), Nanos(300ms));
  EXPECT_FALSE(disk.Slowness(now + 1h));
  EXPECT_FALSE(slowness_after(1000, 20ms));
}

}  // namespace
}  // namespace picket
