// Appended bytes that are synced in the redo file alone (chunkserver/replica/replica_tail.cc).
#include "common/base/coding.h"
#include "tests/unit/chunkserver/failing_syncs.h"
#include "tests/unit/chunkserver/witness.h"

namespace picket::cs {
namespace {

using namespace disk_test;

class TailTest : public ReplicaFileTest {
 protected:
  void SetUp() override {
    rig_.world.mutable_config().sector_survival = 0;
    rig_.world.mutable_config().writeback_chance = 0;
    w_.created = true;
    ASSERT_TRUE(*rig_.Run(SyncFewBytesOften(&rig_, &w_)));
    ASSERT_TRUE(file()->tail_logged());
  }
  void Restart(Node::Death death) {
    rig_.Down(death);
    rig_.Boot();
  }
};

TEST_F(TailTest, OutlivesAPowerCutAndIsPutIntoPlace) {
  ASSERT_LT(file()->slot().durable_length, 100u);
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
  EXPECT_EQ(file()->slot().durable_length, w_.durable);
  EXPECT_FALSE(rig_.node.disk().Exists(RedoPath()));
}

TEST(Tail, PowerIsLostAtEveryChangeOfAStart) {
  for (uint64_t seed = 0; seed < 120 && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Rig rig(seed);
    Witness w{.created = true, .version = Version(3, 1), .next_version = Version(3, 1)};
    ASSERT_TRUE(*rig.Run(rig.store->Create(rig.store->FindOrAdd(kChunk), rig.NewSlot())));
    ASSERT_TRUE(*rig.Run(SyncFewBytesOften(&rig, &w)));
    rig.Down(seed % 2 == 0 ? Node::Death::kPower : Node::Death::kProcess);
    RestartAndLosePower(&rig, 1 + seed / 4);
    Check(&rig, w, true);
  }
}

TEST_F(TailTest, ASealKeepsItAlsoWithoutASync) {
  ASSERT_TRUE(*rig_.Run(file()->Seal(kSession, /*sync=*/false)));
  EXPECT_FALSE(rig_.node.disk().Exists(RedoPath()));
  Restart(Node::Death::kPower);
  w_.sealed = true;
  Check(&rig_, w_, true);
}

TEST_F(TailTest, WhatReplacesItsBytesIsNotUndone) {
  const uint64_t at = w_.durable - 10;
  ASSERT_TRUE(*rig_.Run(file()->Overwrite(at, Buffer::Copy("new"), PieceCrcs(at, "new"))));
  ASSERT_TRUE(*rig_.Run(Sync(&rig_, &w_)));
  w_.other = w_.content.replace(at, 3, "new");
  ASSERT_TRUE(Add(1, 10));
  ASSERT_TRUE(*rig_.Run(Sync(&rig_, &w_)));
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
}

TEST_F(TailTest, ItsPartsMayHaveAnySizeUpToABlock) {
  for (const size_t size : {kBlockSize - w_.applied % kBlockSize, kBlockSize, kBlockSize - 1, size_t{1}, kBlockSize + 1}) {
    ASSERT_TRUE(Add(size, size));
    ASSERT_TRUE(*rig_.Run(Sync(&rig_, &w_)));
  }
  ASSERT_LT(file()->slot().durable_length, 100u);
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
}

TEST_F(TailTest, KeepsNoFilesOpenThatOthersNeed) {
  for (uint64_t i = 1; i <= 3 * Rig::StoreOptions().max_loaded; ++i) {
    Slot slot = rig_.NewSlot();
    slot.instance = InstanceId(1 + i);
    ASSERT_TRUE(*rig_.Run(rig_.store->Create(rig_.store->FindOrAdd(ChunkId(kChunk.value + i)), slot)));
  }
  EXPECT_FALSE(file()->loaded());
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
}

TEST_F(TailTest, AFullOneIsFollowedByAnotherInTheSameFile) {
  const auto redo = rig_.node.disk().Find(RedoPath());
  for (size_t i = 0; i < 2 * RedoLog::kMaxTailRecords; ++i) {
    ASSERT_TRUE(Add(i, 10));
    ASSERT_TRUE(*rig_.Run(Sync(&rig_, &w_)));
    ASSERT_TRUE(file()->tail_logged());
  }
  EXPECT_GT(file()->slot().durable_length, w_.durable - 100);
  EXPECT_EQ(rig_.node.disk().Find(RedoPath()), redo);
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
}

TEST(Tail, PowerIsLostAtEveryChangeBetweenTwoOfThem) {
  for (uint64_t seed = 0; seed < 64 && !testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Rig rig(seed);
    Witness w{.created = true, .version = Version(3, 1), .next_version = Version(3, 1)};
    ASSERT_TRUE(*rig.Run(rig.store->Create(rig.store->FindOrAdd(kChunk), rig.NewSlot())));
    // With 248 the first tail ends with a block.
    const size_t size = seed % 2 == 0 ? 100 : 248;
    constexpr size_t kSyncs = ReplicaFile::kSmallSyncsForTail + RedoLog::kMaxTailRecords;
    ASSERT_TRUE(*rig.Run(Append(&rig, &w, seed, kBlockSize % kSyncs)));
    ASSERT_TRUE(*rig.Run(SyncOften(&rig, &w, kSyncs, size)));
    const uint64_t first_end = w.durable;
    rig.node.disk().faults.lose_power_at = 1 + seed / 4;
    const auto ended = rig.Run(SyncOften(&rig, &w, 2, size));
    if (ended && *ended) {
      EXPECT_EQ(rig.replica()->file->slot().durable_length, first_end);
    } else {
      EXPECT_LT(seed, 60u) << "there are more changes";
    }
    rig.Down(Node::Death::kPower);
    rig.Boot();
    Check(&rig, w, true);
    Continue(&rig);
  }
}

TEST_F(TailTest, AWriterCannotLeaveARecordOfItsOwnMakingBehindTheNextOne) {
  ASSERT_TRUE(*rig_.Run(file()->SyncUpTo(file()->length(), file()->slot().lineage)));
  // The first tail begins with ten bytes and then a record; the second is of ten bytes, and so ends where that begins.
  const uint64_t begin = w_.applied;
  const size_t forged_size = kRedoHeadSize + 9;
  const uint64_t end = begin + forged_size + 10 * (RedoLog::kMaxTailRecords + 1);
  std::string body;
  PutFixed(&body, static_cast<uint32_t>(end % kBlockSize));
  body += "crc!x";
  const RedoHead head{.instance = file()->slot().instance,
                      .sequence = file()->slot().sequence + 1,
                      .block = static_cast<uint32_t>(end / kBlockSize),
                      .size = 9,
                      .crc = Crc32c(body),
                      .kind = RedoHead::Kind::kTail};
  const std::string bytes = "ten bytes," + EncodeRedoHead(head) + body;
  ASSERT_TRUE(*rig_.Run(file()->Append(Buffer::Copy(bytes), PieceCrcs(begin, bytes), true)));
  w_.applied = (w_.content += bytes).size();
  ASSERT_TRUE(*rig_.Run(Sync(&rig_, &w_)));
  ASSERT_TRUE(*rig_.Run(SyncOften(&rig_, &w_, RedoLog::kMaxTailRecords, 10)));
  ASSERT_EQ(std::pair(file()->length(), file()->slot().sequence), std::pair(end, head.sequence));
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
}

TEST(FailedSync, BetweenTwoTailsLosesNothingThatWasPromised) {
  for (uint64_t at = 0; !testing::Test::HasFailure(); ++at) {
    SCOPED_TRACE("syncs fail from operation " + std::to_string(at));
    Rig rig(at);
    Witness w{.created = true, .version = Version(3, 1), .next_version = Version(3, 1)};
    ASSERT_TRUE(*rig.Run(rig.store->Create(rig.store->FindOrAdd(kChunk), rig.NewSlot())));
    ASSERT_TRUE(*rig.Run(SyncOften(&rig, &w, ReplicaFile::kSmallSyncsForTail + RedoLog::kMaxTailRecords, 100)));
    const bool finished = RestartAfterFailedSync(&rig, at, SyncOften(&rig, &w, 2, 100));
    Check(&rig, w, false);
    Continue(&rig);
    if (finished) break;
    ASSERT_LT(at, 100u);
  }
}

TEST_F(TailTest, TakesTheCallersBytesWhereTheyAreAllOfIt) {
  const uint64_t first = w_.applied;
  const auto sync = [&](uint64_t offset, size_t size) {
    const Appended last{offset, Buffer::Copy(w_.content.substr(offset, size))};
    return *rig_.Run(file()->SyncUpTo(offset + size, file()->slot().lineage, ReplicaFile::Where::kAnywhere, last));
  };
  ASSERT_TRUE(Add(1, 10) && rig_.node.disk().FlipBit(DataPath(), first, 3) && sync(first, 10));  // so they were not read
  ASSERT_TRUE(Add(2, 10) && Add(3, 10) && sync(first + 20, 10));
  ASSERT_TRUE(Add(4, 10) && Add(5, 10) && sync(first + 30, 10));
  w_.durable = w_.applied;
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
}

TEST_F(TailTest, RotInItIsCorruptNotShort) {
  rig_.Down(Node::Death::kProcess);
  ASSERT_TRUE(rig_.node.disk().FlipBit(RedoPath(), 1000, 3));
  rig_.Boot();
  EXPECT_EQ(rig_.replica()->marks().state, ReplicaState::kCorrupt);
}

TEST_F(TailTest, BytesThatRottedBeforeTheyWereLoggedGetNoGoodChecksum) {
  ASSERT_TRUE(Add(1, 100));
  ASSERT_TRUE(rig_.node.disk().FlipBit(DataPath(), w_.applied - 1, 3));
  ASSERT_TRUE(*rig_.Run(Sync(&rig_, &w_)));
  Restart(Node::Death::kPower);
  EXPECT_EQ(rig_.replica()->marks().state, ReplicaState::kCorrupt);
}

TEST_F(TailTest, OnAFullDiskNothingIsPromisedThatIsNotKept) {
  for (uint64_t i = 0; i < 4; ++i) {
    ASSERT_TRUE(Add(i, 90000));
    rig_.node.disk().faults.full = i > 1;
    (void)rig_.Run(Sync(&rig_, &w_));
    rig_.node.disk().faults.full = false;
  }
  ASSERT_TRUE(*rig_.Run(Sync(&rig_, &w_)));
  Restart(Node::Death::kPower);
  Check(&rig_, w_, true);
}

}  // namespace
}  // namespace picket::cs
