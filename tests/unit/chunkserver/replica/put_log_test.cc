// Small replicas that come whole, through the log that they share: crashes at every step, rot, full and failing disks.
#include "chunkserver/replica/put_log.h"

#include "tests/unit/chunkserver/all_replicas.h"
#include "tests/unit/chunkserver/failing_syncs.h"
#include "tests/unit/chunkserver/put_rig.h"

namespace picket::cs {
namespace {

using namespace disk_test;
using namespace put_test;

// ---- the format ------------------------------------------------------------------------------------

constexpr uint64_t kLog = 0x1234;

// As the log writes them, each group with its own sync.
std::string LogOf(const std::vector<std::string>& contents) {
  std::string log;
  for (const std::string& content : contents) {
    PutRecord record;
    record.slot.cluster = "c1";
    record.slot.chunk = ChunkId(log.size() + 1);
    record.slot.state = ReplicaState::kSealed;
    record.slot.chunk_size = kMaxPutData;
    record.slot.length = record.size = static_cast<uint32_t>(content.size());
    record.crc = BlocksOf(content).back();
    record.durable = log.size();
    const std::string head = EncodePut(record, kLog, log.size());
    const size_t end = log.size() + PutExtent(head.size(), content.size());
    log += head + EncodePutTable(BlocksOf(content)) + content;
    log.resize(end);
  }
  return log;
}

TEST(PutRecordTest, WhatIsWrittenIsFoundAmongZeros) {
  const std::vector<std::string> contents = {RandomBytes(1, 1), RandomBytes(2, 4096), RandomBytes(3, kMaxPutData)};
  const std::string log = LogOf(contents) + std::string(5000, '\0');
  const PutScan scan = PutScanner(log, kLog).Finish();
  EXPECT_EQ(scan.lost, 0u);
  ASSERT_EQ(scan.found.size(), contents.size());
  for (size_t i = 0; i < contents.size(); ++i) {
    EXPECT_TRUE(scan.found[i].whole);
    EXPECT_TRUE(log.substr(scan.found[i].data_at, scan.found[i].record.size) == contents[i]);
    EXPECT_EQ(scan.found[i].record.slot.cluster, "c1");
  }
  EXPECT_TRUE(PutScanner(log, kLog + 1).Finish().found.empty()) << "records of another log";
}

TEST(PutRecordTest, ATornEndIsNothingAndRotBeforeItIsNamed) {
  const std::string log = LogOf({RandomBytes(1, 1000), RandomBytes(2, 1000), RandomBytes(3, 1000)});
  const size_t record = log.size() / 3;
  for (const size_t broken : {0u, 1u, 2u}) {
    std::string bad = log;
    bad[broken * record + record / 2] ^= 1;  // in the data
    PutScan scan = PutScanner(bad, kLog).Finish();
    ASSERT_EQ(scan.found.size(), broken == 2 ? 2u : 3u);
    for (size_t i = 0; i < scan.found.size(); ++i) EXPECT_EQ(scan.found[i].whole, i != broken);
    EXPECT_EQ(scan.lost, 0u);

    bad = log;
    bad[broken * record + 60] ^= 1;  // in the marks
    scan = PutScanner(bad, kLog).Finish();
    EXPECT_EQ(scan.found.size(), 2u);
    EXPECT_EQ(scan.lost, broken == 2 ? 0 : record);
  }
}

// ---- crashes ---------------------------------------------------------------------------------------

Task<Status> Script(Rig* rig, Fates* fates) {
  PICKET_CO_TRY(co_await PutMany(rig, fates, 1, 6));
  PICKET_CO_TRY(co_await Put(rig, fates, 6, 70, false));
  PICKET_CO_TRY(co_await Raise(rig, fates, 1));
  PICKET_CO_TRY(co_await Raise(rig, fates, 4, Stage::kReopened));
  PICKET_CO_TRY(co_await Delete(rig, fates, 2));
  PICKET_CO_TRY(co_await Delete(rig, fates, 3));
  PICKET_CO_TRY(co_await Forget(rig, fates, 3));
  PICKET_CO_TRY(co_await PutMany(rig, fates, 10, 30));
  PICKET_CO_TRY(co_await Delete(rig, fates, 11));
  PICKET_CO_TRY(co_await Forget(rig, fates, 11));
  PICKET_CO_TRY(co_await PutMany(rig, fates, 30, 34));
  rig->node.disk().faults.full = true;
  PICKET_CO_TRY(co_await Delete(rig, fates, 31));
  PICKET_CO_TRY(co_await Delete(rig, fates, 33));
  rig->node.disk().faults.full = false;
  PICKET_CO_TRY(co_await Forget(rig, fates, 31));
  PICKET_CO_TRY(co_await PutMany(rig, fates, 34, 36));
  co_return Status();
}

class PutCrashTest : public testing::TestWithParam<uint64_t> {};

TEST_P(PutCrashTest, PowerIsLostAtEveryChange) {
  for (uint64_t at = 1;; ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    Rig rig(GetParam());
    Fates fates;
    rig.node.disk().faults.lose_power_at = at;
    auto ended = rig.Run(Script(&rig, &fates));
    const bool finished = ended && *ended;
    // What a start makes of it holds from then on.
    for (int starts = 0; starts < 2; ++starts) {
      rig.Down(Node::Death::kPower);
      rig.Boot();
      Check(&rig, fates, true);
      for (auto& [chunk, fate] : fates) fate.done = fate.begun = StageOf(&rig, chunk, fate, true);
    }
    if (finished || testing::Test::HasFailure()) break;
    ASSERT_LT(at, 1000u);
  }
}

TEST_P(PutCrashTest, PowerIsLostAtEveryChangeOfAStart) {
  for (uint64_t at = 1;; ++at) {
    SCOPED_TRACE("power lost at change " + std::to_string(at));
    Rig rig(GetParam());
    Fates fates;
    ASSERT_TRUE(*rig.Run(PutMany(&rig, &fates, 1, 8)));
    ASSERT_TRUE(*rig.Run(Delete(&rig, &fates, 2)));
    rig.Down(Node::Death::kPower);
    const bool up = RestartAndLosePower(&rig, at);
    Check(&rig, fates, true);
    if (up || testing::Test::HasFailure()) break;
    ASSERT_LT(at, 1000u);
  }
}

TEST_P(PutCrashTest, TheProcessIsKilledAtEveryStep) {
  for (int steps = 1;; steps += 7) {
    SCOPED_TRACE("killed after step " + std::to_string(steps));
    Rig rig(GetParam());
    Fates fates;
    auto ended = std::make_shared<bool>(false);
    struct Runner {
      static Task<> Go(Rig* r, Fates* f, std::shared_ptr<bool> end) {
        const Status done = co_await Script(r, f);
        EXPECT_TRUE(done);
        *end = true;
      }
    };
    rig.node.Spawn(Runner::Go(&rig, &fates, ended));
    for (int i = 0; i < steps && !*ended; ++i) rig.world.Step();
    rig.Down(Node::Death::kProcess);
    rig.Boot();
    Check(&rig, fates, false);
    if (*ended || testing::Test::HasFailure()) break;
    ASSERT_LT(steps, 20000);
  }
}

TEST(FailedSync, WhatTheNextProcessServesFromTheLogIsOnTheDisk) {
  for (uint64_t at = 0;; ++at) {
    SCOPED_TRACE("syncs fail from operation " + std::to_string(at));
    Rig rig(at);
    Fates fates;
    const bool finished = RestartAfterFailedSync(&rig, at, Script(&rig, &fates));
    Check(&rig, fates, false);
    for (auto& [chunk, fate] : fates) {
      if (StageOf(&rig, chunk, fate) == Stage::kPut) fate.done = Stage::kPut;
    }
    rig.Down(Node::Death::kPower);
    rig.Boot();
    Check(&rig, fates, false);
    if (finished || HasFailure()) break;
    ASSERT_LT(at, 2000u);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, PutCrashTest, testing::Range<uint64_t>(1, 4));

Task<Status> MakeDir(Env* env, std::string dir) { co_return co_await env->fs().MakeDir(dir); }

Task<bool> Lose(Rig* rig, ReplicaPtr replica) {
  co_await rig->store->Lose(std::move(replica), Retirement());
  co_return true;
}

// As a reader or a scrubber does, who has lost patience.
Task<bool> Suspect(Rig* rig, uint64_t n) {
  co_await rig->store->Find(Chunk(n))->file->MarkCorrupt("it cannot be read");
  co_return true;
}

// ---- single cases ----------------------------------------------------------------------------------

class PutLogTest : public testing::Test {
 protected:
  PutLogTest() : rig_(5) {}
  std::vector<std::string> FilesIn(const std::string& dir) { return put_test::FilesIn(&rig_, dir); }
  Status PutOne(uint64_t n, size_t size) { return *rig_.Run(Put(&rig_, &fates_, n, size)); }
  Rig rig_;
  Fates fates_;
};

TEST_F(PutLogTest, ReplicasStayInTheLogUntilTheyAreReopened) {
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 1, 30)));
  ASSERT_TRUE(PutOne(30, kMaxPutData));
  ASSERT_TRUE(*rig_.Run(Copy(&rig_, &fates_, 31)));
  ASSERT_TRUE(*rig_.Run(Raise(&rig_, &fates_, 2)));
  ASSERT_TRUE(*rig_.Run(Delete(&rig_, &fates_, 3)));
  rig_.world.RunFor(24h);
  EXPECT_EQ(FilesIn("replicas").size() + FilesIn("quarantine").size(), 0u);
  EXPECT_EQ(Segments(&rig_).size(), 1u);
  Check(&rig_, fates_, false);
  ASSERT_TRUE(*rig_.Run(Raise(&rig_, &fates_, 1, Stage::kReopened)));
  EXPECT_EQ(FilesIn("replicas").size(), 2u);
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  Check(&rig_, fates_, true);
}

