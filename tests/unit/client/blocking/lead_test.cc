// One thread at a time, no call forgotten, and never nobody for long.
#include "client/blocking/lead.h"

#include <gtest/gtest.h>

#include <csignal>
#include <deque>
#include <latch>
#include <thread>
#include <vector>

#include "common/env/posix/wake.h"

namespace picket::client {
namespace {

// In place of an event loop. `served` is no atomic: a thread sanitizer sees two that have the lead.
class Loop {
 public:
  Loop() : thread_([this] { Serve(); }) {}
  ~Loop() {
    lead.Stop();
    thread_.join();
  }

  void Call() {
    if (lead.TakeOrFollow()) {
      ++served;
      lead.Leave(/*busy=*/served % 16 == 0);
    } else {
      Wait();
    }
  }
  void CallAhead() {
    lead.Follow();
    Wait();
  }

  Lead lead;
  uint64_t served = 0;

 private:
  void Wait() {
    posix::Wake answered;
    {
      const std::lock_guard lock(mutex_);
      posted_.push_back(&answered);
    }
    ready_.notify_one();
    answered.Wait();
  }
  void Serve() {
    while (lead.Await()) {
      while (!lead.TryFree()) {
        std::unique_lock lock(mutex_);
        ready_.wait(lock, [this] { return !posted_.empty(); });
        posix::Wake* const answered = posted_.front();
        posted_.pop_front();
        lock.unlock();
        ++served;
        lead.Served();
        posix::Wake::Set({&answered, 1});
      }
    }
  }

  std::mutex mutex_;
  std::condition_variable ready_;
  std::deque<posix::Wake*> posted_;
  std::thread thread_;
};

TEST(LeadTest, EveryCallIsServedByOneThreadAtATime) {
  constexpr uint64_t kCallers = 8;
  constexpr uint64_t kCalls = 2000;
  Loop loop;
  {
    std::vector<std::jthread> callers;
    for (uint64_t caller = 0; caller < kCallers; ++caller) {
      callers.emplace_back([&loop, caller] {
        for (uint64_t i = 0; i < kCalls; ++i) (caller + i) % 8 == 0 ? loop.CallAhead() : loop.Call();
      });
    }
  }
  loop.CallAhead();
  EXPECT_EQ(loop.served, kCallers * kCalls + 1);
}

// However long a caller had it: the own thread looks often at first, and then waits to be told.
TEST(LeadTest, WhatCallersLeaveFallsToTheOwnThread) {
  for (const int looks : {0, 1, 10}) {
    Lead lead;
    ASSERT_TRUE(lead.TakeOrFollow());
    std::thread own([&lead] {
      EXPECT_TRUE(lead.Await());
      EXPECT_TRUE(lead.TryFree());
    });
    std::this_thread::sleep_for(looks * Lead::kLook);
    lead.Leave(/*busy=*/false);
    own.join();
    EXPECT_TRUE(lead.TakeOrFollow());
  }
}

TEST(LeadTest, WhileSomebodyFollowsItIsNotFree) {
  Lead lead;
  ASSERT_TRUE(lead.TakeOrFollow());
  EXPECT_FALSE(lead.TakeOrFollow());
  lead.Leave(/*busy=*/false);
  EXPECT_TRUE(lead.Await());
  EXPECT_FALSE(lead.TryFree());
  lead.Served();
  EXPECT_TRUE(lead.TryFree());
  lead.Stop();
  EXPECT_FALSE(lead.Await());
}

TEST(Wake, OfManyThreadsThoseGoOnThatAreNamed) {
  constexpr size_t kThreads = 100, kFirst = 45;
  std::vector<posix::Wake*> wakes(kThreads);
  std::latch made(kThreads);
  std::atomic<size_t> gone_on = 0;
  std::vector<std::jthread> threads;
  for (posix::Wake*& place : wakes) {
    threads.emplace_back([&] {
      posix::Wake wake;
      place = &wake;
      made.count_down();
      wake.Wait();
      ++gone_on;
    });
  }
  made.wait();
  posix::Wake::Set(std::span(wakes).first(kFirst));
  for (size_t i = 0; i < kFirst; ++i) threads[i].join();
  EXPECT_EQ(gone_on, kFirst);
  posix::Wake::Set(std::span(wakes).subspan(kFirst));
}

TEST(Wake, AWaitingThreadRunsSignalHandlers) {
  static std::atomic<bool> handled;
  handled = false;
  struct sigaction action = {}, previous = {};
  action.sa_handler = [](int) { handled = true; };
  action.sa_flags = SA_RESTART;
  ASSERT_EQ(sigaction(SIGUSR1, &action, &previous), 0);
  posix::Wake wake;
  std::thread sender([waiting = &wake, waiter = pthread_self()] {
    for (int attempt = 0; attempt < 300 && !handled; ++attempt) {
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
      pthread_kill(waiter, SIGUSR1);
    }
    EXPECT_TRUE(handled);
    posix::Wake::Set({&waiting, 1});
  });
  wake.Wait();
  sender.join();
  sigaction(SIGUSR1, &previous, nullptr);
}

}  // namespace
}  // namespace picket::client
