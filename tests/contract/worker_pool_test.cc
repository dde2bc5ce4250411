// The pool of threads for blocking calls: its order, and calls that do not return.
#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <memory>
#include <string>
#include <thread>

#include "common/env/posix/posix_env.h"

namespace picket::posix {
namespace {

class WorkerPoolTest : public testing::Test {
 protected:
  // Runs the loop until the task has ended.
  void Run(Task<> task) {
    env_.Spawn(ThenStop(std::move(task)));
    env_.Run();
  }
  // Returns when a call has begun that ends only when `end_` lets it.
  Task<> Hang() {
    pool_.Submit([hangs = hangs_, end = end_] {
      *hangs = true;
      end->wait();
    });
    while (!*hangs_) co_await env_.Sleep(1ms);
    EXPECT_GT(pool_.OldestCall(), 0ns);
  }
  Task<Status> Succeeds() {
    return pool_.Run<Status>([] { return Status(); });
  }
  Task<> CallBehindAHang(std::string* order) {
    co_await Hang();
    for (const char mark : {'a', 'b', 'c'}) pool_.Submit([order, mark] { order->push_back(mark); });
    co_await env_.Sleep(20ms);
    EXPECT_EQ(*order, "") << "a pool of one thread made two calls at a time";
    end_->count_down();
    const Status last = co_await Succeeds();
    EXPECT_TRUE(last);
  }
  Task<> GiveUpAndGoOn(std::string* order) {
    co_await Hang();
    pool_.Submit([order] { order->push_back('a'); });
    pool_.GiveUp(Error(Code::kIoError, "it hangs"));
    const Status refused = co_await Succeeds();
    EXPECT_FALSE(refused);
    end_->count_down();
    while (pool_.OldestCall() > 0ns) co_await env_.Sleep(1ms);
    const Status again = co_await Succeeds();
    EXPECT_TRUE(again);
  }

  PosixEnv env_{PosixOptions{.log_level = LogLevel::kError}};
  WorkerPool pool_{env_, env_.loop(), "test", 1};
  const std::shared_ptr<std::atomic<bool>> hangs_ = std::make_shared<std::atomic<bool>>(false);
  const std::shared_ptr<std::latch> end_ = std::make_shared<std::latch>(1);

 private:
  Task<> ThenStop(Task<> task) {
    co_await std::move(task);
    env_.RequestStop();
  }
};

TEST_F(WorkerPoolTest, CallsWaitForAThreadAndKeepTheirOrder) {
  std::string order;
  Run(CallBehindAHang(&order));
  EXPECT_EQ(order, "abc");
}

TEST_F(WorkerPoolTest, WhatIsGivenUpNeverRunsAndThePoolRecovers) {
  std::string order;
  Run(GiveUpAndGoOn(&order));
  EXPECT_EQ(order, "");
}

TEST_F(WorkerPoolTest, StopLeavesACallBehindThatHangs) {
  Run(Hang());
  pool_.Stop(1ms);
  EXPECT_GT(pool_.OldestCall(), 0ns);
  end_->count_down();
}

TEST_F(WorkerPoolTest, StopWithoutALimitWaitsForTheCall) {
  Run(Hang());
  const std::jthread later([end = end_] {
    std::this_thread::sleep_for(10ms);
    end->count_down();
  });
  pool_.Stop();
  EXPECT_EQ(pool_.OldestCall(), 0ns);
}

}  // namespace
}  // namespace picket::posix
