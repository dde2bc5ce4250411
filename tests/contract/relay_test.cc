// Blocking calls that the loop's thread makes itself: which ones, and that nothing waits for one that hangs.
#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <memory>
#include <string>
#include <thread>

#include "common/env/posix/posix_env.h"

namespace picket::posix {
namespace {

class RelayTest : public testing::Test {
 protected:
  // Runs the loop until the task has ended.
  void Run(Task<> task) {
    env_.Spawn(ThenStop(std::move(task)));
    env_.Run();
  }
  // Whether the loop's thread made the call. A busy machine may let the stand-in have the loop at any time.
  Task<bool> CallsItself(Takes takes = Takes::kUsual, Nanos lasts = 0ns) {
    const auto asking = std::this_thread::get_id();
    auto work = [asking, lasts] {
      std::this_thread::sleep_for(lasts);
      return std::this_thread::get_id() == asking;
    };
    co_return co_await pool_.Run<bool>(std::move(work), takes);
  }
  // A call that has begun on the loop's thread, and returns when `end` lets it.
  Task<> Hang(std::shared_ptr<std::latch> end) {
    for (bool hung = false; !hung;) {
      auto work = [this, end, asking = std::this_thread::get_id()] {
        if (std::this_thread::get_id() != asking) return Status(Fail(Code::kUnavailable, "by a worker"));
        hangs_ = true;
        end->wait();
        return Status();
      };
      const Status made = co_await pool_.Run<Status>(std::move(work));
      hung = made || made.error().code != Code::kUnavailable;
    }
    hangs_ = false;
  }
  Task<> Until(const std::atomic<bool>* flag, bool value) {
    while (*flag != value) co_await env_.Sleep(1ms);
  }

  PosixEnv env_{PosixOptions{.log_level = LogLevel::kError}};
  WorkerPool pool_{env_, env_.loop(), "test", 1};
  std::atomic<bool> hangs_ = false;
  const std::shared_ptr<std::latch> end_ = std::make_shared<std::latch>(1);

  Task<> CountOwn(int calls, int* own, Takes takes = Takes::kUsual, Nanos lasts = 0ns, bool crowd = false) {
    for (int i = 0; i < calls; ++i) {
      if (crowd) env_.loop().solitude().Crowded();
      if (co_await CallsItself(takes, lasts)) ++*own;
    }
  }
  Task<> OnASlowDisk(int* own) {
    co_await CallsItself(Takes::kUsual, 4ms);
    for (int i = 0; i < 8; ++i) {
      co_await CountOwn(5, own);
      co_await CountOwn(1, own, Takes::kUsual, 4ms);
    }
  }
  Task<> GoOnBesideAHang(int* own_afterwards) {
    env_.Spawn(Hang(end_));
    co_await Until(&hangs_, true);  // timers go on
    end_->count_down();
    co_await Until(&hangs_, false);
    co_await CountOwn(100, own_afterwards);
  }
  Task<> CallBehindAHang(std::atomic<bool>* ran) {
    env_.Spawn(Hang(end_));
    co_await Until(&hangs_, true);
    pool_.Submit([ran] { *ran = true; });
    co_await env_.Sleep(20ms);
    EXPECT_FALSE(*ran) << "a pool of one thread made two calls at a time";
    end_->count_down();
    co_await Until(ran, true);
  }
  // The call is made when this is started, as the first of its turn or behind others.
  Task<> Note(std::string* order, char mark, Takes takes = Takes::kUsual, Nanos lasts = 0ns) {
    auto work = [order, mark, lasts] {
      std::this_thread::sleep_for(lasts);
      order->push_back(mark);
      return true;
    };
    co_await pool_.Run<bool>(std::move(work), takes);
  }
  Task<> SubmitNote(std::string* order, char mark) {
    pool_.Submit([order, mark] { order->push_back(mark); });
    co_return;
  }
  Task<> CallInOrder(std::string* order) {
    env_.Spawn(Note(order, 'a'));
    env_.Spawn(SubmitNote(order, 'b'));
    co_await env_.Sleep(5ms);
    env_.Spawn(Note(order, 'c'));
    env_.Spawn(Note(order, 'd', Takes::kLong, 20ms));
    co_await env_.Sleep(5ms);
    co_await Note(order, 'e');
  }
  Task<Status> Succeeds() { return pool_.Run<Status>([] { return Status(); }); }
  Task<> GiveUpNow() {
    pool_.GiveUp(Error(Code::kIoError, "it hangs"));
    co_return;
  }
  Task<> GiveUpWhatIsOffered(std::string* order) {
    env_.Spawn(Note(order, 'a'));
    env_.Spawn(GiveUpNow());
    co_await env_.Sleep(5ms);
    co_await Note(order, 'b');
  }
  Task<> GiveUpAndGoOn() {
    env_.Spawn(Hang(end_));
    co_await Until(&hangs_, true);
    co_await GiveUpNow();
    const Status refused = co_await Succeeds();
    EXPECT_FALSE(refused);
    end_->count_down();
    while (pool_.OldestCall() > 0ns) co_await env_.Sleep(1ms);
    const Status again = co_await Succeeds();
    EXPECT_TRUE(again);
  }
  Task<> LeaveAHang() {
    env_.Spawn(Hang(end_));
    co_await Until(&hangs_, true);
    EXPECT_GT(pool_.OldestCall(), 0ns);
  }

