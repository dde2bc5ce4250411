// Records of the put log that have several blocks: their table of checksums, crashes, compaction and salvage.
#include "tests/unit/chunkserver/failing_syncs.h"
#include "tests/unit/chunkserver/put_rig.h"

namespace picket::cs::put_test {
namespace {

constexpr size_t kThreeBlocks = 2 * kBlockSize + 100;

Task<Status> LifeOfLargeRecords(Rig* rig, Fates* fates) {
  PICKET_CO_TRY(co_await PutMany(rig, fates, 1, 4, kBlockSize));
  PICKET_CO_TRY(co_await Raise(rig, fates, 1, Stage::kReopened));
  PICKET_CO_TRY(co_await Delete(rig, fates, 2));
  PICKET_CO_TRY(co_await Restore(rig, fates, 2));
  PICKET_CO_TRY(co_await Raise(rig, fates, 3));
  co_return co_await Put(rig, fates, 4, kMaxPutData);
}

TEST(LargeRecordCrash, PowerIsLostAtEveryChange) {
  for (uint64_t at = 1;; ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    Rig rig(at);
    Fates fates;
    rig.node.disk().faults.lose_power_at = at;
    const auto ended = rig.Run(LifeOfLargeRecords(&rig, &fates));
    rig.Down(sim::Node::Death::kPower);
    rig.Boot();
    Check(&rig, fates, true);
    if ((ended && *ended) || HasFailure()) break;
    ASSERT_LT(at, 200U);
  }
}

// Records that are written without a copy, of which one is erased, so that compaction moves the others.
Task<Status> CompactLargeRecords(Rig* rig, Fates* fates) {
  PICKET_CO_TRY(co_await PutMany(rig, fates, 1, 3, PutLog::kLargeWrite));
  PICKET_CO_TRY(co_await Put(rig, fates, 3, kThreeBlocks));
  PICKET_CO_TRY(co_await Delete(rig, fates, 3));
  PICKET_CO_TRY(co_await Erase(rig, fates, 1, 2));
  rig->store->disks().front()->puts->SetTight(true);
  co_await rig->node.Sleep(5s);
  co_return co_await Raise(rig, fates, 2);
}

TEST(LargeRecordCrash, AFaultBeginsAtEveryOperationOfACompaction) {
  using Faults = sim::SimDisk::Faults;
  for (const auto fault : {&Faults::full, &Faults::fail_writes, &Faults::fail_syncs}) {
    for (uint64_t at = 0; !HasFailure(); ++at) {
      SCOPED_TRACE("from operation " + std::to_string(at));
      Rig rig(at);
      Fates fates;
      bool& on = rig.node.disk().faults.*fault;
      const Status ended = disk_test::RunWithFault(&rig, &on, at, CompactLargeRecords(&rig, &fates));
      if (!std::exchange(on, false)) {
        EXPECT_TRUE(ended);
        EXPECT_GT(rig.store->disks().front()->puts->totals().compacted, PutLog::kLargeWrite);
        break;
      }
      if (at % 2 == 0) rig.world.RunFor(2 * PutLog::kRetryAfter);
      rig.Down(sim::Node::Death::kPower);
      rig.Boot();
      Check(&rig, fates, true);
    }
  }
}

class LargeRecord : public testing::Test {
 protected:
  LargeRecord() { EXPECT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 1, 4, kThreeBlocks))); }
  ReplicaPtr replica() { return rig_.store->Find(Chunk(2)); }
  const Packed& record() { return *replica()->file->packed(); }
  void Restart() {
    rig_.Down(sim::Node::Death::kPower);
    rig_.Boot();
  }
  Task<bool> MarkCorrupt() {
    co_await replica()->file->MarkCorrupt("a test has damaged it");
    co_return true;
  }

  Rig rig_{5};
  Fates fates_;
};

TEST_F(LargeRecord, SurvivesCompactionAndAStartFromTheIndex) {
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 4, kMaxPutData)));
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 5, kMaxPutData)));
  ASSERT_TRUE(*rig_.Run(Erase(&rig_, &fates_, 4, 5)));
  rig_.world.RunFor(1min);
  EXPECT_GT(rig_.store->disks().front()->puts->totals().compacted, kMaxPutData);
  for (int starts = 0; starts < 3; ++starts) {
    Check(&rig_, fates_, true);
    rig_.world.RunFor(1min);
    Restart();
  }
  EXPECT_TRUE(FilesIn(&rig_, "replicas").empty());
}

