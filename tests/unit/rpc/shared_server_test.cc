// A server that shares its loop and its memory between users. A request's body is its user's name.
#include <algorithm>

#include "common/rpc/fair_scheduler.h"
#include "common/rpc/request_memory.h"
#include "tests/unit/rpc/fixture.h"

namespace picket {
namespace {

constexpr uint64_t kSharedBudget = 16 << 20;

struct SharingServer {
  SharingServer(Env& e, uint64_t budget) : env(e), scheduler(e), rpc(e) {
    rpc.ShareMemory(budget, [](const RpcRequest& r) { return std::optional<std::string_view>(r.body); });
    rpc.ShareLoop(&scheduler);
    rpc.SetGate([this](const RpcRequest&) { return gate; });
    for (const proto::Method method : {proto::STAT, proto::LIST, proto::WRITE_PACKET}) {
      rpc.HandleOrdered(method, [this](const RpcRequest& request, Responder responder) {
        ++started[request.body];
        if (holds) return held.push_back(std::move(responder));
        responder.Reply(Result<RpcReply>(RpcReply("", Payload())));
      });
    }
    PICKET_CHECK(rpc.Start(Endpoint("node-0", kPort)).has_value());
  }

  Env& env;
  FairScheduler scheduler;
  RpcServer rpc;
  Status gate;
  std::map<std::string, int> started;
  bool holds = false;
  std::vector<Responder> held;
};

class SharedServer : public RpcTest {
 protected:
  using Outcomes = std::vector<std::shared_ptr<Outcome>>;

  explicit SharedServer(uint64_t budget = kSharedBudget) {
    server_node.Start([budget](Env& env) { return std::make_unique<sim::Running<SharingServer>>(env, budget); });
    client_node.Start();
  }
  SharingServer& shared() { return *server_node.As<SharingServer>(); }
  void CapAnn(double rate) { shared().scheduler.SetLimits({{"ann", {.requests_per_second = rate}}}); }
  Outcomes BeginMany(size_t count, proto::Method method) {
    Outcomes calls(count);
    for (auto& call : calls) call = Begin(method, "ann", 5s);
    return calls;
  }
  void AnswerAll() {
    shared().holds = false;
    for (Responder& held : std::exchange(shared().held, {})) held.Reply(Result<RpcReply>(RpcReply("", Payload())));
  }
  int64_t CountEnding(const Outcomes& calls, Code code) {
    EXPECT_TRUE(WaitFor([&] { return std::ranges::all_of(calls, &Outcome::done); }));
    return std::ranges::count(calls, code, &Outcome::code);
  }
};

TEST_F(SharedServer, ACapDelaysOnlyItsUserEvenOnOneConnection) {
  CapAnn(10);
  const Outcomes calls = BeginMany(300, proto::LIST);
  world.RunFor(1s);
  EXPECT_TRUE(Call(proto::STAT, "bob", 100ms));
  world.RunFor(9s);
  EXPECT_NEAR(shared().started["ann"], 100, 3);
  EXPECT_EQ(CountEnding(calls, Code::kOk), 300);
}

TEST_F(SharedServer, ACappedRequestWithAFixedTimeoutLearnsWhy) {
  CapAnn(1);
  const Outcomes calls = BeginMany(20, proto::STAT);
  const int64_t refused = CountEnding(calls, Code::kWaitingFor);
  EXPECT_EQ(refused + shared().started["ann"], 20);
  EXPECT_NEAR(shared().started["ann"], 5, 1);
}

TEST_F(SharedServer, ARequestThatHasWaitedPassesTheGateAgain) {
  CapAnn(1);
  const Outcomes calls = BeginMany(3, proto::STAT);
  world.RunFor(500ms);
  shared().gate = Fail(Code::kNotActive, "deposed");
  EXPECT_EQ(CountEnding(calls, Code::kNotActive), 2);
}

TEST_F(SharedServer, TheLargestUserWaitsForMemoryAndLosesNothing) {
  shared().holds = true;
  const Outcomes calls = BeginMany(100, proto::LIST);
  world.RunFor(3s);
  const auto bob = RawConnect();
  bob->Send(RequestFrame(1, proto::LIST, "bob", 5000));
  world.RunFor(1s);
  EXPECT_EQ(shared().started["ann"], 28);
  EXPECT_EQ(shared().started["bob"], 1);
  EXPECT_LE(shared().rpc.MemoryBytes(), kSharedBudget);
  AnswerAll();
  EXPECT_EQ(CountEnding(calls, Code::kOk), 100);
  world.RunFor(1s);
  EXPECT_EQ(shared().rpc.MemoryBytes(), 0U);
}

TEST_F(SharedServer, QueuedRequestsNeedMemoryForTheirResponsesToStart) {
  shared().holds = true;
  CapAnn(1);
  const Outcomes calls = BeginMany(100, proto::LIST);
  world.RunFor(1s);
  CapAnn(0);
  world.RunFor(1s);
  EXPECT_LE(shared().started["ann"], 28);
  AnswerAll();
  EXPECT_EQ(CountEnding(calls, Code::kOk), 100);
  EXPECT_EQ(shared().rpc.MemoryBytes(), 0U);
}

TEST_F(SharedServer, QueuedRequestsThatFillTheBudgetStillStart) {
  CapAnn(2);
  Outcomes calls(20);
  for (auto& call : calls) call = Begin(proto::LIST, "ann", 5s, Buffer::Copy(std::string(1 << 20, 'x')));
  EXPECT_EQ(CountEnding(calls, Code::kOk), 20);
}

struct ArrivingConn final : FrameConn {
  bool Send(Frame /*frame*/) override { return false; }
  size_t QueuedBytes() const override { return 0; }
  void WatchIncomplete(const std::function<void(size_t)>& held) override { holds = held; }
  Task<> Drained(size_t /*limit*/) override { co_return; }
  Task<Result<Frame>> Recv() override { co_return Fail(Code::kConnectionLost, "closed"); }
  void Close() override { closed = true; }
  std::string Peer() const override { return "peer"; }

