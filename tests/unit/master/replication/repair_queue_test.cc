// The order in which chunks get another replica.
#include "master/upkeep/replication/repair_queue.h"

#include <gmock/gmock.h>

namespace picket::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;
using enum RepairPriority;

Mono At(int seconds) { return Mono(std::chrono::seconds(seconds)); }

RepairUrgency Live(RepairPriority priority) { return RepairUrgency{false, priority, false}; }

TEST(RepairQueue, LittleLeftComesFirstThenLiveFilesThenTheOldest) {
  RepairQueue queue;
  queue.Put(ChunkId(1), Live(kSpread), At(0));
  queue.Put(ChunkId(2), Live(kBelowGoal), At(2));
  queue.Put(ChunkId(3), Live(kBelowGoal), At(1));
  queue.Put(ChunkId(4), RepairUrgency{false, kBelowGoal, true}, At(0));
  queue.Put(ChunkId(5), Live(kBelowMin), At(3));
  queue.Put(ChunkId(6), Live(kLastCopy), At(3));
  queue.Put(ChunkId(7), RepairUrgency{true, kBelowMin, false}, At(4));
  EXPECT_THAT(queue.Ready(10),
              ElementsAre(ChunkId(7), ChunkId(6), ChunkId(5), ChunkId(3), ChunkId(2), ChunkId(4), ChunkId(1)));
  EXPECT_THAT(queue.Ready(2), ElementsAre(ChunkId(7), ChunkId(6)));
  EXPECT_EQ(queue.waiting(kBelowGoal), 3u);
  EXPECT_EQ(queue.Before(ChunkId(7), 10), 0u);
  EXPECT_EQ(queue.Before(ChunkId(3), 10), 3u);
  EXPECT_EQ(queue.Before(ChunkId(1), 4), 4u);
  EXPECT_EQ(queue.Before(ChunkId(8), 4), std::nullopt);
}

TEST(RepairQueue, AChunkHasOneEntryWithItsNewestPriority) {
  RepairQueue queue;
  queue.Put(ChunkId(1), Live(kBelowGoal), At(0));
  queue.Put(ChunkId(2), Live(kBelowMin), At(0));
  queue.Put(ChunkId(1), Live(kLastCopy), At(9));
  EXPECT_EQ(queue.size(), 2u);
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(1), ChunkId(2)));
  EXPECT_EQ(queue.waiting(kBelowGoal), 0u);
  EXPECT_EQ(queue.waiting(kLastCopy), 1u);
  queue.Remove(ChunkId(1));
  EXPECT_EQ(queue.waiting(kLastCopy), 0u);
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(2)));
}

TEST(RepairQueue, AClientStaysBlockedUntilTheChunkIsWell) {
  RepairQueue queue;
  queue.Put(ChunkId(1), Live(kLastCopy), At(0));
  queue.Put(ChunkId(2), RepairUrgency{true, kBelowGoal, false}, At(0));
  queue.Put(ChunkId(2), Live(kBelowGoal), At(1));
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(2), ChunkId(1)));
}

TEST(RepairQueue, ABlockedOneIsTriedAgainAtItsTimeAndSaysWhy) {
  RepairQueue queue;
  queue.Put(ChunkId(1), Live(kBelowGoal), At(0));
  queue.Block(ChunkId(1), "no room", At(10));
  EXPECT_THAT(queue.Ready(10), IsEmpty());
  EXPECT_EQ(queue.waiting(kBelowGoal), 0u);
  EXPECT_THAT(queue.Blocked(10), ElementsAre(Pair(ChunkId(1), "no room")));
  queue.Put(ChunkId(1), Live(kBelowGoal), At(5));  // seen again: still blocked
  EXPECT_THAT(queue.Ready(10), IsEmpty());
  queue.Wake(At(9), 10);
  EXPECT_THAT(queue.Ready(10), IsEmpty());
  queue.Wake(At(10), 10);
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(1)));
  EXPECT_EQ(queue.blocked_count(), 1u);  // until it is begun
  queue.Started(ChunkId(1));
  EXPECT_EQ(queue.blocked_count(), 0u);
  EXPECT_THAT(queue.Ready(10), IsEmpty());
}

