// Orders to chunkservers that are sent under a lock (I650 to I652).
#include <gmock/gmock.h>

#include "proto/operations.pb.h"
#include "tests/sim/rules/request_scene.h"

namespace picket::sim {
namespace {

class PurgeUnderALock : public RequestScene {
 protected:
  PurgeUnderALock() {
    QuarantinedReplica();
    TakeLock();
  }

  Reply Purge() { return Send(proto::QUARANTINE, "action: PURGE server: $server force: true"); }
  // The order is delayed beyond its timeout, and the lock ends. No barrier gets through yet.
  Captured DelayedOrder() {
    Capture(proto::PURGE_QUARANTINE);
    LoseRequests(proto::PURGE_QUARANTINE, "", 100'000);
    EXPECT_FALSE(Await(Purge()));
    Recover("/lock");
    DropSequencer();
    world_.RunFor(1s);  // the lock-delay
    return TakeCaptured(proto::PURGE_QUARANTINE).at(0);
  }
  auto Successor() { return Spawn(fs_->Lock("/lock", {.wait = 5min})); }
  void ExpectTheSuccessorToWait() {
    const auto successor = Successor();
    world_.RunFor(20s);
    EXPECT_FALSE(successor->value.has_value());
    NothingIsLostAnyMore();
    EXPECT_EQ(CodeOf(Await(successor)), Code::kOk);
    EXPECT_FALSE(HasSentOrders());
  }
};

TEST_F(PurgeUnderALock, LeavesNoRowWhenItIsAnswered) {
  EXPECT_TRUE(Await(Purge()));
  EXPECT_EQ(Quarantined(), 0);
  EXPECT_FALSE(HasSentOrders());
}

TEST_F(PurgeUnderALock, IsRefusedIfTheLockEndsDuringTheListing) {
  server(0).Pause();
  const Reply purge = Purge();
  world_.RunFor(1s);
  Recover("/lock");
  server(0).Resume();
  EXPECT_EQ(CodeOf(Await(purge)), Code::kStaleLock);
  EXPECT_EQ(Quarantined(), 1);
}

TEST_F(PurgeUnderALock, IsRefusedIfTheLockEndsWhileItsRowIsSynced) {
  const Reply purge = Purge();
  EXPECT_TRUE(world_.RunUntil([this] { return HasSentOrders(); }, 10s));
  EndLock();
  EXPECT_EQ(CodeOf(Await(purge)), Code::kStaleLock);
  EXPECT_EQ(Quarantined(), 1);
  EXPECT_FALSE(HasSentOrders());
}

TEST_F(PurgeUnderALock, ADelayedOrderIsVoidOnceTheSuccessorHasTheLock) {
  const Captured order = DelayedOrder();
  ExpectTheSuccessorToWait();
  EXPECT_EQ(CodeOf(SendAgain(order)), Code::kSuperseded);
  EXPECT_EQ(Quarantined(), 1);
}

TEST_F(PurgeUnderALock, ARestartedMasterStillHoldsTheSuccessorBack) {
  DelayedOrder();
  Reboot(master(), Node::Death::kPower);
  ExpectTheSuccessorToWait();
}

TEST_F(PurgeUnderALock, ANewFileAtThePathWaitsToo) {
  DelayedOrder();
  Ask<proto::DeleteResponse>(proto::DELETE, "path: '/lock' skip_trash: true");
  ExpectTheSuccessorToWait();
}

TEST_F(PurgeUnderALock, ForgettingTheChunkserverFreesTheLock) {
  DelayedOrder();
  cluster_.Stop(server(0));
  const auto refused = Await(Send(proto::OPEN_FILE, "path: '/lock' mode: EXCLUSIVE lock: true holder: 8"));
  ASSERT_EQ(CodeOf(refused), Code::kWaitingFor);
  EXPECT_THAT(refused.error().message, testing::HasSubstr(ToString(cluster_.server_id(0))));
  Ask<proto::ServerAdminResponse>(proto::SERVER_ADMIN, "action: DECOMMISSION server: '$hex_server'");
  world_.RunFor(2min);
  Ask<proto::ServerAdminResponse>(proto::SERVER_ADMIN, "action: FORGET server: '$hex_server'");
  EXPECT_EQ(CodeOf(Await(Successor())), Code::kOk);
}

}  // namespace
}  // namespace picket::sim