  std::function<void(size_t)> holds;
  bool closed = false;
};

TEST_F(SharedServer, IncompleteFramesCountAndStalledOnesAreClosedFirst) {
  const auto memory = std::make_shared<RequestMemory>(server_node, kSharedBudget);
  std::vector<ArrivingConn> conns(21);
  std::list<RequestMemory::Share> shares;
  for (ArrivingConn& conn : conns) shares.emplace_back(memory, conn).BeginFrame();
  for (size_t i = 0; i < 17; ++i) conns[i].holds(1 << 20);
  EXPECT_EQ(memory->CountBytes(), 17U << 20);
  conns.front().holds(2 << 20);
  conns.back().holds(2 << 20);
  EXPECT_EQ(memory->CountBytes(), 17U << 20);
  EXPECT_FALSE(conns.front().closed);
  EXPECT_EQ(std::ranges::count(conns, true, &ArrivingConn::closed), 3);
  EXPECT_FALSE(conns.back().closed);
  shares.clear();
  EXPECT_EQ(memory->CountBytes(), 0U);
}

TEST_F(SharedServer, APacketThatFindsNoMemoryGetsACodeAfterWhichWritersGoOn) {
  shared().holds = true;
  const Outcomes calls = BeginMany(28, proto::LIST);
  world.RunFor(1s);
  const std::string large(3 << 20, 'x');
  EXPECT_EQ(CountEnding({Begin(proto::WRITE_PACKET, large, 5s)}, Code::kUnavailable), 1);
  AnswerAll();
  EXPECT_EQ(CountEnding(calls, Code::kOk), 28);
}

class SharedConnection : public SharedServer {
 protected:
  SharedConnection() : SharedServer(1 << 30) {}
};

TEST_F(SharedConnection, OneUsersListingsDoNotFillIt) {
  shared().holds = true;
  Outcomes calls = BeginMany(300, proto::LIST);
  world.RunFor(1s);
  calls.push_back(Begin(proto::LIST, "bob", 5s));
  world.RunFor(100ms);
  EXPECT_EQ(shared().started["bob"], 1);
  EXPECT_LT(shared().started["ann"], 100);
  AnswerAll();
  EXPECT_EQ(CountEnding(calls, Code::kOk), 301);
}

// Each step is charged a whole slice.
Task<> TakeSteps(Env* env, FairScheduler::Work* work, char name, std::string* order) {
  for (int step = 0; step < 10; ++step) {
    co_await env->Sleep(0ns);
    work->Run(env->Now() - FairScheduler::kSlice, [&] { *order += name; });
  }
}

TEST_F(SharedServer, TheStepsOfLongRequestsTakeTurnsByUser) {
  FairScheduler& scheduler = shared().scheduler;
  std::vector<std::shared_ptr<FairScheduler::Work>> requests;
  std::string order;
  for (const char user : std::string(32, 'a') + 'b') {
    const auto work = std::make_shared<FairScheduler::Work>(scheduler, scheduler.Of({&user, 1}), proto::SUMMARY);
    requests.push_back(work);
    work->Run(server_node.Now(), [&] { server_node.Spawn(TakeSteps(&server_node, work.get(), user, &order)); });
  }
  world.RunFor(1s);
  EXPECT_EQ(order.size(), 330U);
  EXPECT_LT(order.rfind('b'), 60U) << order;
}

}  // namespace
}  // namespace picket
