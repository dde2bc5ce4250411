// What a server does in steps, or keeps compactly, once it has many replicas, leases or quarantined entries.
#include <algorithm>

#include "chunkserver/data/record_windows.h"
#include "chunkserver/disk/step_budget.h"
#include "chunkserver/fence/lease_holder.h"
#include "chunkserver/store/chunk_ids.h"
#include "tests/unit/chunkserver/put_rig.h"

namespace picket::cs::put_test {
namespace {

class ManyReplicas : public testing::Test {
 protected:
  static constexpr uint64_t kMoreThanAStep = kItemsPerStep + 50;

  void Do(Task<Status> task) { ASSERT_TRUE(rig_.Run(std::move(task)).value()); }
  uint64_t InQuarantine() { return rig_.Run(rig_.store->quarantine().Count()).value().value(); }
  void AddToQuarantineByHand(uint64_t n) {
    const std::string path = "d/quarantine/" + ToString(Chunk(n)) + "." + ToHex(n) + ".meta";
    ASSERT_TRUE(rig_.node.disk().Open(path, OpenMode::kCreate));
  }
  std::vector<ChunkId> Listed(QuarantineQuery query) {
    std::vector<ChunkId> chunks;
    do {
      const auto page = rig_.Run(rig_.store->quarantine().List(query)).value().value();
      for (const Quarantined& entry : page.entries) chunks.push_back(entry.chunk);
      query.after = page.next;
    } while (!query.after.empty());
    return chunks;
  }

