// Compaction of the put log, and its indexes: a crash or an error at every step, full disks, and damage.
#include "chunkserver/disk/index_entry.h"
#include "tests/unit/chunkserver/all_replicas.h"
#include "tests/unit/chunkserver/failing_syncs.h"
#include "tests/unit/chunkserver/put_rig.h"

namespace picket::cs::put_test {
namespace {

using disk_test::RunWithFault;
using sim::Node;

constexpr Nanos kCompacted = PutLog::kQuietFor + 10s;
constexpr uint64_t kLast = 20;  // above the chunks of Churn

// Segments of about eight records, compacted in steps of two.
class SmallSegments : public Rig {
 public:
  explicit SmallSegments(uint64_t seed) : Rig(seed) {
    options.puts = {.segment_bytes = 8 << 10, .step_bytes = 2 << 10};
    Restart(Node::Death::kProcess);
  }
  void Restart(Node::Death death) {
    Down(death);
    node.disk().faults = {};
    Boot();
  }
  PutLog::Totals totals() const { return store->disks().front()->puts->totals(); }
  // Whatever has happened: all replicas can be erased, none comes back, and compaction leaves no record.
  void ExpectAllCanGo(Fates* fates) {
    if (!Run(Erase(this, fates, 1, kLast)).value()) {
      world.RunFor(2 * PutLog::kRetryAfter);
      ASSERT_TRUE(Run(Erase(this, fates, 1, kLast)).value());
    }
    Restart(Node::Death::kPower);
    Check(this, *fates, false);
    ASSERT_TRUE(Run(Erase(this, fates, 1, kLast)).value());  // puts that failed, and were found now
    const auto left = Run(store->quarantine().List()).value();
    for (const Quarantined& entry : left.value().entries) ASSERT_TRUE(Run(store->Purge(entry.name)).value());
    world.RunFor(kCompacted);
    EXPECT_EQ(Segments(this).size() + Segments(this, ".index").size(), 0u);
    EXPECT_EQ(FilesIn(this, "replicas").size(), 0u);
  }
};

// Every kind of record is moved, and changed before and after that.
Task<Status> Churn(Rig* rig, Fates* fates) {
  PICKET_CO_TRY(co_await PutMany(rig, fates, 1, 9, 600));
  PICKET_CO_TRY(co_await PutMany(rig, fates, 9, 15, 600));
  PICKET_CO_TRY(co_await Copy(rig, fates, 15));
  co_await rig->node.Sleep(2 * PutLog::kTidyEvery);  // the first segment gets its index
  PICKET_CO_TRY(co_await Raise(rig, fates, 1));
  PICKET_CO_TRY(co_await Raise(rig, fates, 2, Stage::kReopened));
  for (const uint64_t n : {3, 4, 5}) PICKET_CO_TRY(co_await Delete(rig, fates, n));
  PICKET_CO_TRY(co_await Purge(rig, fates, 4));
  PICKET_CO_TRY(co_await Forget(rig, fates, 5));
  PICKET_CO_TRY(co_await Erase(rig, fates, 6, 7));
  PICKET_CO_TRY(co_await Erase(rig, fates, 9, 15, 2));
  co_await rig->node.Sleep(kCompacted);
  PICKET_CO_TRY(co_await Restore(rig, fates, 3));
  PICKET_CO_TRY(co_await Erase(rig, fates, 7, 9));
  co_return co_await Erase(rig, fates, 15, 16);
}

void Adopt(Rig* rig, Fates* fates) {
  for (auto& [chunk, fate] : *fates) fate.done = fate.begun = StageOf(rig, chunk, fate);
}

class CompactionCrash : public testing::TestWithParam<uint64_t> {};

TEST_P(CompactionCrash, PowerIsLostAtEveryChange) {
  for (uint64_t at = 1; !HasFailure(); ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    SmallSegments rig(GetParam() * 1000 + at);
    Fates fates;
    rig.node.disk().faults.lose_power_at = at;
    const bool ended = rig.Run(Churn(&rig, &fates)).value_or(Fail(Code::kIoError, "power")).has_value();
    ASSERT_TRUE(ended || at < 1000);
    if (ended) EXPECT_GT(rig.totals().compacted, 0u);
    rig.Restart(Node::Death::kPower);
    Check(&rig, fates, true);
    rig.ExpectAllCanGo(&fates);
    if (ended) break;
  }
}

// The next process sees what is only in the page cache, acts on it, and then loses power.
TEST_P(CompactionCrash, TheProcessIsKilledAtEveryOperation) {
  for (uint64_t at = 1; !HasFailure(); ++at) {
    SCOPED_TRACE("killed after operation " + std::to_string(at));
    SmallSegments rig(GetParam() * 1000 + at);
    Fates fates;
    bool ended = false;
    const uint64_t last = rig.node.disk().operations() + at;
    rig.node.Spawn([](Task<Status> script, bool* end) -> Task<> {
      const Status done = co_await std::move(script);
      EXPECT_TRUE(done);
      *end = true;
    }(Churn(&rig, &fates), &ended));
    while (!ended && rig.node.disk().operations() < last) rig.world.Step();
    rig.Restart(Node::Death::kProcess);
    Check(&rig, fates, false);
    rig.ExpectAllCanGo(&fates);
    if (ended) break;
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, CompactionCrash, testing::Values(1));

// The fault begins at every operation of the script. Then it ends, and the same process or a new one goes on.
void SweepFault(bool sim::SimDisk::Faults::* fault, bool restart) {
  for (uint64_t at = 0; !testing::Test::HasFailure(); ++at) {
    SCOPED_TRACE("from operation " + std::to_string(at));
    SmallSegments rig(at);
    Fates fates;
    bool& on = rig.node.disk().faults.*fault;
    const Status ended = RunWithFault(&rig, &on, at, Churn(&rig, &fates));
    if (!std::exchange(on, false)) {
      EXPECT_TRUE(ended);
      break;
    }
    // A replica with files of its own is given up after an error, and a start deals with that.
    if (restart || fates[Chunk(2)].done != fates[Chunk(2)].begun || fates[Chunk(15)].done != fates[Chunk(15)].begun) {
      rig.Restart(Node::Death::kProcess);
    }
    Check(&rig, fates, false);
    rig.ExpectAllCanGo(&fates);
  }
}

TEST(CompactionFault, SyncsFailAtEveryOperation) { SweepFault(&sim::SimDisk::Faults::fail_syncs, false); }
TEST(CompactionFault, SyncsFailAndTheProcessIsKilled) { SweepFault(&sim::SimDisk::Faults::fail_syncs, true); }
TEST(CompactionFault, TheDiskIsFullAtEveryOperation) { SweepFault(&sim::SimDisk::Faults::full, false); }
TEST(CompactionFault, ReadsFailAtEveryOperation) { SweepFault(&sim::SimDisk::Faults::fail_reads, false); }

class Compaction : public testing::Test {
 protected:
  Compaction() : rig_(7) {}
  void Do(Task<Status> task) {
    const Status done = rig_.Run(std::move(task)).value();
    ASSERT_TRUE(done) << done.error().ToString();
  }
  // Chunks 1 to 8 in one indexed segment.
  void FillSegment() {
    Do(PutMany(&rig_, &fates_, 1, 9, 600));
    rig_.Restart(Node::Death::kProcess);
    rig_.world.RunFor(2 * PutLog::kTidyEvery);
    ASSERT_EQ(Segments(&rig_, ".index").size(), 1u);
  }
  ReplicaState StateOf(uint64_t n) { return rig_.store->Find(Chunk(n))->marks().state; }
  const Packed& RecordOf(uint64_t n) { return *rig_.store->Find(Chunk(n))->file->packed(); }
  // Of these chunks, the one that a compaction moves first.
  uint64_t LastOf(uint64_t from, uint64_t to) {
    for (uint64_t n = from; n < to; ++n) from = RecordOf(n).at > RecordOf(from).at ? n : from;
    return from;
  }
  void LoseAllThatIsNotSynced() {
    rig_.world.mutable_config().sector_survival = 0;
    rig_.world.mutable_config().writeback_chance = 0;
  }
  sim::SimDisk& disk() { return rig_.node.disk(); }

  SmallSegments rig_;
  Fates fates_;
};

TEST_F(Compaction, GivesTheSpaceOfPurgedReplicasBackAndMakesNoFiles) {
  Do(PutMany(&rig_, &fates_, 1, 65, 3000));
  const uint64_t before = rig_.totals().bytes;
  for (uint64_t n = 1; n < 65; n += 2) Do(Delete(&rig_, &fates_, n));
  rig_.world.RunFor(5min);
  EXPECT_EQ(rig_.totals().compacted, 0u) << "what is in quarantine is no garbage";
  EXPECT_EQ(rig_.Run(rig_.store->quarantine().Count()).value().value(), 32u);
  Do(Erase(&rig_, &fates_, 1, 65, 2));
  rig_.world.RunFor(5min);
  EXPECT_EQ(rig_.totals().bytes, before / 2);
  EXPECT_EQ(FilesIn(&rig_, "replicas").size() + FilesIn(&rig_, "quarantine").size(), 0u);
  Check(&rig_, fates_, false);
}

TEST_F(Compaction, AFullDiskDeletesPurgesAndCompacts) {
  FillSegment();
  disk().faults.full = true;
  Do(Erase(&rig_, &fates_, 1, 9, 2));
  rig_.world.RunFor(kCompacted);
  EXPECT_EQ(rig_.totals().bytes, 4u * 1024);
  rig_.Restart(Node::Death::kPower);
  Check(&rig_, fates_, true);
}

TEST_F(Compaction, NeedsRoomForOnlyOneStep) {
  rig_.options.puts = {.segment_bytes = 4 << 20, .step_bytes = 32 << 10};
  rig_.Restart(Node::Death::kProcess);
  Do(PutMany(&rig_, &fates_, 1, 101, 30'000));
  rig_.Restart(Node::Death::kProcess);
  rig_.world.RunFor(2 * PutLog::kTidyEvery);
  const SpaceInfo space = disk().Space();
  rig_.world.mutable_config().disk_capacity_bytes = space.total_bytes - space.free_bytes;
  Do(Erase(&rig_, &fates_, 1, 101, 2));
  rig_.world.RunFor(kCompacted);
  EXPECT_EQ(rig_.totals().garbage, 0u);
  EXPECT_GT(disk().Space().free_bytes, 0u);
  Check(&rig_, fates_, false);
}

TEST_F(Compaction, ReplicasAreReadChangedAndErasedBetweenItsSteps) {
  LoseAllThatIsNotSynced();
  rig_.options.puts = {.segment_bytes = 1 << 20, .step_bytes = 1};
  rig_.Restart(Node::Death::kProcess);
  Do(PutMany(&rig_, &fates_, 1, 121));
  rig_.Restart(Node::Death::kProcess);
  const std::string segment = Segments(&rig_).front();
  Do(Erase(&rig_, &fates_, 1, 41));
  ASSERT_TRUE(rig_.world.RunUntil([&] { return rig_.totals().compacted > 4 * kPutAlign; }, kCompacted));
  Do(Raise(&rig_, &fates_, 41));
  Do(Raise(&rig_, &fates_, 42, Stage::kReopened));
  Do(Delete(&rig_, &fates_, 43));
  for (const uint64_t moved : {100, 90, 80, 70, 60}) {
    ASSERT_TRUE(rig_.world.RunUntil([&] { return RecordOf(moved).segment->path != segment; }, kCompacted));
    Do(Erase(&rig_, &fates_, moved, moved + 1));
    ASSERT_TRUE(disk().Exists(segment));
    rig_.Restart(Node::Death::kPower);
    ASSERT_FALSE(rig_.store->Find(Chunk(moved)));
  }
  for (int reads = 0; disk().Exists(segment); ++reads) {
    ASSERT_LT(reads, 1000);
    Check(&rig_, fates_, true);
    rig_.world.RunFor(20ms);
    if (reads == 0) rig_.world.RunUntil([&] { return rig_.totals().compacted > 0; }, kCompacted);
  }
}

TEST_F(Compaction, BytesThatAreBeingSentStay) {
  FillSegment();
  Check(&rig_, fates_, false);
  const uint64_t last = LastOf(4, 9);
  const FileSlice slice = rig_.store->Find(Chunk(last))->file->Slice(0, 600);
  Do(Erase(&rig_, &fates_, 1, 4));
  rig_.world.RunFor(kCompacted);
  ASSERT_GT(rig_.totals().compacted, 0u);
  const Buffer sent = Buffer::Zeros(600);
  ASSERT_TRUE(rig_.Run(slice.file->ReadAt(slice.offset, sent)).value());
  EXPECT_TRUE(sent.view() == fates_[Chunk(last)].content.substr(0, 600));
  Check(&rig_, fates_, false);
}

TEST_F(Compaction, DamageIsMovedAsItIsAndCostsOnlyItsReplica) {
  FillSegment();
  const std::string segment = Segments(&rig_).front();
  ASSERT_TRUE(disk().FlipBit(segment, RecordOf(7).at + kPutHeadSize + 10, 0));
  ASSERT_TRUE(disk().FlipBit(segment, RecordOf(8).at + 150, 0));
  rig_.Restart(Node::Death::kProcess);
  Do(Erase(&rig_, &fates_, 1, 4));
  rig_.world.RunFor(kCompacted);
  ASSERT_FALSE(disk().Exists(segment));
  Do(Put(&rig_, &fates_, 9, 100));
  rig_.Restart(Node::Death::kPower);
  for (const uint64_t n : {7, 8}) {
    EXPECT_EQ(StateOf(n), ReplicaState::kCorrupt) << n;
    fates_.erase(Chunk(n));
  }
  Check(&rig_, fates_, true);
}

TEST_F(Compaction, DamageThatItFindsInARestingReplicaIsReported) {
  FillSegment();
  const std::string segment = Segments(&rig_).front();
  ASSERT_TRUE(disk().FlipBit(segment, RecordOf(8).at + 150, 0));
  rig_.Restart(Node::Death::kProcess);
  std::vector<ChunkId> reported;
  rig_.store->OnCorrected([&reported](const Replica& replica) { reported.push_back(replica.chunk); });
  Do(Erase(&rig_, &fates_, 1, 4));
  rig_.world.RunFor(kCompacted);
  ASSERT_FALSE(disk().Exists(segment));
  EXPECT_EQ(rig_.Run(rig_.store->Locked(Chunk(8))).value().marks.state, ReplicaState::kCorrupt);
  EXPECT_EQ(reported, std::vector{Chunk(8)});
}

TEST_F(Compaction, TheSegmentsOfManyStartsAreMerged) {
  rig_.options.puts = {};
  for (uint64_t n = 1; n <= 2 * PutLog::kMaxSmall; ++n) {
    rig_.Restart(Node::Death::kProcess);
    Do(Put(&rig_, &fates_, n, 100));
  }
  rig_.world.RunFor(1min);
  EXPECT_EQ(Segments(&rig_).size(), PutLog::kMaxSmall + 1);
  Check(&rig_, fates_, false);
}

TEST_F(Compaction, ARottenReplicaIsNotRestored) {
  FillSegment();
  Do(Delete(&rig_, &fates_, 1));
  ASSERT_TRUE(disk().FlipBit(Segments(&rig_).front(), RecordOf(1).at + kPutHeadSize, 0));
  EXPECT_EQ(rig_.Run(Restore(&rig_, &fates_, 1)).value().error().code, Code::kCorrupt);
  EXPECT_EQ(StateOf(1), ReplicaState::kTombstone);
}

TEST_F(Compaction, AReopenedReplicaDoesNotFallBackToItsRecord) {
  FillSegment();
  Do(Raise(&rig_, &fates_, 1, Stage::kReopened));
  rig_.Down(Node::Death::kPower);
  rig_.node.Start();
  for (const std::string& path : FilesIn(&rig_, "replicas")) ASSERT_TRUE(disk().Unlink(path));
  rig_.Boot();
  EXPECT_FALSE(rig_.store->Find(Chunk(1)));
}

TEST_F(Compaction, AFailedChangeOfARecordDoesNotOutrankTheFilesThatReplacedIt) {
  Do(Put(&rig_, &fates_, 1, 600));
  ReplicaFile* const file = rig_.store->Find(Chunk(1))->file.get();
  PackedPtr record = file->packed();
  disk().faults.fail_syncs = true;
  ASSERT_FALSE(rig_.Run(Raise(&rig_, &fates_, 1)).value());
  disk().faults.fail_syncs = false;
  // The replica gets its files, but the record cannot be released.
  rig_.node.Spawn([](ReplicaFile* of) -> Task<> { EXPECT_TRUE(co_await of->Own()); }(file));
  while (record->record().has_marks()) {
    disk().faults.fail_writes = !file->packed();
    rig_.world.Step();
  }
  disk().faults.fail_writes = false;
  ASSERT_TRUE(record->segment->stale);
  record.reset();
  Do(Raise(&rig_, &fates_, 1, Stage::kReopened));
  rig_.Restart(Node::Death::kProcess);
  Check(&rig_, fates_, false);
}

// ---- the index of a segment ------------------------------------------------------------------------

using SegmentIndex = Compaction;

TEST_F(SegmentIndex, AStartReadsNoRecordAndEachUseReadsItsOwn) {
  FillSegment();
  Do(Raise(&rig_, &fates_, 2));
  rig_.Restart(Node::Death::kProcess);
  for (uint64_t n = 1; n < 9; ++n) EXPECT_TRUE(rig_.store->Find(Chunk(n))->unconfirmed());
  Check(&rig_, fates_, false);
  for (uint64_t n = 1; n < 9; ++n) EXPECT_FALSE(rig_.store->Find(Chunk(n))->unconfirmed());
}

TEST_F(SegmentIndex, AnOldCopyOfItMisleadsNoFence) {
  FillSegment();
  const std::string index = Segments(&rig_, ".index").front();
  const Buffer old = Buffer::Copy(disk().Contents(index).value());
  Do(Raise(&rig_, &fates_, 1));
  Do(Delete(&rig_, &fates_, 2));
  Do(Erase(&rig_, &fates_, 3, 4));
  Do(Raise(&rig_, &fates_, 4, Stage::kReopened));
  ASSERT_TRUE(disk().Write(*disk().Find(index), 0, old.span()));
  rig_.Restart(Node::Death::kProcess);
  EXPECT_EQ(rig_.Run(rig_.store->Locked(Chunk(1))).value().marks.version, Version(3, 2));
  EXPECT_EQ(rig_.Run(rig_.store->Use(rig_.store->Find(Chunk(2)))).value().error().code, Code::kUnavailable);
  EXPECT_EQ(rig_.Run(rig_.store->Locked(Chunk(3))).value().marks.state, ReplicaState::kNone);
  Check(&rig_, fates_, false);
}

TEST_F(SegmentIndex, DamageToItCostsNothing) {
  FillSegment();
  const std::string index = Segments(&rig_, ".index").front();
  for (uint64_t at = 0; at < 8 * kIndexEntrySize; at += 97) {
    ASSERT_TRUE(disk().FlipBit(index, at, 3));
    rig_.Restart(Node::Death::kProcess);
    EXPECT_FALSE(rig_.store->Find(Chunk(1))->unconfirmed());
    Check(&rig_, fates_, false);
    rig_.world.RunFor(2 * PutLog::kTidyEvery);
  }
}

TEST_F(SegmentIndex, RecordsThatCannotBeReadAreGivenUpOnlyAfterSeveralAttempts) {
  FillSegment();
  Do(Delete(&rig_, &fates_, 2));
  rig_.Restart(Node::Death::kProcess);
  disk().faults.fail_reads = true;
  const bool stopped = false;
  rig_.node.Spawn(rig_.store->CheckIndexes(&stopped));
  rig_.world.RunFor(90s);
  EXPECT_EQ(StateOf(1), ReplicaState::kSealed);
  EXPECT_FALSE(rig_.Run(rig_.store->Use(rig_.store->Find(Chunk(1)))).value());
  rig_.world.RunFor(1min);
  EXPECT_EQ(StateOf(1), ReplicaState::kCorrupt);
  EXPECT_EQ(StateOf(2), ReplicaState::kTombstone);
  disk().faults.fail_reads = false;
  rig_.ExpectAllCanGo(&fates_);
}

TEST_F(SegmentIndex, AReadErrorThatPassesCondemnsNoRecord) {
  FillSegment();
  Do(Delete(&rig_, &fates_, 2));
  rig_.Restart(Node::Death::kProcess);
  disk().faults.fail_reads = true;
  const bool stopped = false;
  rig_.node.Spawn(rig_.store->CheckIndexes(&stopped));
  rig_.world.RunFor(3min);
  ASSERT_EQ(StateOf(1), ReplicaState::kCorrupt);
  disk().faults.fail_reads = false;
  rig_.world.RunFor(3min);
  rig_.Restart(Node::Death::kProcess);
  EXPECT_EQ(StateOf(1), ReplicaState::kSealed);
  Check(&rig_, fates_, false);
}

// ---- directories of formats 3 and 4 ----------------------------------------------------------------

// Their logs have no end mark and no flags. A record stayed as it was when its replica got files and changed.
TEST_F(Compaction, ALogOfFormat3IsKeptAndItsOutdatedRecordsAreNot) {
  rig_.options.puts = {};
  rig_.Restart(Node::Death::kProcess);
  Do(PutMany(&rig_, &fates_, 1, 9, 600));
  const std::string segment = Segments(&rig_).front();
  const Buffer old = Buffer::Copy(disk().Contents(segment).value());
  for (const uint64_t n : {1, 2, 3}) Do(rig_.store->Find(Chunk(n))->file->Own());
  Do(Raise(&rig_, &fates_, 2));
  Do(Delete(&rig_, &fates_, 3));
  ASSERT_TRUE(disk().Write(*disk().Find(segment), 0, old.span()));
  rig_.Restart(Node::Death::kProcess);
  Check(&rig_, fates_, false);
  EXPECT_EQ(FilesIn(&rig_, "replicas").size(), 3u) << "the files of 2, and the tombstone of 3";
  rig_.ExpectAllCanGo(&fates_);
}

// ---- the index of replicas with their own files ----------------------------------------------------

constexpr size_t kLarge = kSparseSize;

Task<Status> ChurnFiles(Rig* rig, Fates* fates) {
  for (uint64_t n = 1; n < 5; ++n) PICKET_CO_TRY(co_await Put(rig, fates, n, kLarge));
  for (const Stage stage : {Stage::kRaised, Stage::kReopened}) {
    (void)rig->store->inventory();  // as each heartbeat does
    co_await rig->node.Sleep(2 * ReplicaIndex::kWriteAfter);
    PICKET_CO_TRY(co_await Delete(rig, fates, stage == Stage::kRaised ? 3 : 4));
    PICKET_CO_TRY(co_await Raise(rig, fates, 1, stage));
  }
  co_return Status();
}

TEST(ReplicaIndexCrash, NoStartShowsAnOldSlot) {
  for (uint64_t at = 1; !testing::Test::HasFailure(); ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    SmallSegments rig(at);
    Fates fates;
    rig.node.disk().faults.lose_power_at = at;
    const bool ended = rig.Run(ChurnFiles(&rig, &fates)).value_or(Fail(Code::kIoError, "power")).has_value();
    ASSERT_TRUE(ended || at < 1000);
    rig.Restart(Node::Death::kPower);
    std::erase_if(fates, [](const auto& fate) { return fate.second.done == Stage::kNone; });  // these may be open
    Check(&rig, fates, true);
    Adopt(&rig, &fates);
    rig.Restart(Node::Death::kPower);
    Check(&rig, fates, true);
    if (ended) break;
  }
}

class FileIndex : public Compaction {
 protected:
  void SetUp() override {
    Do(PutMany(&rig_, &fates_, 1, 4, kLarge));
    (void)rig_.store->inventory();
    rig_.world.RunFor(2 * ReplicaIndex::kWriteAfter);
    rig_.Restart(Node::Death::kProcess);
    ASSERT_TRUE(rig_.store->Find(Chunk(1))->unconfirmed());
  }
};

TEST_F(FileIndex, AnOldCopyOfItMisleadsNoFence) {
  const Buffer old = Buffer::Copy(disk().Contents("d/replica_index").value());
  Do(Raise(&rig_, &fates_, 1, Stage::kReopened));
  Do(Delete(&rig_, &fates_, 2));
  ASSERT_TRUE(disk().Write(*disk().Find("d/replica_index"), 0, old.span()));
  rig_.Restart(Node::Death::kProcess);
  EXPECT_EQ(rig_.Run(rig_.store->Locked(Chunk(1))).value().marks.version, Version(3, 3));
  Check(&rig_, fates_, false);
}

TEST_F(FileIndex, ADamagedMetaFileIsFoundAndReportedAfterTheStart) {
  ASSERT_TRUE(disk().Truncate(*disk().Find("d/replicas/" + ReplicaFile::MetaName(Chunk(2))), 0));
  std::vector<ChunkId> corrected;
  rig_.store->OnCorrected([&](const Replica& replica) { corrected.push_back(replica.chunk); });
  const bool stopped = false;
  rig_.node.Spawn(rig_.store->CheckIndexes(&stopped));
  rig_.world.RunFor(1s);
  EXPECT_EQ(corrected, std::vector{Chunk(2)});
  EXPECT_EQ(rig_.store->inventory().totals().replicas, 2u);
  EXPECT_EQ(FilesIn(&rig_, "aside").size(), 2u);
}

TEST_F(FileIndex, AReplicaThatHasLostItsSealIsCorrupt) {
  const uint64_t newest = rig_.store->Find(Chunk(2))->file->slot().sequence % 2;
  const std::string stem = "d/replicas/" + ToString(Chunk(2));
  ASSERT_TRUE(disk().Write(*disk().Find(stem + ".meta"), newest * kSlotSize + 20, Buffer::Copy("a torn write").span()));
  ASSERT_TRUE(disk().FlipBit(stem + ".data", 10, 0));
  EXPECT_EQ(rig_.Run(rig_.store->Locked(Chunk(2))).value().marks.state, ReplicaState::kCorrupt);
}

TEST_F(FileIndex, AReplicaStaysListedWhileItsSlotIsReadAgain) {
  const uint64_t older = (rig_.store->Find(Chunk(2))->file->slot().sequence + 1) % 2;
  ASSERT_TRUE(disk().FlipBit("d/replicas/" + ReplicaFile::MetaName(Chunk(2)), older * kSlotSize + 3000, 0));
  const bool stopped = false;
  rig_.node.Spawn(rig_.store->CheckIndexes(&stopped));
  EXPECT_FALSE(rig_.world.RunUntil([&] { return AllReplicas(*rig_.store).size() < 3; }, 1s));
  EXPECT_FALSE(rig_.store->Find(Chunk(2))->unconfirmed());
}

TEST_F(FileIndex, AnEntryIsRemovedDurablyEvenOnAFullDisk) {
  LoseAllThatIsNotSynced();
  disk().faults.full = true;
  Do(Raise(&rig_, &fates_, 2));
  Do(Delete(&rig_, &fates_, 1));
  rig_.Restart(Node::Death::kPower);
  Check(&rig_, fates_, true);
}

TEST_F(FileIndex, ADirectoryWithoutOneGetsItAndListsOnlyDurableSlots) {
  LoseAllThatIsNotSynced();
  const uint64_t end = 4 + ReplicaStore::kWorthIndexing;
  Do(PutMany(&rig_, &fates_, 4, end, kLarge));
  // A process is killed between writing a slot and syncing it.
  Slot raised = rig_.store->Find(Chunk(4))->file->slot();
  raised.version = Version(3, 2);
  ++raised.sequence;
  const Buffer slot = Buffer::Copy(EncodeSlot(raised));
  const auto meta = disk().Find("d/replicas/" + ReplicaFile::MetaName(Chunk(4)));
  ASSERT_TRUE(disk().Write(*meta, raised.sequence % 2 * kSlotSize, slot.span()));
  fates_[Chunk(4)].done = fates_[Chunk(4)].begun = Stage::kRaised;
  ASSERT_TRUE(disk().Unlink("d/replica_index"));
  rig_.Restart(Node::Death::kProcess);
  const bool stopped = false;
  rig_.node.Spawn(rig_.store->CheckIndexes(&stopped));
  rig_.world.RunFor(2 * ReplicaIndex::kWriteAfter);
  rig_.Restart(Node::Death::kProcess);
  const uint64_t before = disk().operations();
  rig_.Restart(Node::Death::kPower);
  EXPECT_LT(disk().operations() - before, 30u);
  EXPECT_EQ(rig_.Run(rig_.store->Locked(Chunk(4))).value().marks.version, raised.version);
  Check(&rig_, fates_, true);
}

}  // namespace
}  // namespace picket::cs::put_test
