// On slow links a transfer that is merely long must not be taken for a failed one: each needless decoding or hedged
// input would put further pieces on links that are already full.
#include <gmock/gmock.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "chunkserver/coding/piece_fetcher.h"
#include "tests/sim/coding/coding_scene.h"
#include "tests/sim/world/links.h"

namespace picket::sim {
namespace {

// Nine servers for rs-6-3, so that nothing can be rebuilt. The parameter is the rate of their links in Mbit/s.
class CodingOnSlowLinks : public CodingScene, public testing::WithParamInterface<int> {
 protected:
  static constexpr uint64_t kSize = 12 * kMiB;
  static constexpr uint64_t kChunk = 16 * kMiB;

  CodingOnSlowLinks() : CodingScene(Servers(9)) { world_.mutable_config().link_bytes_per_s = Mbit(10'000); }

  void SlowDown() {
    for (const Node* node : cluster_.servers()) world_.links().SetRate(*node, Mbit(GetParam()));
  }
  uint64_t SentByServers() {
    uint64_t bytes = 0;
    for (const Node* node : cluster_.servers()) bytes += world_.links().egress(*node).carried_bytes();
    return bytes;
  }
  // Reads the file, and returns what the servers sent for each of its bytes. Transfers that lost a race count too.
  double TrafficOfRead() {
    const uint64_t before = SentByServers();
    const auto reader = Do(fs_->Open(kFile)).value();
    for (uint64_t at = 0; at < kSize;) {
      const auto bytes = Do(reader->Read());
      EXPECT_TRUE(bytes) << bytes.error().ToString();
      if (!bytes || bytes->size() == 0) break;
      EXPECT_FALSE(PatternDiffers(1, at, bytes->span()));
      at += bytes->size();
    }
    world_.RunFor(2min);
    return static_cast<double>(SentByServers() - before) / kSize;
  }
  // For the holder of fragment 2.
  static proto::ReadRequest FirstPieceOf(const proto::ChunkLocation& chunk) {
    proto::ReadRequest request;
    request.set_chunk(chunk.chunk());
    request.set_version(chunk.version());
    request.set_length(kMiB);
    request.set_fragment(FragmentId(chunk, 2).value);
    return request;
  }
  Result<RpcReply> ReadFirstPieceAt(size_t holder, const proto::ChunkLocation& chunk) {
    return SendAgain(
        {.method = proto::READ, .body = FirstPieceOf(chunk).SerializeAsString(), .to = server(holder).name()});
  }
};

TEST_P(CodingOnSlowLinks, AHealthyReadSendsEachByteOnce) {
  CodedFile(kRs63, kSize, kFile, kChunk);
  SlowDown();
  EXPECT_LT(TrafficOfRead(), 1.1);
}

// Each of the two lost pieces needs five inputs from other servers: 22 MiB in all.
TEST_P(CodingOnSlowLinks, ADegradedReadFetchesOnlyTheInputsThatItNeeds) {
  CodedFile(kRs63, kSize, kFile, kChunk);
  Destroy(HolderOf(0));
  SlowDown();
  EXPECT_LT(TrafficOfRead(), 2.0);
}

TEST_P(CodingOnSlowLinks, ASlowInputIsOvertaken) {
  constexpr uint64_t kSlower = 100;
  CodedFile(kRs63, kSize, kFile, kChunk);
  const size_t slow = HolderOf(1);
  const size_t decoder = HolderOf(2);
  const proto::ChunkLocation chunk = Chunk(0, kFile);
  Destroy(HolderOf(0));
  SlowDown();
  world_.links().SetRate(server(slow), Mbit(GetParam()) / kSlower);
  const Nanos begun = world_.now();
  ASSERT_TRUE(ReadFirstPieceAt(decoder, chunk));
  const Nanos one_piece = std::chrono::microseconds(kMiB * 1'000'000 / Mbit(GetParam()));
  EXPECT_LT(world_.now() - begun, one_piece * kSlower / 3);
}

TEST_P(CodingOnSlowLinks, AChunkIsConvertedAtTheFirstAttempt) {
  PutFile(kSize, kFile, kChunk);
  SlowDown();
  SetPolicy(kRs63);
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_EQ(Marks("conversion_failed"), 0);
  ExpectFile(kSize, kFile);
}

// The first bytes of every transfer then take longer than a server may be silent on a local network.
TEST_P(CodingOnSlowLinks, ALongRoundTripIsNoReasonToDecode) {
  CodedFile(kRs63, kSize, kFile, kChunk);
  SlowDown();
  world_.mutable_config().latency_min = world_.mutable_config().latency_max = 250ms;
  EXPECT_LT(TrafficOfRead(), 1.1);
  const proto::ChunkLocation chunk = Chunk(0, kFile);
  const uint64_t before = SentByServers();
  ASSERT_TRUE(ReadFirstPieceAt(HolderOf(2), chunk));
  world_.RunFor(2min);
  EXPECT_LT(SentByServers() - before, 3 * kMiB);
}

// More decodings than fit into the server's memory, so most of them wait.
TEST_P(CodingOnSlowLinks, ReadsThatWaitEndWithTheirClient) {
  constexpr uint64_t kReads = 40;
  constexpr uint64_t kAtOnce = cs::PieceFetcher::kMaxBytes / (7 * kMiB);
  CodedFile(kRs63, kSize, kFile, kChunk);
  const proto::ChunkLocation chunk = Chunk(0, kFile);
  const auto holder = std::ranges::find(chunk.replicas(), 2U, &proto::ReplicaLocation::fragment_index);
  proto::ReadRequest request = FirstPieceOf(chunk);
  request.add_failed_servers(cluster_.server_id(HolderOf(0)).value);
  SlowDown();
  const uint64_t before = SentByServers();
  Channel channel(me(), Endpoint(holder->hop().host(), static_cast<uint16_t>(holder->hop().port())));
  ASSERT_TRUE(Do(channel.Connect(10s)));
  std::vector<std::unique_ptr<PendingCall>> calls;
  calls.reserve(kReads);
  for (uint64_t i = 0; i < kReads; ++i) {
    calls.push_back(channel.Start(proto::READ, request.SerializeAsString(), Payload(), 1min));
  }
  world_.RunFor(200ms);
  channel.Disconnect();
  world_.RunFor(20min);
  EXPECT_GT(Marks("coded_read_abandoned"), 0);
  EXPECT_LT(SentByServers() - before, (kAtOnce + 8) * 5 * kMiB);
}

INSTANTIATE_TEST_SUITE_P(Mbit, CodingOnSlowLinks, testing::Values(100, 10, 1), testing::PrintToStringParamName());

}  // namespace
}  // namespace picket::sim