  Rig rig_{1};
  Fates fates_;
};

TEST_F(ManyReplicas, ALargeQuarantineIsListedWithoutItsDirectory) {
  std::vector<ChunkId> all;
  for (uint64_t n = 1; n <= kMoreThanAStep; ++n) {
    if (n % 200 == 0) {
      Do(Put(&rig_, &fates_, n, 10));
      Do(Delete(&rig_, &fates_, n));
    } else {
      AddToQuarantineByHand(n);
    }
    all.push_back(Chunk(n));
  }
  Do(rig_.store->quarantine().Look());
  AddToQuarantineByHand(5000);
  EXPECT_EQ(InQuarantine(), all.size());
  EXPECT_EQ(Listed({.limit = 300}), all);
  EXPECT_EQ(Listed({.chunks = {Chunk(7), Chunk(400), Chunk(401), Chunk(9000)}, .limit = 2}),
            (std::vector{Chunk(7), Chunk(400), Chunk(401)}));
  Do(rig_.store->quarantine().Look());
  EXPECT_EQ(InQuarantine(), all.size() + 1);
}

TEST_F(ManyReplicas, TheQuarantineFollowsARecordThatChanges) {
  for (uint64_t n = 1; n <= 3; ++n) {
    Do(Put(&rig_, &fates_, n, 100));
    Do(Delete(&rig_, &fates_, n));
  }
  const DiskPtr disk = rig_.store->disks().front();
  const PackedPtr packed = rig_.store->Find(Chunk(3))->file->packed();
  Slot slot = disk->puts->SlotOf(*packed);
  slot.deleted_ns -= Nanos(48h).count();
  Do(disk->puts->Change(packed, 0, slot));
  const std::vector<Leaver> offered = rig_.store->quarantine().Offer(10);
  ASSERT_EQ(offered.size(), 1U);
  EXPECT_EQ(offered.front().chunk, Chunk(3));
  Do(Purge(&rig_, &fates_, 3));
  EXPECT_EQ(InQuarantine(), 2U);
  EXPECT_EQ(disk->quarantine.total_bytes(), 200U);
}

TEST_F(ManyReplicas, ADiskThatHasLeftLetsGoOfItsRecordsBeforeItIsDestroyed) {
  Do(PutMany(&rig_, &fates_, 1, kMoreThanAStep, 1));
  Do(Delete(&rig_, &fates_, 1));
  const DiskPtr disk = rig_.store->disks().front();
  const PackedPtr packed = rig_.store->Find(Chunk(1))->file->packed();
  rig_.store->Leave(disk);
  rig_.world.RunFor(1s);
  EXPECT_TRUE(packed->segment->records.empty());
  EXPECT_EQ(disk->puts->quarantined().size(), 0U);
}

TEST_F(ManyReplicas, TheInventoryCatchesUpWithMoreLoadedReplicasThanItCountsAtOnce) {
  const uint64_t count = ReplicaStore::kMaxCounted + 10;
  rig_.options.max_loaded = 2 * count;
  rig_.Down(sim::Node::Death::kProcess);
  rig_.Boot();
  for (uint64_t n = 1; n <= count; ++n) Do(Put(&rig_, &fates_, n, 1, false));
  for (uint64_t n = 1; n <= 20; ++n) {
    const ReplicaPtr replica = rig_.store->FindOrAdd(Chunk(count + n));
    Do(rig_.store->Create(replica, rig_.NewSlot()));
    Do(replica->file->Append(Buffer::Copy("x"), BlocksOf("x"), false));
  }
  EXPECT_LT(rig_.store->inventory().totals().bytes, count + 20);
  EXPECT_EQ(rig_.store->inventory().totals().bytes, count + 20);
}

TEST_F(ManyReplicas, TheTombstoneOfASealedReplicaKeepsNothingOfItsFile) {
  Do(Put(&rig_, &fates_, 1, 100));
  Do(Put(&rig_, &fates_, 2, 100));
  Do(Delete(&rig_, &fates_, 1));
  EXPECT_EQ(rig_.store->inventory().NewestGeneration(InodeId()), disk_test::kSession);
  Do(Delete(&rig_, &fates_, 2));
  EXPECT_EQ(rig_.store->inventory().NewestGeneration(InodeId()), Generation());
  Do(Forget(&rig_, &fates_, 1));
  Do(Restore(&rig_, &fates_, 2));
  EXPECT_EQ(rig_.store->inventory().NewestGeneration(InodeId()), disk_test::kSession);
}

TEST_F(ManyReplicas, EveryLeaseGetsItsTurnToBeExtended) {
  LeaseHolder leases(rig_.node, 2);
  PrimaryLease lease;
  lease.version = Version(3, 1);
  for (uint64_t n = 1; n <= LeaseHolder::kMaxExtensions + 5; ++n) {
    ASSERT_TRUE(leases.Grant(Chunk(n), lease, rig_.node.Now(), 60s));
    leases.MarkMutated(Chunk(n), lease.version);
  }
  const auto first = leases.TakeExtensions();
  EXPECT_EQ(first.size(), LeaseHolder::kMaxExtensions);
  EXPECT_TRUE(leases.more_extensions());
  leases.PutBack(first);
  EXPECT_EQ(leases.TakeExtensions().size(), 5U);
  EXPECT_FALSE(leases.more_extensions());
  EXPECT_EQ(leases.TakeExtensions().size(), first.size());
}

TEST_F(ManyReplicas, TheRecordWindowThatWasUsedLongestAgoGoes) {
  ChangeLog changes;
  RecordWindows windows(rig_.node, changes);
  const auto file = std::make_shared<ReplicaFile>(rig_.node, rig_.store->disks().front()->names, rig_.NewSlot());
  const auto window_of = [&](uint64_t n) {
    const auto replica = std::make_shared<Replica>(rig_.node, Chunk(n));
    replica->file = file;
    return rig_.Run(windows.Of(replica)).value().value();
  };
  const std::weak_ptr first = window_of(1);
  const std::weak_ptr second = window_of(2);
  window_of(1);
  for (uint64_t n = 3; n <= RecordWindows::kMaxWindows + 1; ++n) window_of(n);
  EXPECT_FALSE(first.expired());
  EXPECT_TRUE(second.expired());
}

TEST_F(ManyReplicas, ASortInStepsSorts) {
  std::vector<uint32_t> numbers(70'001);
  for (uint32_t& number : numbers) number = static_cast<uint32_t>(rig_.node.Random());
  ASSERT_TRUE(sim::RunTask(rig_.world, rig_.node, SortInSteps(&rig_.node, std::span(numbers))));
  EXPECT_TRUE(std::ranges::is_sorted(numbers));
}

TEST(ChunkIdSet, GivesUpItsLowestFirst) {
  ChunkIds ids;
  for (uint64_t n = 1000; n > 0; --n) EXPECT_TRUE(ids.Insert(ChunkId(n)));
  EXPECT_FALSE(ids.Insert(ChunkId(7)));
  std::set<ChunkId> range;
  ids.CopyRange(ChunkId(10), ChunkId(12), &range);
  EXPECT_EQ(range, (std::set{ChunkId(11), ChunkId(12)}));
  EXPECT_EQ(*ids.Take(600).rbegin(), ChunkId(600));
  EXPECT_EQ(ids.Take(600).size(), 400U);
  EXPECT_EQ(ids.size(), 0U);
}

}  // namespace
}  // namespace picket::cs::put_test
