// Much work that is ready at once must not keep the loop from its timers, which renew a master's lease.
#include <gtest/gtest.h>

#include <atomic>
#include <thread>

#include "common/env/sync.h"
#include "common/rpc/client.h"
#include "common/rpc/server.h"
#include "tests/contract/posix_fixture.h"

namespace picket::contract {
namespace {

constexpr int kSlowItems = 60;

TEST(Turns, EndBeforeManySlowFunctionsHaveRun) {
  PosixFixture fixture;
  int ran = 0;
  for (int i = 0; i < kSlowItems; ++i) {
    fixture.posix().Post([&ran] {
      ++ran;
      std::this_thread::sleep_for(2ms);
    });
  }
  for (int turn = 0; turn < 1000 && ran < kSlowItems; ++turn) {
    const int before = ran;
    fixture.posix().RunOnce(0ns);
    EXPECT_LE(ran - before, 4);
  }
  EXPECT_EQ(ran, kSlowItems);
}

Task<> CountTicks(Env* env, std::atomic<int>* ticks, bool* ordinary_ran) {
  while (*ticks < 3) {
    co_await env->Sleep(1ms);
    ++*ticks;
  }
  env->CallOrdinary([ordinary_ran] { *ordinary_ran = true; });
  co_await env->EndVital();
  EXPECT_FALSE(env->parked());
}

TEST(ParkedSteps, LetOnlyVitalTasksRun) {
  for (const bool in_timer : {false, true}) {
    PosixFixture fixture;
    PosixEnv& env = fixture.posix();
    std::atomic<int> ticks = 0;
    bool posted = false, fired = false, called = false;
    const auto await_ticks = [&ticks] {
      for (int i = 0; i < 60'000 && ticks < 3; ++i) std::this_thread::sleep_for(1ms);
    };
    const auto step = [&] {
      env.Post([&posted] { posted = true; });
      env.At(env.Now(), [&fired] { fired = true; });
      env.SpawnVital(CountTicks(&env, &ticks, &called));
      env.loop().Park(await_ticks, 1h);
      EXPECT_EQ(ticks, 3);
      EXPECT_FALSE(posted || fired || called);
    };
    if (in_timer) env.At(env.Now(), step);
    if (!in_timer) env.Post(step);
    for (int turn = 0; turn < 3000 && !(posted && fired && called); ++turn) env.RunOnce(10ms);
    EXPECT_TRUE(posted && fired && called);
  }
}

TEST(ParkedSteps, StopVitalTasksWhenTheDiskHangs) {
  std::atomic<int> ticks = 0;
  bool called = false;
  PosixFixture fixture;
  PosixEnv& env = fixture.posix();
  env.Post([&] {
    env.SpawnVital(CountTicks(&env, &ticks, &called));
    env.loop().Park([] { std::this_thread::sleep_for(20ms); }, /*patience=*/0ns);
    EXPECT_EQ(ticks, 0);
  });
  for (int turn = 0; turn < 3000 && !called; ++turn) env.RunOnce(10ms);
  EXPECT_TRUE(called);
}

Task<> CallOnce(Channel* channel) { EXPECT_TRUE(co_await channel->Call(proto::STAT, "", Payload(), 60s)); }

TEST(Turns, EndBeforeManySlowRequestsOfOneConnectionAreHandled) {
  PosixFixture fixture;
  RpcServer server(fixture.posix());
  int handled = 0;
  server.HandleOrdered(proto::STAT, [&handled](const RpcRequest&, Responder responder) {
    ++handled;
    std::this_thread::sleep_for(2ms);
    responder.Reply(Result<RpcReply>(RpcReply()));
  });
  ASSERT_TRUE(server.Start(Endpoint("127.0.0.1", 0)));
  Channel channel(fixture.posix(), Endpoint("127.0.0.1", server.port()));
  for (int i = 0; i < kSlowItems; ++i) fixture.posix().Spawn(CallOnce(&channel));
  for (int turn = 0; turn < 3000 && handled < kSlowItems; ++turn) {
    const int before = handled;
    fixture.posix().RunOnce(10ms);
    EXPECT_LE(handled - before, 8);
  }
  EXPECT_EQ(handled, kSlowItems);
  EXPECT_TRUE(fixture.Run(0, CallOnce(&channel), 60s));  // the responses come in order
}

}  // namespace
}  // namespace picket::contract