 private:
  Task<> ThenStop(Task<> task) {
    co_await std::move(task);
    env_.RequestStop();
  }
};

TEST_F(RelayTest, ALoneCallIsMadeByTheLoopsThread) {
  int own = 0;
  Run(CountOwn(100, &own));
  EXPECT_GT(own, 0);
}

TEST_F(RelayTest, NoneInACrowd) {
  int own = 0;
  Run(CountOwn(100, &own, Takes::kUsual, 0ns, /*crowd=*/true));
  EXPECT_EQ(own, 0);
}

TEST_F(RelayTest, NoneThatTakesLong) {
  int own = 0;
  Run(CountOwn(100, &own, Takes::kLong));
  EXPECT_EQ(own, 0);
}

TEST_F(RelayTest, NoneOnASlowDisk) {
  int own = 0;
  Run(OnASlowDisk(&own));
  EXPECT_EQ(own, 0);
}

TEST_F(RelayTest, TheLoopGoesOnWhileItsCallHangsAndComesBackAfterwards) {
  int own = 0;
  Run(GoOnBesideAHang(&own));
  EXPECT_GT(own, 0);
}

TEST_F(RelayTest, ItsCallCountsAmongThoseOfThePool) {
  std::atomic<bool> ran = false;
  Run(CallBehindAHang(&ran));
}

TEST_F(RelayTest, CallsKeepTheirOrder) {
  std::string order;
  Run(CallInOrder(&order));
  EXPECT_EQ(order, "abcde");
}

TEST_F(RelayTest, AnOfferedCallThatIsGivenUpIsNeverMade) {
  std::string order;
  Run(GiveUpWhatIsOffered(&order));
  EXPECT_EQ(order, "b");
}

TEST_F(RelayTest, ItsCallIsGivenUpAsAWorkersIs) { Run(GiveUpAndGoOn()); }

TEST_F(RelayTest, TheLoopEndsWhileItsCallHangsAndThePoolLeavesThatBehind) {
  Run(LeaveAHang());
  pool_.Stop(1ms);
  EXPECT_TRUE(hangs_);
  end_->count_down();
}

TEST_F(RelayTest, ThePoolWaitsForItAsForAWorker) {
  Run(LeaveAHang());
  const std::jthread later([end = end_] {
    std::this_thread::sleep_for(10ms);
    end->count_down();
  });
  pool_.Stop();
  EXPECT_EQ(pool_.OldestCall(), 0ns);
}

}  // namespace
}  // namespace picket::posix