TEST_F(PutLogTest, AllThatComeAtOnceShareTheirSyncs) {
  ASSERT_TRUE(PutOne(1, 4096));
  rig_.world.RunFor(1min);
  uint64_t before = rig_.node.disk().operations();
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 2, 34)));
  // One asks how much space there is and goes alone, all others together: a write and a sync each.
  EXPECT_LE(rig_.node.disk().operations() - before, 5u);
  rig_.world.RunFor(1min);
  before = rig_.node.disk().operations();
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 34, 334, 4096)));
  EXPECT_LE(rig_.node.disk().operations() - before, 8u) << "more than 1 MiB takes more writes, but no more syncs";
}

TEST_F(PutLogTest, ALargerOneHasFilesAtOnce) {
  ASSERT_TRUE(PutOne(1, kMaxPutData + 1));
  EXPECT_EQ(FilesIn("replicas").size(), 2u);
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  Check(&rig_, fates_, true);
}

TEST_F(PutLogTest, RotInTheLogIsACorruptReplicaAndNoGuess) {
  for (uint64_t n = 1; n < 4; ++n) ASSERT_TRUE(PutOne(n, 1000));
  const std::string log = Segments(&rig_).front();
  const std::string bytes = *rig_.node.disk().Contents(log);
  rig_.Down(Node::Death::kProcess);
  ASSERT_TRUE(rig_.node.disk().FlipBit(log, bytes.find(fates_[Chunk(1)].content) + 10, 1));
  ASSERT_TRUE(rig_.node.disk().FlipBit(log, bytes.find(fates_[Chunk(2)].content) - 10, 1));  // its marks
  rig_.Boot();
  EXPECT_EQ(rig_.store->Find(Chunk(1))->marks().state, ReplicaState::kCorrupt);
  EXPECT_FALSE(rig_.store->Find(Chunk(2)));
  EXPECT_TRUE(ContentOf(&rig_, Chunk(3)) == fates_[Chunk(3)].content);
}

