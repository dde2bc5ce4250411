// Idle replicas are kept as a few bytes, and wake as they were.
#include "common/base/rng.h"
#include "tests/unit/chunkserver/put_rig.h"

namespace picket::cs::put_test {
namespace {

Slot RandomSlot(Rng* rng) {
  const auto any = [rng] { return rng->Below(4) == 0 ? 0 : rng->Next() >> rng->Below(64); };
  Slot slot;
  for (uint64_t* field :
       {&slot.sequence, &slot.chunk.value, &slot.inode.value, &slot.version.value, &slot.generation.value, &slot.length,
        &slot.durable_length, &slot.raised_in.value, &slot.instance.value, &slot.attempt.value, &slot.chunk_size,
        &slot.sealed_generation.value, &slot.lineage, &slot.epoch.nonce, &slot.revision, &slot.retired_key}) {
    *field = any();
  }
  for (uint32_t* field : {&slot.tail_crc, &slot.digest, &slot.epoch.number}) *field = static_cast<uint32_t>(any());
  slot.deleted_ns = static_cast<int64_t>(any());
  slot.state = static_cast<ReplicaState>(rng->Below(7));
  slot.retired = static_cast<Retired>(rng->Below(4));
  slot.overwritten = rng->Below(2) == 0;
  slot.tentative = rng->Below(2) == 0;
  return slot;
}

TEST(CompactRecord, KeepsEveryFieldWhateverItsValue) {
  Rng rng(1);
  const PackedPtr packed = NewPacked();
  EXPECT_EQ(packed->record(), PutRecord());
  for (int i = 0; i < 10'000; ++i) {
    const PutRecord record{RandomSlot(&rng), static_cast<uint32_t>(rng.Next()), static_cast<uint32_t>(rng.Below(2)),
                           rng.Below(2) * rng.Next(), static_cast<uint16_t>(rng.Below(8))};
    packed->SetRecord(record);
    ASSERT_EQ(packed->record(), record) << i;
  }
}

class Resting : public testing::Test {
 protected:
  static constexpr size_t kOwnFiles = put_test::kSparseSize;

  Resting() {
    rig_.options.max_loaded = 2;
    rig_.Down(sim::Node::Death::kProcess);
    rig_.Boot();
  }
  void Do(Task<Status> task) { ASSERT_TRUE(rig_.Run(std::move(task)).value()); }
  // Enough other replicas come that all which can go to rest.
  void PutOthers() {
    for (int i = 0; i < 20; ++i) Do(Put(&rig_, &fates_, next_++, 10));
  }

  Rig rig_{1};
  Fates fates_;
  uint64_t next_ = 1000;
};

TEST_F(Resting, OnlyAFewReplicasAndTombstonesStayAwake) {
  for (uint64_t n = 1; n <= 200; ++n) Do(Put(&rig_, &fates_, n, n % 4 == 0 ? kOwnFiles : 100, n % 3 != 0));
  EXPECT_LT(rig_.store->awake(), 10U);
  for (uint64_t n = 1; n <= 100; ++n) Do(Delete(&rig_, &fates_, n));
  EXPECT_LT(rig_.store->awake(), 10U);
  Check(&rig_, fates_, false);
  rig_.Down(sim::Node::Death::kProcess);
  rig_.Boot();
  EXPECT_LT(rig_.store->awake(), 20U);
  Check(&rig_, fates_, false);
  EXPECT_EQ(rig_.store->inventory().totals().replicas, 100U);
  EXPECT_EQ(rig_.store->inventory().totals().tombstones, 100U);
}

TEST_F(Resting, AReplicaKeepsWhatThisBootKnowsOfIt) {
  for (const uint64_t n : {1, 2}) {
    Do(Put(&rig_, &fates_, n, n == 1 ? kOwnFiles : 100));
    const Mono answered = rig_.node.Now();
    std::weak_ptr<Replica> object;
    Slot slot;
    {
      const ReplicaPtr replica = rig_.store->Find(Chunk(n));
      replica->last_serial = 7;
      replica->out_of_step = Version(3, 1);
      replica->known_acked = 50;
      replica->answered_at = replica->reread_at = answered;
      replica->readable_from = Version(2, 9);
      object = replica;
      slot = replica->file->slot();
    }
    PutOthers();
    EXPECT_EQ(object.expired(), n == 1) << "a record of the put log has no room for these";
    const ReplicaPtr replica = rig_.store->Find(Chunk(n));
    EXPECT_EQ(replica->file->slot(), slot);
    EXPECT_EQ(replica->last_serial, 7U);
    EXPECT_EQ(replica->out_of_step, Version(3, 1));
    EXPECT_EQ(replica->known_acked, 50U);
    EXPECT_EQ(replica->answered_at, answered);
    EXPECT_EQ(replica->reread_at, answered);
    EXPECT_EQ(replica->readable_from, Version(2, 9));
    EXPECT_TRUE(replica->verified);
  }
}

TEST_F(Resting, AChunkNeverHasTwoLocks) {
  Do(Put(&rig_, &fates_, 1, 100));
  const ReplicaPtr held = rig_.store->Find(Chunk(1));
  PutOthers();
  EXPECT_EQ(rig_.store->Find(Chunk(1)), held);
}

}  // namespace
}  // namespace picket::cs::put_test
