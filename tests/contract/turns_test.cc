// Much work that is ready at once must not keep the loop from its timers, which renew a master's lease.
#include <gtest/gtest.h>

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
