// What readers see while sets change and servers become slow.
#include "proto/data.pb.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class Readers : public FenceScene {
 protected:
  // Reads the whole file, a part at a time; how long each took.
  std::vector<Nanos> ReadParts(const std::string& path, size_t size, size_t part) {
    std::vector<Nanos> times;
    auto reader = Do(fs_->Open(path));
    EXPECT_TRUE(reader) << reader.error().ToString();
    for (size_t at = 0; reader && at < size; at += part) {
      const Nanos begun = world_.now();
      auto bytes = Do((*reader)->ReadAt(at, part));
      EXPECT_TRUE(bytes) << bytes.error().ToString();
      times.push_back(world_.now() - begun);
    }
    return times;
  }

  Code AskToRead(size_t member, ChunkId chunk, uint64_t version) {
    proto::ReadRequest read;
    read.set_chunk(chunk.value);
    read.set_version(version);
    read.set_length(1);
    return Ask(member, proto::READ, read);
  }
};

// A sealed file is opened again: every replica has raised its mark, and the master has not heard of it yet.
TEST_F(Readers, GoOnBetweenTwoSets) {
  Create();
  WriteAndFlush(0, 1000);
  ASSERT_TRUE(Close());
  const proto::ChunkLocation before = Chunk();
  Append();
  for (Node* server : cluster_.servers()) world_.Cut(*server, master());
  BeginFlush(1000, 500);
  ASSERT_TRUE(world_.RunUntil(
      [&] { return Replica(0, ChunkId(before.chunk())).replica().version() > before.version(); }, 1min));
  ASSERT_EQ(Chunk().version(), before.version());
  const Nanos begun = world_.now();
  ExpectFile(1000);
  EXPECT_LT(world_.now() - begun, 1s);
  world_.HealAll();
  AwaitFlush();
  ASSERT_TRUE(Close());
  ExpectFile(1500);
}

// A server that has restarted does not know what was acknowledged, though it has taken part in the next attempt.
TEST_F(Readers, AreServedByWhoKnowsWhatWasAcknowledged) {
  Create();
  WriteAndFlush(0, 1000);
  const ChunkId chunk(Chunk().chunk());
  const uint64_t before = Chunk().version();
  const size_t member = SetOf(Chunk()).others[0];
  server(member).Crash(Node::Death::kProcess);
  ASSERT_TRUE(world_.RunUntil([&] { return cluster_.AllRegistered(); }, 2min));
  LoseAnswers(proto::ADVANCE_VERSION, "", 1000);
  BreakConnections(me());
  BeginFlush(1000, 500);
  ASSERT_TRUE(world_.RunUntil([&] { return Replica(member, chunk).replica().version() > before; }, 1min));
  EXPECT_EQ(AskToRead(member, chunk, Replica(member, chunk).replica().version()), Code::kReplicaUnclean);
  NothingIsLostAnyMore();
  AwaitFlush();
  ASSERT_TRUE(Close());
  ExpectFile(1500);
}

// All members have restarted. A recovery has sealed them, and the master has not committed that yet.
TEST_F(Readers, AreNotServedByARestartedMemberBeforeItsSealIsCommitted) {
  const ChunkId chunk = OpenFile(1000);
  const size_t member = SetOf(Chunk()).others[0];
  for (Node* node : cluster_.servers()) Reboot(*node);
  world_.RunFor(10s);
  LoseAnswers(proto::FINISH_RECOVERY, "", 1000);
  const auto recovery = Spawn(fs_->RecoverLease("/f", true));
  ASSERT_TRUE(world_.RunUntil([&] { return Replica(member, chunk).replica().state() == proto::SEALED; }, 1min));
  ASSERT_FALSE(Chunk().sealed());
  EXPECT_EQ(AskToRead(member, chunk, Chunk().version()), Code::kReplicaUnclean);
  NothingIsLostAnyMore();
  ASSERT_TRUE(Await(recovery));
  ExpectFile(1000);
}

// A server has replaced a dead member, and no primary has told it the acknowledged length yet.
TEST_F(Readers, AreNotServedByANewMemberBeforeItsFirstPacket) {
  const ChunkId chunk = OpenFile(1000, 2);
  const Set set = SetOf(Chunk());
  const uint64_t before = Chunk().version();
  size_t spare = 0;
  while (spare == set.primary || spare == set.others[0]) ++spare;
  LoseRequests(proto::GRANT_LEASE, "", 1000);
  Away(set.others[0], 10min);
  BeginFlush(1000, 500);
  ASSERT_TRUE(world_.RunUntil([&] { return Chunk().version() > before; }, 1min));
  ASSERT_EQ(Replica(spare, chunk).replica().state(), proto::OPEN);
  EXPECT_EQ(AskToRead(spare, chunk, Chunk().version()), Code::kReplicaUnclean);
  NothingIsLostAnyMore();
  AwaitFlush();
  ASSERT_TRUE(Close());
  ExpectFile(1500);
}

// One server's disk becomes very slow. A reader that waits for it asks another one too, and then leaves it alone.
TEST_F(Readers, LeaveASlowServerAlone) {
  world_.mutable_config().tail_chance = 0;  // or the network uses up the second requests that it may send
  Create();
  for (size_t at = 0; at < 1'000'000; at += 100'000) Write(at, 100'000);
  ASSERT_TRUE(Close());
  for (size_t i = 0; i < 3; ++i) {
    ReadParts("/f", 1'000'000, 20'000);  // it knows how long that takes
    server(i).disk().faults.extra_latency = 2s;
    const std::vector<Nanos> times = ReadParts("/f", 1'000'000, 20'000);
    Nanos all{};
    for (Nanos t : times) all += t;
    EXPECT_LT(std::ranges::max(times), 1s) << "somebody else was asked too";
    EXPECT_LT(all, 2s) << "and not each time anew";
    server(i).disk().faults.extra_latency = Nanos(0);
    world_.RunFor(5min);
  }
}

TEST_F(Readers, AddLittleToTheLoadWhenAllServersAreSlow) {
  constexpr size_t kReaders = 40;
  ClosedFile(1000);
  ExpectFile(1000);  // and knows how long that takes
  std::vector<std::unique_ptr<FileReader>> readers;
  for (size_t i = 0; i < kReaders; ++i) readers.push_back(Do(fs_->Open("/f")).value());
  world_.mutable_config().latency_min = world_.mutable_config().latency_max = 200ms;
  Capture(proto::READ);
  std::vector<Task<Result<Buffer>>> reads;
  for (const auto& reader : readers) reads.push_back(reader->ReadAt(0, 1000));
  for (const auto& bytes : Do(WhenAll(&me(), std::move(reads)))) EXPECT_TRUE(bytes);
  world_.RunFor(2s);
  EXPECT_LE(TakeCaptured(proto::READ).size(), kReaders + kReaders / 4);
}

}  // namespace
}  // namespace picket::sim