TEST_F(PutLogTest, OneThatCannotBeReadIsGivenUpAndCanBeDeleted) {
  for (uint64_t n = 1; n < 4; ++n) ASSERT_TRUE(PutOne(n, 1000));
  rig_.node.disk().faults.fail_reads = true;
  ASSERT_TRUE(rig_.Run(Suspect(&rig_, 1)));
  EXPECT_EQ(rig_.store->Find(Chunk(1))->marks().state, ReplicaState::kCorrupt);
  ASSERT_TRUE(rig_.Run(Suspect(&rig_, 2)));
  rig_.node.disk().faults.fail_reads = false;
  ASSERT_TRUE(*rig_.Run(Delete(&rig_, &fates_, 1)));
  ASSERT_TRUE(*rig_.Run(Delete(&rig_, &fates_, 2)));
  Check(&rig_, fates_, false);
}

TEST_F(PutLogTest, AFullDiskTakesNothingAndChangesNothing) {
  ASSERT_TRUE(*rig_.Run(rig_.store->RoomFor(1 << 20)));  // and there was room a moment ago
  rig_.node.disk().faults.full = true;
  EXPECT_EQ(PutOne(1, 100).error().code, Code::kNoSpace);
  rig_.node.disk().faults.full = false;
  rig_.store->ForgetEmpty(rig_.store->Find(Chunk(1)));
  EXPECT_FALSE(rig_.store->Find(Chunk(1)));
  ASSERT_TRUE(PutOne(2, 100));
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  EXPECT_FALSE(rig_.store->Find(Chunk(1)));
  EXPECT_TRUE(ContentOf(&rig_, Chunk(2)) == fates_[Chunk(2)].content);
}

