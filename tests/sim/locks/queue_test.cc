// The queue of a lock (I693, I694).
#include <gmock/gmock.h>

#include "master/writing/files/lock_queue.h"
#include "tests/sim/locks/lock_scene.h"

namespace picket::sim {
namespace {

class LockQueues : public LockScene {
 protected:
  Contender& TakeShared() { return Take({.shared = true, .wait = 10min}); }
};

TEST_F(LockQueues, WaitersAreServedInOrderWithoutPolling) {
  std::vector<Contender*> all(9);
  for (Contender*& contender : all) contender = &Take();
  Capture(proto::OPEN_FILE);
  Capture(proto::WAIT_LOCK);
  world_.RunFor(100s);
  EXPECT_TRUE(TakeCaptured(proto::OPEN_FILE).empty());
  EXPECT_LE(TakeCaptured(proto::WAIT_LOCK).size(), 8U * 21);
  for (const Contender* contender : all) Release(*contender);
  EXPECT_EQ(TakeCaptured(proto::OPEN_FILE).size(), 8U);
}

TEST_F(LockQueues, ReadersDoNotStarveAWriter) {
  const Contender& reader = TakeShared();
  const Contender& writer = Take();
  const Contender& second = TakeShared();
  const Contender& third = TakeShared();
  EXPECT_EQ(second.state(), "waits");
  EXPECT_EQ(Take({.shared = true}).state(), "LEASE_CONFLICT");
  Release(reader);
  Release(writer);
  EXPECT_EQ(second.state(), "OK");
  EXPECT_EQ(third.state(), "OK");
}

TEST_F(LockQueues, ANestedReaderPassesTheWriterThatWaitsForIt) {
  const auto job = Under(TakeShared());
  Take();
  EXPECT_EQ(Outcome(Do(job->Lock(kLock, {.shared = true}))), "OK");
}

TEST_F(LockQueues, ARestartedHolderPassesTheQueueAlsoWhileItsStreamsAreRecovered) {
  ClosedFile(10);
  const auto job = Under(Take({.writer_id = "job"}));
  writer_ = Do(job->OpenForAppend("/f", {})).value();
  WriteAndFlush(10, 10);
  const Contender& waiter = Take();
  LoseRequests(proto::BEGIN_RECOVERY, "", 100'000);
  const Contender& restarted = Take({.writer_id = "job"});
  world_.RunFor(20s);
  NothingIsLostAnyMore();
  world_.RunFor(30s);
  EXPECT_EQ(waiter.state(), "waits");
  Release(restarted);
  EXPECT_EQ(waiter.state(), "OK");
  writer_.reset();
}

TEST_F(LockQueues, APausedWaiterIsPassedAndReturnsToItsPosition) {
  const Contender& holder = Take();
  const Contender& paused = Take();
  const Contender& next = Take();
  const Contender& last = Take();
  paused.node.Pause();
  Release(holder);
  world_.RunFor(LockQueue::kGrace + 1s);
  ASSERT_EQ(next.state(), "OK");
  world_.RunFor(3min);
  paused.node.Resume();
  world_.RunFor(1s);
  Release(next);
  Release(paused);
  Release(last);
}

TEST_F(LockQueues, WaitersThatDieCancelOrTimeOutDelayNobody) {
  bool wanted = true;
  const Contender& holder = Take();
  const Contender& dead = Take();
  const Contender& cancelled = Take({.wait = 10min, .keep_waiting = [&wanted] { return wanted; }});
  const Contender& impatient = Take({.wait = 1s});
  const Contender& next = Take();
  dead.node.Crash(Node::Death::kProcess);
  wanted = false;
  world_.RunFor(700ms);
  EXPECT_EQ(cancelled.state(), "LEASE_CONFLICT");
  EXPECT_EQ(impatient.state(), "LEASE_CONFLICT");
  Release(holder);
  EXPECT_EQ(next.state(), "OK");
}

TEST_F(LockQueues, TheOrderOutlastsADeadHolderItsDelayAndTheFile) {
  LockOptions options{.lock_delay_ms = 20'000};
  options.limits.set_soft_ms(5000);
  Take(options).node.Crash(Node::Death::kProcess);
  const Contender& first = Take();
  world_.RunFor(15s);
  const Contender& second = Take();
  const Contender& third = Take();
  EXPECT_EQ(first.state(), "waits");
  world_.RunFor(11s);
  ASSERT_EQ(first.state(), "OK");
  ASSERT_TRUE(Do(fs_->Remove(kLock, false, true)));
  world_.RunFor(2s);
  Release(second);
  Release(third);
}

TEST_F(LockQueues, TheOrderSurvivesANewMaster) {
  const Contender& holder = Take();
  const Contender& first = Take();
  const Contender& second = Take();
  first.node.Pause();
  second.node.Pause();
  Reboot(master());
  Release(holder);
  second.node.Resume();
  world_.RunFor(1s);
  const Contender& newcomer = Take();
  first.node.Resume();
  world_.RunFor(LockQueue::kGrace + 1s);
  Release(first);
  Release(second);
  Release(newcomer);
}

TEST_F(LockQueues, ThoseBeyondALimitComeLastUntilThereIsRoom) {
  LockQueue queue(me());
  uint64_t calls = 0;
  const auto enter = [&](uint64_t client, const std::string& path) {
    auto place = queue.Enter({.id = {ClientId(client), ++calls}, .path = path}, 1);
    queue.End(place, /*keep=*/true);
    return place;
  };
  while (calls < LockQueue::kMaxWaitersOfClient) ASSERT_TRUE(enter(2, "/a")->listed);
  EXPECT_FALSE(enter(2, "/b")->listed);
  while (calls <= LockQueue::kMaxWaitersOfLock) ASSERT_TRUE(enter(calls, "/a")->listed);
  const auto beyond = enter(3, "/a");
  EXPECT_FALSE(beyond->listed);
  EXPECT_NE(queue.TurnOf(*beyond, 1), LockQueue::Turn::kNow);
  while (calls < LockQueue::kMaxWaiters + 2) ASSERT_TRUE(enter(calls, std::to_string(calls))->listed);
  EXPECT_FALSE(enter(3, "/b")->listed);
  world_.RunFor(2 * LockQueue::kGrace);
  EXPECT_TRUE(enter(2, "/a")->listed);
}

}  // namespace
}  // namespace picket::sim
