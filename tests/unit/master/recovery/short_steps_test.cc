// Large files and tables, with a limit on the rows that one step of the master may touch (I462).
#include <fmt/format.h>

#include "tests/support/test_duty.h"
#include "tests/unit/master/metadata_half.h"
#include "tests/unit/master/recovery_half.h"

namespace picket::test {
namespace {

class RecoveryInShortSteps : public RecoveryTest {
 protected:
  static constexpr uint64_t kChunkBytes = 1 << 20;

  RecoveryInShortSteps() : RecoveryTest(1) {}
  void ExpectShortSteps() { EXPECT_FALSE(world.failed()) << world.violation()->detail; }
  // A closed file with one byte at the start of each chunk.
  void WriteChunks(uint64_t count) {
    file = Create("/f", 1);
    for (uint64_t index = 0; index < count; ++index) {
      const auto added = AddChunk(file, index);
      ASSERT_TRUE(added) << added.error().ToString();
      Write(*added, "x");
      proto::CommitSealRequest seal = Seal(file, *added);
      seal.set_close(index + 1 == count);
      ASSERT_TRUE(CommitSeal(seal));
    }
  }
  proto::FileStatus StatusNow() {
    proto::StatRequest request;
    request.set_path("/f");
    return Call<proto::StatResponse>(proto::STAT, request).value().status();
  }
  // Stops the master.
  MetaStore& OpenStore() {
    master_node.Crash(sim::Node::Death::kProcess);
    master_node.Start(
        [](Env& env) { return std::make_unique<sim::Running<MetaStore>>(env, MetaStore::Options{"m/meta", 1 << 20}); });
    MetaStore& store = *master_node.As<MetaStore>();
    EXPECT_TRUE(sim::RunTask(world, master_node, store.Open()).value());
    return store;
  }
};

TEST_F(RecoveryInShortSteps, ALongTruncationShowsNoHoleAndSurvivesARestart) {
  constexpr uint64_t kChunks = 1000;
  WriteChunks(kChunks);
  world.AllowRowsPerStep(5000);
  proto::TruncateRequest request;
  Identify(request.mutable_mutation());
  request.set_path("/f");
  request.set_length(2 * kChunkBytes);
  request.set_holder(kWriter);
  const auto cutting = Begin<proto::TruncateResponse>(proto::TRUNCATE, request, 5s);
  proto::FileStatus seen = StatusNow();
  while (seen.stored_bytes() == kChunks && !cutting->has_value()) seen = StatusNow();
  EXPECT_EQ(seen.length(), seen.stored_bytes() * kChunkBytes);
  master_node.Crash(sim::Node::Death::kPower);
  ASSERT_TRUE(world.RunUntil([&] { return cutting->has_value(); }, 10s));
  StartMaster();
  world.RunFor(10s);
  ExpectShortSteps();
  seen = StatusNow();
  EXPECT_FALSE(seen.open());
  EXPECT_EQ(seen.length(), 2 * kChunkBytes);
  EXPECT_EQ(seen.stored_bytes(), 2U);
  EXPECT_EQ(GetFile("/f").value().chunks_size(), 2);
}

TEST_F(RecoveryInShortSteps, LockDelaysAreLoadedInPagesAndGoWhenTheyHaveEnded) {
  Batch batch;
  record::LockDelay delay;
  for (uint64_t i = 0; i <= 3000; ++i) {
    delay.set_delay_ms(i == 1500 ? 60'000 : 1000);
    batch.Put(keys::LockDelay(InodeId(1000 + i)), delay);
  }
  ASSERT_TRUE(sim::RunTask(world, master_node, TestDuty::Of(OpenStore()).Commit(std::move(batch))).value());
  world.AllowRowsPerStep(2000);
  RestartMaster();
  world.RunFor(10s);
  ExpectShortSteps();
  const auto left = OpenStore().Scan(keys::kLockDelays, "", 10).value();
  ASSERT_EQ(left.size(), 1U);
  EXPECT_EQ(left[0].key, keys::LockDelay(InodeId(2500)));
}

class RequestsInShortSteps : public MetadataTest {
 protected:
  void TearDown() override {
    EXPECT_FALSE(world.failed()) << world.violation()->detail;
    MetadataTest::TearDown();
  }
  void Store(Batch batch) {
    ASSERT_TRUE(sim::RunTask(world, node, TestDuty::Of(half().store).Commit(std::move(batch))).value());
  }
  InodeId CreateAsWriter(const std::string& path) {
    proto::CreateRequest request = CreateRequestFor(path, /*overwrite=*/true);
    request.set_writer_id("w");
    return InodeId(Call<proto::CreateResponse>(proto::CREATE, request).value().status().inode());
  }
  // Answers that a gateway's client got long ago.
  void StoreOldAnswers(uint64_t count) {
    record::Answer answer;
    answer.set_wall_ns(node.WallNanos() - (2 * AnswerTable::kKeepNanos));
    Batch batch;
    for (uint64_t i = 0; i < count; ++i) batch.Put(keys::Answer(kClient, kFirstOfGateway + i), answer);
    Store(std::move(batch));
  }
  size_t CountAnswers() { return half().store.Scan(keys::Answers(kClient), "", SIZE_MAX).value().size(); }

  static constexpr uint64_t kFirstOfGateway = uint64_t{1} << 32;
};

TEST_F(RequestsInShortSteps, AWriterFindsItsOldOverwriteWithoutReadingItsOtherFiles) {
  Put("/f");
  const InodeId first = CreateAsWriter("/f");
  for (int i = 0; i < 300; ++i) CreateAsWriter(fmt::format("/other{}", i));
  Restart();
  world.AllowRowsPerStep(200);
  const InodeId second = CreateAsWriter("/f");
  EXPECT_FALSE(half().sessions.IsOpen(first));
  CreateAsWriter("/f");
  EXPECT_FALSE(half().sessions.IsOpen(second));
  EXPECT_EQ(half().sessions.open_count(), 301U);
  world.AllowRowsPerStep(25'000);
}

TEST_F(RequestsInShortSteps, ALongRenewalNamesEveryLostSession) {
  const auto open = Create("/f").value();
  proto::RenewRequest request;
  request.set_holder(kClient);
  for (uint64_t i = 0; i < 600; ++i) {
    proto::RenewRequest::Session* const session = request.add_sessions();
    session->set_inode(i == 400 ? open.status().inode() : 1000 + i);
    session->set_generation(open.generation());
  }
  const auto renewed = Call<proto::RenewResponse>(proto::RENEW, request).value();
  ASSERT_EQ(renewed.lost_inodes_size(), 599);
  EXPECT_EQ(renewed.lost_reasons_size(), 599);
  EXPECT_EQ(renewed.lost_inodes(400), 1401U);
}

TEST_F(RequestsInShortSteps, ALargeFileIsSearchedForSharedChunks) {
  constexpr uint64_t kChunks = (8 * ChunkTable::kChunksSearchedAtOnce) + 1;
  Entry file = half().names.Get(InodeId(Put("/f"))).value();
  Batch batch;
  record::Chunk chunk;
  chunk.set_inode(file.id.value);
  chunk.set_minted(1);
  chunk.set_current(1);
  chunk.set_sealed(true);
  for (uint64_t index = 0; index < kChunks; ++index) {
    chunk.set_index(index);
    half().chunks.Put(&batch, half().chunks.NewId(), chunk);
  }
  file.inode.set_chunk_count(kChunks);
  file.inode.set_length(kChunks * file.inode.chunk_size());
  half().names.PutInode(&batch, &file);
  Store(std::move(batch));
  world.AllowRowsPerStep(16 * ChunkTable::kChunksSearchedAtOnce);
  EXPECT_TRUE(Open(OpenRequestFor("/f")));
}

TEST_F(RequestsInShortSteps, TheAnswersOfAGatewaysClientAreReadInPages) {
  StoreOldAnswers(5000);
  world.AllowRowsPerStep(3000);
  const auto mkdir = [this](uint64_t i) {
    proto::MkdirRequest request;
    request.mutable_mutation()->set_client(kClient);
    request.mutable_mutation()->set_sequence(kFirstOfGateway + 5000 + i);
    request.set_path(fmt::format("/{}", i));
    request.set_owner("ann");
    request.set_group("staff");
    return Call<proto::MkdirResponse>(proto::MKDIR, request).has_value();
  };
  for (uint64_t i = 0; i < 3; ++i) ASSERT_TRUE(mkdir(i));
  world.RunFor(AnswerTable::kYoungAnswer);
  for (uint64_t i = 3; i < 100; ++i) ASSERT_TRUE(mkdir(i));
  EXPECT_EQ(CountAnswers(), AnswerTable::kMaxAnswersPerClient + 1);  // and its mark
}

TEST_F(RequestsInShortSteps, OneSweepRemovesAllAnswersOfAnIdleClient) {
  StoreOldAnswers(3000);
  ASSERT_TRUE(sim::RunTask(world, node, half().answers.Sweep(TestDuty::Of(half().store))).value());
  EXPECT_EQ(CountAnswers(), 0U);
}

}  // namespace
}  // namespace picket::test