TEST_F(PutLogTest, AReplicaIsDeletedOnAFullDiskAndMadeAnewWhenThereIsRoom) {
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 1, 4)));
  rig_.node.disk().faults.full = true;
  ASSERT_TRUE(*rig_.Run(Delete(&rig_, &fates_, 2)));
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  Check(&rig_, fates_, true);
  EXPECT_EQ(rig_.store->inventory().totals().replicas, 2u);
  Slot slot = rig_.NewSlot();
  slot.version = Version(3, 9);
  slot.instance = InstanceId(9);
  EXPECT_EQ(rig_.Run(rig_.store->Create(rig_.store->Find(Chunk(2)), slot))->error().code, Code::kNoSpace);
  rig_.node.disk().faults.full = false;
  ASSERT_TRUE(*rig_.Run(rig_.store->Create(rig_.store->Find(Chunk(2)), slot)));
  rig_.world.RunFor(10min);
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  EXPECT_EQ(rig_.store->Find(Chunk(2))->marks().version, slot.version);
  EXPECT_EQ(QuarantinedAs(&rig_, fates_[Chunk(2)].in_quarantine), fates_[Chunk(2)].content);
}

TEST_F(PutLogTest, ATombstoneThatAStartShowsOutlivesAPowerCutThoughItsSyncHadFailed) {
  for (uint64_t n = 1; n < 4; ++n) ASSERT_TRUE(PutOne(n, 10'000));
  auto& faults = rig_.node.disk().faults;
  faults.full = faults.fail_syncs = true;
  ASSERT_FALSE(*rig_.Run(Delete(&rig_, &fates_, 1)));
  faults.fail_syncs = false;
  for (const auto death : {Node::Death::kProcess, Node::Death::kPower}) {
    rig_.Down(death);
    rig_.Boot();
    EXPECT_EQ(rig_.store->Find(Chunk(1))->marks().state, ReplicaState::kTombstone);
  }
}

TEST_F(PutLogTest, AfterAFailedSyncTheLogTakesNothingMore) {
  ASSERT_TRUE(PutOne(1, 100));
  rig_.node.disk().faults.fail_syncs = true;
  EXPECT_EQ(PutOne(2, 100).error().code, Code::kIoError);
  rig_.node.disk().faults.fail_syncs = false;
  ASSERT_TRUE(PutOne(3, 100));
  EXPECT_TRUE(rig_.node.disk().Exists("d/replicas/" + ReplicaFile::DataName(Chunk(3)))) << "it has files at once";
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  for (const uint64_t n : {1, 3}) EXPECT_TRUE(ContentOf(&rig_, Chunk(n)) == fates_[Chunk(n)].content);
}

TEST_F(PutLogTest, TheRecordStaysUntilFilesWhoseSyncFailedAreMadeAnew) {
  ASSERT_TRUE(PutOne(1, 1000));
  rig_.node.disk().faults.fail_syncs = true;
  ASSERT_FALSE(*rig_.Run(Raise(&rig_, &fates_, 1, Stage::kReopened)));
  rig_.node.disk().faults.fail_syncs = false;
  Check(&rig_, fates_, false);
  ASSERT_TRUE(*rig_.Run(Raise(&rig_, &fates_, 1, Stage::kReopened)));
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  Check(&rig_, fates_, true);
}

TEST_F(PutLogTest, AStartOnAFullDiskServesFromTheLog) {
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 1, 30)));
  rig_.Down(Node::Death::kPower);
  rig_.node.disk().faults.full = true;
  rig_.Boot();
  Check(&rig_, fates_, true);
  rig_.world.RunFor(5min);
  ASSERT_TRUE(*rig_.Run(Delete(&rig_, &fates_, 1)));
  Check(&rig_, fates_, true);
  rig_.node.disk().faults.full = false;
  rig_.world.RunFor(5min);
  EXPECT_EQ(Segments(&rig_, ".index").size(), 1u);
  Check(&rig_, fates_, true);
}

TEST_F(PutLogTest, WhatAStartServesOutlivesAPowerCut) {
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 1, 30)));
  ASSERT_TRUE(*rig_.Run(Put(&rig_, &fates_, 30, 1000, false)));
  rig_.Down(Node::Death::kProcess);
  rig_.Boot();
  Check(&rig_, fates_, false);
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  Check(&rig_, fates_, false);
}