TEST_F(LargeRecord, TheLargestIsCompactedOnAFullDisk) {
  rig_.world.RunFor(2 * PutLog::kTidyEvery);  // the spare file has its usual size
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 4, kMaxPutData)));
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 5, kMaxPutData)));
  rig_.world.RunFor(2 * PutLog::kTidyEvery);
  rig_.node.disk().foreign_bytes = rig_.node.disk().Space().free_bytes;
  ASSERT_TRUE(*rig_.Run(Erase(&rig_, &fates_, 4, 5)));
  rig_.world.RunFor(5min);
  EXPECT_EQ(rig_.store->disks().front()->puts->totals().garbage, 0U);
  Restart();
  Check(&rig_, fates_, true);
}

// A quarter of this disk is less than a chunk.
TEST_F(LargeRecord, ASmallDiskPurgesThemUntilAChunkFits) {
  constexpr uint64_t kDefaultChunk = 64 << 20;
  Fates deleted;
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &deleted, 10, 26, 1'000'000)));
  for (uint64_t n = 10; n < 26; ++n) ASSERT_TRUE(*rig_.Run(Delete(&rig_, &deleted, n)));
  rig_.world.RunFor(1min);
  rig_.world.mutable_config().disk_capacity_bytes = 200 << 20;
  rig_.node.disk().foreign_bytes = rig_.node.disk().Space().free_bytes - (63 << 20);
  ASSERT_FALSE(*rig_.Run(rig_.store->RoomFor(kDefaultChunk)));
  const std::vector<Leaver> offered = rig_.store->quarantine().Offer(100);
  EXPECT_LT(offered.size(), deleted.size());
  for (const Leaver& leaver : offered) ASSERT_TRUE(*rig_.Run(rig_.store->Purge(leaver.name)));
  EXPECT_TRUE(rig_.store->quarantine().Offer(100).empty()) << "compaction is about to free enough";
  rig_.world.RunFor(1min);
  EXPECT_TRUE(*rig_.Run(rig_.store->RoomFor(kDefaultChunk)));
  Check(&rig_, fates_, false);
}

TEST_F(LargeRecord, ADamagedTableIsNotServedAndIsRebuilt) {
  ASSERT_TRUE(rig_.node.disk().FlipBit(record().segment->path, record().data_at() - 1, 0));
  const Status used = *rig_.Run(rig_.store->Use(replica()));
  ASSERT_FALSE(used);
  EXPECT_EQ(used.error().code, Code::kCorrupt);
  ASSERT_TRUE(*rig_.Run(rig_.store->ClearCorrupt(replica())));
  Restart();
  Check(&rig_, fates_, true);
}

TEST_F(LargeRecord, RotInTheNewestOneIsNotTakenForATornWrite) {
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 4, kThreeBlocks)));
  const PackedPtr newest = rig_.store->Find(Chunk(4))->file->packed();
  ASSERT_TRUE(rig_.node.disk().FlipBit(newest->segment->path, newest->data_at(), 0));
  rig_.Down(sim::Node::Death::kProcess);
  rig_.Boot();
  ASSERT_TRUE(rig_.store->Find(Chunk(4)));
  EXPECT_TRUE(rig_.store->Find(Chunk(4))->file->MayBecomeWhole());
}

TEST_F(LargeRecord, ABadSectorCostsOneBlockWhichIsRepairedInPlace) {
  const std::string content = fates_[Chunk(2)].content;
  rig_.node.disk().SpoilSector(record().segment->path, record().data_at() + kBlockSize + 5000);
  ASSERT_TRUE(rig_.Run(MarkCorrupt()));
  const std::string before = record().segment->path;
  rig_.store->disks().front()->puts->GiveUp(replica()->file->packed().get());
  const ReplicaPtr damaged = replica();
  for (const bool compacted : {false, true}) {
    if (compacted) rig_.world.RunFor(1min);
    ASSERT_EQ(record().segment->path != before, compacted);
    bool failed = false;
    const auto left = *rig_.Run(damaged->file->ReadUnverified(0, content.size(), &failed));
    EXPECT_TRUE(left.value().view() == std::string(content).replace(kBlockSize, kBlockSize, kBlockSize, '\0'));
  }
  EXPECT_FALSE(*rig_.Run(rig_.store->ClearCorrupt(damaged)));
  ASSERT_TRUE(*rig_.Run(damaged->file->Patch(0, Buffer::Copy(content))));
  ASSERT_TRUE(*rig_.Run(rig_.store->ClearCorrupt(damaged)));
  Check(&rig_, fates_, false);
}

}  // namespace
}  // namespace picket::cs::put_test
