// A stopping mount observes calls only for a while.
#include "common/rpc/call_observer.h"

#include <memory>

#include "client/mount/state/progress_watch.h"
#include "common/rpc/client.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class LeavingObserver final : public CallObserver {
 public:
  explicit LeavingObserver(Env& env) : env_(env) { env_.set_call_observer(this); }

  void Began(const void* /*call*/, const Endpoint& /*peer*/, proto::Method method) override {
    if (method == kConnect) env_.set_call_observer(nullptr);
  }
  void Ended(const void* /*call*/, const Error* /*error*/) override { EXPECT_EQ(env_.call_observer(), this); }
  void Cancelled(const void* /*call*/) override { EXPECT_EQ(env_.call_observer(), this); }

 private:
  Env& env_;
};

class CallObservers : public Scene {};

TEST_F(CallObservers, OneThatLeavesDuringAConnectionAttemptIsNotCalledAgain) {
  LeavingObserver observer(me());
  Channel channel(me(), cluster_.master_endpoint());
  EXPECT_TRUE(Do(channel.Call<proto::HelloResponse>(proto::HELLO, proto::HelloRequest(), 5s)));
  EXPECT_EQ(me().call_observer(), nullptr);
}

TEST_F(CallObservers, WatchesMayEndInTheOrderOfTheirStart) {
  auto first = std::make_unique<mount::ProgressWatch>(me(), 1s);
  auto second = std::make_unique<mount::ProgressWatch>(me(), 1s);
  first.reset();
  EXPECT_EQ(me().call_observer(), second.get());
  second.reset();
  EXPECT_EQ(me().call_observer(), nullptr);
}

}  // namespace
}  // namespace picket::sim