TEST_F(PutLogTest, AFileThatCannotBeReadAtAStartStaysAndNothingIsForgotten) {
  for (uint64_t n = 1; n < 4; ++n) ASSERT_TRUE(PutOne(n, 1000));
  rig_.Down(Node::Death::kPower);
  rig_.node.Start();
  const auto log = std::make_shared<PutLog>(rig_.node, "d/puts", "c1", PutLogLimits());
  const auto load = [](PutLog* from) -> Task<Status> {
    const auto records = co_await from->Load();
    EXPECT_TRUE(records && records->empty());
    co_return Status();
  };
  ASSERT_TRUE(RunWithFault(&rig_, &rig_.node.disk().faults.fail_reads, 2, load(log.get())));  // after the listing
  rig_.node.disk().faults.fail_reads = false;
  log->Resume();
  rig_.world.RunFor(5min);
  EXPECT_FALSE(*rig_.Run(log->MayForget()));
  rig_.Down(Node::Death::kPower);
  rig_.Boot();
  Check(&rig_, fates_, true);
}

// What was only in the log of a disk that was taken out comes back with it, in the same boot and once.
TEST_F(PutLogTest, ADiskBringsItsLogAlong) {
  ASSERT_TRUE(*rig_.Run(MakeDir(&rig_.node, "d2")));
  ASSERT_TRUE(*rig_.Run(rig_.store->AddDisk("d2", rig_.state.get(), false)));
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 1, 40)));
  for (int times = 0; times < 2; ++times) {
    const auto left = LeaveLastDisk(rig_.store.get());
    EXPECT_GT(left.size(), 0u);
    EXPECT_LT(left.size(), 39u);
    for (const ReplicaPtr& replica : left) ASSERT_TRUE(rig_.Run(Lose(&rig_, replica)));
    rig_.world.RunFor(1min);
    const auto came = rig_.Run(rig_.store->AddDisk("d2", rig_.state.get(), true));
    ASSERT_TRUE(came && *came);
    EXPECT_EQ((*came)->size(), left.size());
    Check(&rig_, fates_, false);
  }
  rig_.world.RunFor(5min);
  Check(&rig_, fates_, false);
}

TEST_F(PutLogTest, WhatAnotherDiskHasAnewLeavesTheLogOfOneThatComesBack) {
  ASSERT_TRUE(*rig_.Run(MakeDir(&rig_.node, "d2")));
  ASSERT_TRUE(*rig_.Run(rig_.store->AddDisk("d2", rig_.state.get(), false)));
  ASSERT_TRUE(*rig_.Run(PutMany(&rig_, &fates_, 1, 40)));
  const auto left = LeaveLastDisk(rig_.store.get());
  ASSERT_GT(left.size(), 0u);
  for (const ReplicaPtr& replica : left) ASSERT_TRUE(rig_.Run(Lose(&rig_, replica)));
  Slot anew = rig_.NewSlot();
  anew.instance = InstanceId(1000);
  ASSERT_TRUE(*rig_.Run(rig_.store->Create(left.front(), anew)));
  const auto came = rig_.Run(rig_.store->AddDisk("d2", rig_.state.get(), true));
  ASSERT_TRUE(came && *came);
  EXPECT_EQ((*came)->size(), left.size() - 1);
  EXPECT_EQ(left.front()->marks().instance, InstanceId(1000));
  EXPECT_EQ(rig_.Run(rig_.store->quarantine().Count())->value(), 1u);
  // The record has lost its marks for good: it does not come back even when nothing newer is left.
  const uint64_t n = left.front()->chunk.value - Chunk(0).value;
  ASSERT_TRUE(*rig_.Run(Erase(&rig_, &fates_, n, n + 1)));
  rig_.Down(Node::Death::kProcess);
  rig_.Boot();
  ASSERT_TRUE(*rig_.Run(rig_.store->AddDisk("d2", rig_.state.get(), false)));
  Check(&rig_, fates_, true);
}

TEST_F(PutLogTest, AnotherClustersRecordsAreLeftOut) {
  ASSERT_TRUE(PutOne(1, 1000));
  rig_.Down(Node::Death::kPower);
  rig_.node.Start();
  ReplicaStore::Options options = Rig::StoreOptions();
  options.cluster = "c2";
  rig_.state = std::make_unique<ServerState>(rig_.node);
  rig_.store = std::make_unique<ReplicaStore>(rig_.node, options);
  ASSERT_TRUE(*rig_.Run(Rig::OpenAll(rig_.state.get(), rig_.store.get())));
  EXPECT_FALSE(rig_.store->Find(Chunk(1)));
}

}  // namespace
}  // namespace picket::cs
