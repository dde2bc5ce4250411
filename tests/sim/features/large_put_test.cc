// Files of more than one packet that are put whole, and those that must be streamed all the same.
#include "client/core/write/write_session.h"
#include "proto/put.pb.h"
#include "proto/whole_file.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

class LargePut : public Scene {
 protected:
  static constexpr size_t kPacket = kMaxPacketSize;
  static constexpr size_t kLimit = kMaxPutPayload;

  LargePut() : Scene(4) {
    for (const auto method : {proto::PUT_CHUNK, proto::ADD_CHUNK, proto::RESERVE_FILE}) Capture(method);
  }
  size_t Count(proto::Method method) { return TakeCaptured(method).size(); }
  Task<Result<proto::FileStatus>> Whole(size_t size, const std::string& path, uint64_t chunk_size = 8 * kPacket) {
    return fs_->WriteFile(path, PatternBuffer(1, 0, size), {.chunk_size = chunk_size});
  }
  // In pieces that fit no packet.
  void Stream(size_t size, const std::string& path, uint64_t chunk_size = 8 * kPacket) {
    constexpr size_t kPiece = 300'000;
    Create({.chunk_size = chunk_size}, path);
    for (size_t at = 0; at < size; at += kPiece) Write(at, std::min(kPiece, size - at));
    ASSERT_TRUE(Close());
  }
  void WriteBothWays(size_t size, uint64_t chunk_size = 8 * kPacket) {
    const std::string name = std::to_string(size);
    ASSERT_TRUE(Do(Whole(size, "/whole" + name, chunk_size)));
    ExpectFile(size, "/whole" + name);
    Stream(size, "/stream" + name, chunk_size);
    ExpectFile(size, "/stream" + name);
  }
};

TEST_F(LargePut, UpToTheLimitAFileIsOneRequestToEachServer) {
  for (const size_t size : {kPacket, kPacket + 1, (3 * kPacket) + 5000, kLimit}) {
    WriteBothWays(size);
    EXPECT_EQ(Count(proto::PUT_CHUNK), 6U) << size;
    EXPECT_EQ(Count(proto::ADD_CHUNK), 0U) << size;
  }
}

TEST_F(LargePut, OneMoreByteIsAStream) {
  WriteBothWays(kLimit + 1);
  EXPECT_EQ(Count(proto::PUT_CHUNK), 0U);
}

TEST_F(LargePut, MustFitTheChunkSize) {
  WriteBothWays((2 * kPacket) + 1, 2 * kPacket);
  EXPECT_EQ(Count(proto::PUT_CHUNK), 0U);
  WriteBothWays(2 * kPacket, 2 * kPacket);
  EXPECT_EQ(Count(proto::PUT_CHUNK), 6U);
}

TEST_F(LargePut, ConcurrentOnesShareTheirSyncs) {
  constexpr int kFiles = 24;
  constexpr Nanos kSync = 200ms;
  world_.mutable_config().sync_latency_min = world_.mutable_config().sync_latency_max = kSync;
  std::vector<Task<Result<proto::FileStatus>>> writes;
  writes.reserve(kFiles);
  for (int i = 0; i < kFiles; ++i) writes.push_back(Whole(1100 << 10, "/" + std::to_string(i)));
  const Mono begun = me().Now();
  for (const auto& written : Do(WhenAll(&me(), std::move(writes)))) ASSERT_TRUE(written);
  EXPECT_EQ(Count(proto::ADD_CHUNK), 0U);
  EXPECT_LT(me().Now() - begun, kFiles / 2 * kSync) << "each log takes about 18 files, and syncs one group at a time";
}

TEST_F(LargePut, NoneGoesToAServerThatDoesNotTakeThem) {
  AlterRequests<proto::RegisterCompleteRequest>(proto::REGISTER_COMPLETE,
                                                [](auto& request, Message&) { request.clear_takes_large_puts(); });
  Reboot(server(0));
  Reboot(server(1));
  WriteBothWays(2 * kPacket);
  EXPECT_EQ(Count(proto::PUT_CHUNK), 0U);
  WriteBothWays(kPacket - 1);
  EXPECT_EQ(Count(proto::PUT_CHUNK), 6U);
}

TEST_F(LargePut, AFailedOneIsStreamed) {
  LoseAnswers(proto::PUT_CHUNK, "");
  Stream(kLimit, "/f");
  EXPECT_EQ(Count(proto::ADD_CHUNK), 1U);
  ExpectFile(kLimit);
}

TEST_F(LargePut, FullPacketsDoNotWaitForAWriterThatPauses) {
  Create({.chunk_size = 8 * kPacket});
  Write(0, 2 * kPacket);
  world_.RunFor(WriteSession::kHoldFor / 2);
  EXPECT_EQ(Count(proto::ADD_CHUNK), 0U);
  world_.RunFor(WriteSession::kHoldFor);
  EXPECT_EQ(writer_->bytes_acknowledged(), 2 * kPacket);
}

TEST_F(LargePut, NorForMemoryThatTheWriterDoesNotGet) {
  Create({.chunk_size = 8 * kPacket});
  writer_->set_reserve([](size_t buffers) { return std::min<size_t>(buffers, 2); });
  const Mono begun = me().Now();
  Write(0, 3 * kPacket);
  EXPECT_LT(me().Now() - begun, WriteSession::kHoldFor);
  EXPECT_GE(writer_->bytes_acknowledged(), kPacket);
  ASSERT_TRUE(Close());
  ExpectFile(3 * kPacket);
}

TEST_F(LargePut, AFlushShowsWhatWasHeld) {
  Create({.chunk_size = 8 * kPacket});
  WriteAndFlush(0, (2 * kPacket) + 7);
  const auto reader = Do(fs_->Open("/f"));
  ASSERT_TRUE(reader);
  EXPECT_EQ(Do((*reader)->Length()).value_or(0), (2 * kPacket) + 7);
}

TEST_F(LargePut, ItsReplicasAreAppendedToAndRepaired) {
  ASSERT_TRUE(Do(Whole(kLimit, "/f")));
  ASSERT_TRUE(Do(Whole(kLimit, "/repaired")));
  Append();
  Write(kLimit, 100);
  ASSERT_TRUE(Close());
  ExpectFile(kLimit + 100);
  SetGoal(4, "/repaired");
  world_.RunFor(2min);
  EXPECT_EQ(Chunk(0, "/repaired").replicas_size(), 4);
  ExpectEqualReplicas(kLimit, "/repaired");
}

}  // namespace
}  // namespace picket::sim