TEST(RepairQueue, BlockedOnesAreWokenWhenAServerComes) {
  RepairQueue queue;
  for (uint64_t i = 1; i <= 3; ++i) {
    queue.Put(ChunkId(i), Live(kBelowGoal), At(0));
    queue.Block(ChunkId(i), "no server", At(100));
  }
  queue.WakeBlocked(At(1), 2);
  queue.Wake(At(1), 10);
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(1), ChunkId(2)));
  EXPECT_EQ(queue.blocked_count(), 3u);
}

TEST(RepairQueue, AFailedCopyWaitsAndRemembersWhomToAvoid) {
  RepairQueue queue;
  queue.Put(ChunkId(1), Live(kBelowGoal), At(0));
  queue.Started(ChunkId(1));
  EXPECT_EQ(queue.waiting(kBelowGoal), 0u);
  queue.Retry(ChunkId(1), At(5), ServerId(7));
  EXPECT_EQ(queue.failures(ChunkId(1)), 1u);
  EXPECT_EQ(queue.avoid(ChunkId(1)), ServerId(7));
  EXPECT_THAT(queue.Ready(10), IsEmpty());
  EXPECT_EQ(queue.waiting(kBelowGoal), 1u);
  queue.Wake(At(5), 10);
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(1)));
  queue.Started(ChunkId(1));
  queue.Retry(ChunkId(1), At(6), ServerId());  // given up, not failed
  EXPECT_EQ(queue.failures(ChunkId(1)), 1u);
}

TEST(RepairQueue, WhenFullTheLeastUrgentMakesRoom) {
  RepairQueue queue(2);
  queue.Put(ChunkId(1), Live(kBelowGoal), At(0));
  queue.Put(ChunkId(2), Live(kSpread), At(0));
  queue.Put(ChunkId(3), Live(kSpread), At(1));  // no more urgent than what is there
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(1), ChunkId(2)));
  queue.Put(ChunkId(4), Live(kLastCopy), At(1));
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(4), ChunkId(1)));
  EXPECT_EQ(queue.waiting(kSpread), 0u);
}

TEST(RepairQueue, BlockedEntriesKeepNoOtherOutAndDelayNoRetry) {
  RepairQueue queue(4);
  for (uint64_t id = 1; id <= 4; ++id) {
    queue.Put(ChunkId(id), Live(kLastCopy), At(0));
    queue.Block(ChunkId(id), "no room", At(1));
  }
  queue.Put(ChunkId(5), Live(kBelowGoal), At(0));
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(5)));
  queue.Retry(ChunkId(5), At(2), ServerId());
  queue.Wake(At(3), 1);
  EXPECT_THAT(queue.Ready(10), ElementsAre(ChunkId(1), ChunkId(5)));
}

TEST(RepairQueue, EntriesBehindTheHeadComeInTurn) {
  RepairQueue queue;
  for (uint64_t id = 1; id <= 5; ++id) queue.Put(ChunkId(id), Live(kBelowGoal), At(0));
  EXPECT_THAT(queue.ReadyBehindHead(2), ElementsAre(ChunkId(3), ChunkId(4)));
  EXPECT_THAT(queue.ReadyBehindHead(2), ElementsAre(ChunkId(5)));
  EXPECT_THAT(queue.ReadyBehindHead(2), ElementsAre(ChunkId(3), ChunkId(4)));
  EXPECT_TRUE(queue.ReadyBehindHead(5).empty());
}

TEST(RepairQueue, AnOverflowIsReportedOnceWhenThereIsRoomAgain) {
  RepairQueue queue(4);
  for (uint64_t id = 1; id <= 4; ++id) queue.Put(ChunkId(id), Live(kBelowGoal), At(0));
  for (uint64_t id = 1; id <= 4; ++id) queue.Remove(ChunkId(id));
  EXPECT_FALSE(queue.TakeOverflow());
  for (uint64_t id = 1; id <= 5; ++id) queue.Put(ChunkId(id), Live(kBelowGoal), At(0));
  queue.Remove(ChunkId(1));
  EXPECT_FALSE(queue.TakeOverflow());
  queue.Remove(ChunkId(2));
  EXPECT_TRUE(queue.TakeOverflow());
  EXPECT_FALSE(queue.TakeOverflow());
}

}  // namespace
}  // namespace picket::test
