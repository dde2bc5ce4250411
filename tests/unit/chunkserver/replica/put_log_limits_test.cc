// The put log after errors that pass, with many changes at once, and the pages of its quarantine.
#include "tests/unit/chunkserver/failing_syncs.h"
#include "tests/unit/chunkserver/put_rig.h"

namespace picket::cs::put_test {
namespace {

using Death = sim::Node::Death;

Task<Status> AllAtOnce(Rig* rig, Fates* fates, Task<Status> (*step)(Rig*, Fates*, uint64_t), uint64_t from,
                       uint64_t to) {
  std::vector<Task<Status>> steps;
  for (uint64_t n = from; n < to; ++n) steps.push_back(step(rig, fates, n));
  co_return co_await AllSucceed(&rig->node, std::move(steps));
}

Task<Status> PutDeleteAndCompact(Rig* rig, Fates* fates) {
  PICKET_CO_TRY(co_await PutMany(rig, fates, 1, 7));
  for (const auto step : {Delete, Purge, Forget}) PICKET_CO_TRY(co_await AllAtOnce(rig, fates, step, 1, 4));
  co_await rig->node.Sleep(PutLog::kQuietFor + 3s);
  co_return Status();
}

void UseSmallSegments(Rig* rig) {
  rig->options.puts = {.segment_bytes = 2048, .step_bytes = 1024};
  rig->Down(Death::kProcess);
  rig->Boot();
}

void ExpectRecoveryFrom(bool sim::SimDisk::Faults::* fault) {
  bool injected = true;
  for (uint64_t operation = 0; injected && !testing::Test::HasFailure(); ++operation) {
    SCOPED_TRACE(operation);
    Rig rig(operation + 1);
    UseSmallSegments(&rig);
    Fates fates;
    bool& on = rig.node.disk().faults.*fault;
    std::ignore = disk_test::RunWithFault(&rig, &on, operation, PutDeleteAndCompact(&rig, &fates));
    injected = std::exchange(on, false);
    rig.world.RunFor(2min);
    for (uint64_t n = 10; n < 14; ++n) ASSERT_TRUE(rig.Run(Put(&rig, &fates, n, 100)).value());
    EXPECT_TRUE(rig.store->Find(Chunk(10))->file->packed());
    const auto& log = *rig.store->disks().front()->puts;
    const uint64_t compacted = log.totals().compacted;
    ASSERT_TRUE(rig.Run(Erase(&rig, &fates, 11, 14, 2)).value());
    rig.world.RunFor(1min);
    EXPECT_GT(log.totals().compacted, compacted);
    rig.Down(Death::kPower);
    rig.Boot();
    Check(&rig, fates, true);
  }
}

TEST(PutLogBounds, PacksAndCompactsAgainAfterNoSpace) { ExpectRecoveryFrom(&sim::SimDisk::Faults::full_overwrites); }
TEST(PutLogBounds, PacksAndCompactsAgainAfterAFailedSync) { ExpectRecoveryFrom(&sim::SimDisk::Faults::fail_syncs); }

TEST(PutLogBounds, GroupedChangesSurviveAPowerCutAnywhere) {
  bool finished = false;
  for (uint64_t change = 1; !finished && !HasFailure(); ++change) {
    Rig rig(change);
    UseSmallSegments(&rig);
    Fates fates;
    ASSERT_TRUE(rig.Run(PutMany(&rig, &fates, 1, 11)).value());
    rig.world.RunFor(3s);  // the full segments get indexes
    rig.node.disk().faults.lose_power_at = change;
    finished = rig.Run(AllAtOnce(&rig, &fates, Delete, 2, 11)).has_value();
    rig.Down(Death::kPower);
    rig.Boot();
    Check(&rig, fates, true);
  }
}

TEST(PutLogBounds, ChangesShareTheirSyncs) {
  Rig rig(1, {.sync_latency_min = 20ms, .sync_latency_max = 20ms});
  Fates fates;
  const uint64_t end = PutLog::kMaxChanges + 50;
  ASSERT_TRUE(rig.Run(PutMany(&rig, &fates, 1, end)).value());
  const Nanos begun = rig.world.now();
  ASSERT_TRUE(rig.Run(AllAtOnce(&rig, &fates, Delete, 1, end)).value());
  EXPECT_LT(rig.world.now() - begun, 200ms);
  rig.Down(Death::kPower);
  rig.Boot();
  Check(&rig, fates, true);
}

TEST(PutLogBounds, PagesOfTheQuarantineHaveEveryEntryOnce) {
  Rig rig(1);
  Fates fates;
  std::vector<ChunkId> all;
  for (uint64_t n = 1; n <= 9; ++n) {
    ASSERT_TRUE(rig.Run(Put(&rig, &fates, n, n % 3 == 0 ? kSparseSize : 10)).value());
    ASSERT_TRUE(rig.Run(Delete(&rig, &fates, n)).value());
    all.push_back(Chunk(n));
  }
  const auto list = [&](QuarantineQuery query, Mono until) {
    std::vector<ChunkId> chunks;
    do {
      const auto page = rig.Run(rig.store->quarantine().List(query, until)).value().value();
      EXPECT_LE(page.entries.size(), until == Mono::min() ? 1 : query.limit);
      for (const Quarantined& entry : page.entries) chunks.push_back(entry.chunk);
      query.after = page.next;
    } while (!query.after.empty() && chunks.size() <= all.size());
    return chunks;
  };
  for (size_t limit = 1; limit <= 10; ++limit) EXPECT_EQ(list({.limit = limit}, Mono::max()), all) << limit;
  EXPECT_EQ(list({}, Mono::min()), all);
  EXPECT_EQ(list({.chunks = {Chunk(2), Chunk(6), Chunk(8), Chunk(50)}, .limit = 1}, Mono::max()),
            (std::vector{Chunk(2), Chunk(6), Chunk(8)}));
}

}  // namespace
}  // namespace picket::cs::put_test
