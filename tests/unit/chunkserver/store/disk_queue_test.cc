// A disk's queue: shares, caps, progress, and what never waits in it.
#include "chunkserver/disk/disk_queue.h"

#include "tests/unit/chunkserver/put_rig.h"

namespace picket::cs::put_test {
namespace {

struct CountedNotices final : ProgressSink {
  void OnProgress(uint64_t) override { ++count; }
  int count = 0;
};

class DiskQueueTest : public testing::Test {
 protected:
  static constexpr Nanos kSeek = 10ms;

  DiskQueue& queue() { return *rig_.store->disks().front()->queue; }
  // One request after another, on a disk that serves one at a time.
  Task<> Seek(std::string user) {
    while (true) {
      const DiskQueue::Turn turn = co_await queue().Enter({user, {notices_}});
      free_at_ = std::max(free_at_, rig_.node.Now()) + kSeek;
      co_await rig_.node.Sleep(free_at_ - rig_.node.Now());
      ++served_[user];
    }
  }
  void StartJob(const std::string& user, int workers) {
    for (int i = 0; i < workers; ++i) rig_.node.Spawn(Seek(user));
  }
  Task<> ReadChunk() {
    const LockedReplica locked = co_await rig_.store->LockedInTurn(Chunk(1), {"reader"});
    ++served_["reader"];
  }

  std::shared_ptr<CountedNotices> notices_ = std::make_shared<CountedNotices>();
  std::map<std::string, int> served_;
  Mono free_at_;
  Fates fates_;
  Rig rig_{5};
};

TEST_F(DiskQueueTest, ALightUserWaitsOnlyForWhatIsAdmitted) {
  StartJob("ann", 64);
  StartJob("bob", 1);
  rig_.world.RunFor(10s);
  EXPECT_GE(served_["bob"], 10s / (6 * kSeek));
  EXPECT_GE(served_["ann"] + served_["bob"], 990);
}

TEST_F(DiskQueueTest, BusyUsersShareByWeight) {
  StartJob("ann", 64);
  StartJob(kRepairAccount, 8);
  StartJob(kDeletionAccount, 200);
  rig_.world.RunFor(45s);
  EXPECT_NEAR(served_["ann"], 2000, 100);
  EXPECT_NEAR(served_[kRepairAccount], 2000, 100);
  EXPECT_NEAR(served_[kDeletionAccount], 500, 50);
}

TEST_F(DiskQueueTest, ACapHoldsOnAnIdleDisk) {
  queue().SetLimits({{"ann", {.busy = 0.2}}});
  StartJob("ann", 64);
  rig_.world.RunFor(50s);
  EXPECT_NEAR(served_["ann"], 1000, 100);
}

TEST_F(DiskQueueTest, WaitersHearOfProgressUnlessTheDiskHangs) {
  StartJob("ann", 1000);
  rig_.world.RunFor(8s);
  EXPECT_GT(notices_->count, 5000);
  EXPECT_TRUE(queue().backlogged());
  free_at_ += 1h;
  rig_.world.RunFor(3s);
  notices_->count = 0;
  rig_.world.RunFor(1min);
  EXPECT_EQ(notices_->count, 0);
  EXPECT_FALSE(queue().backlogged());
}

TEST_F(DiskQueueTest, AFenceOvertakesQueuedReadsOfItsChunk) {
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 1, 100)));
  free_at_ = rig_.node.Now() + 20s;
  StartJob("ann", 64);
  rig_.world.RunFor(1s);
  rig_.node.Spawn(ReadChunk());
  rig_.world.RunFor(1s);
  const auto locked = rig_.Run(rig_.store->Locked(Chunk(1)));
  ASSERT_TRUE(*rig_.Run(Raise(&rig_, &fates_, 1)));
  EXPECT_EQ(served_["ann"] + served_["reader"], 0);
}

TEST_F(DiskQueueTest, ALockedChunkDoesNotBlockItsDisk) {
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 1, 100)));
  auto locked = rig_.Run(rig_.store->Locked(Chunk(1)));
  for (int i = 0; i < 20; ++i) rig_.node.Spawn(ReadChunk());
  StartJob("bob", 1);
  rig_.world.RunFor(3s);
  EXPECT_GT(served_["bob"], 100);
  locked.reset();
  rig_.world.RunFor(1s);
  EXPECT_EQ(served_["reader"], 20);
}

}  // namespace
}  // namespace picket::cs::put_test
