// Fragments are built in a whole cluster from inputs that are wrong although their CRCs are valid.
#include <gmock/gmock.h>

#include "common/base/block.h"
#include "common/base/crc32c.h"
#include "proto/data.pb.h"
#include "proto/fragments.pb.h"
#include "tests/sim/coding/coding_scene.h"

namespace picket::sim {
namespace {

class Building : public CodingScene {
 protected:
  static constexpr uint64_t kSize = (3 * kMiB) + 12'345;

  Building() : CodingScene(Servers(7)) {}

  // The pieces that this server sends to others have a wrong byte and valid CRCs.
  void Lie(size_t liar) {
    AlterAnswers<proto::ReadReplicaResponse>(proto::READ_REPLICA, [this, liar](auto& response, Message& message) {
      if (&message.from != &server(liar) || message.payload.size() <= kBlockSize) return;
      const Buffer bytes = Buffer::Copy(message.payload.buffer().view());
      bytes.span()[7] ^= std::byte{4};
      response.set_block_crcs(0, Crc32c(bytes.data(), kBlockSize));
      message.payload = Payload(bytes);
    });
  }
  // Destroys the server of that fragment, and expects that the fragment comes back as it was.
  void ExpectRebuilt(uint32_t index) {
    const ChunkId id = FragmentId(Chunk(0, kFile), index);
    const std::string before = Bytes(HolderOf(index), id);
    Destroy(HolderOf(index));
    ASSERT_TRUE(AwaitHealthy());
    EXPECT_TRUE(Bytes(HolderOf(index), id) == before);
  }
  // Every rebuild is sent its inputs in the order of their indexes.
  void OrderInputs() {
    AlterRequests<proto::BuildFragmentRequest>(proto::BUILD_FRAGMENT, [](auto& request, Message&) {
      std::ranges::sort(*request.mutable_fragments(), {}, &proto::FragmentSource::index);
    });
  }
};

TEST_F(Building, WrongParityIsNotDecodedIntoAFragment) {
  CodedFile(kRs32, kSize);
  OrderInputs();
  Lie(HolderOf(3));
  ExpectRebuilt(0);
  EXPECT_GT(Marks("decode_mismatch"), 0U);
}

TEST_F(Building, WrongDataIsNotEncodedIntoParity) {
  CodedFile(kRs32, kSize);
  OrderInputs();
  Lie(HolderOf(1));
  ExpectRebuilt(3);
}

TEST_F(Building, AReplicaThatSendsWrongBytesIsPassedOver) {
  const ChunkId chunk = PutFile(kSize);
  const size_t liar = OnDisks(chunk).front();
  Lie(liar);
  AlterRequests<proto::BuildFragmentRequest>(proto::BUILD_FRAGMENT, [&](auto& request, Message&) {
    auto& replicas = *request.mutable_replicas();
    const auto found = std::ranges::find(replicas, cluster_.server_id(liar).value, &proto::Hop::server);
    if (found != replicas.end()) found->Swap(&replicas[0]);
  });
  Capture(proto::BUILD_FRAGMENT);
  size_t built = 0;
  AlterAnswers<proto::CloneReplicaResponse>(proto::BUILD_FRAGMENT, [&](auto&, Message&) {
    if (++built == kRs32.fragments()) world_.After(0ns, [this] { NothingIsLostAnyMore(); });
  });
  SetPolicy(kRs32);
  ASSERT_TRUE(AwaitHealthy());
  EXPECT_EQ(TakeCaptured(proto::BUILD_FRAGMENT).size(), kRs32.fragments() + 1) << "the first attempt succeeds";
  EXPECT_GT(Marks("coding_input_failed"), 0U);
  ExpectFile(kSize, kFile);
}

TEST_F(Building, AFragmentOfAnotherIndexIsKnownByItsHeader) {
  CodedFile(kRs32, kSize);
  const proto::ChunkLocation chunk = Chunk(0, kFile);
  // The record of index 3 has come to name fragment 4, and its server.
  const size_t other = HolderOf(4);
  AlterRequests<proto::ReadReplicaRequest>(proto::READ_REPLICA, [&](auto& request, Message&) {
    if (request.chunk() == FragmentId(chunk, 3).value) request.set_chunk(FragmentId(chunk, 4).value);
  });
  AlterRequests<proto::BuildFragmentRequest>(proto::BUILD_FRAGMENT, [&](auto& request, Message&) {
    auto& sources = *request.mutable_fragments();
    std::ranges::sort(sources, {}, &proto::FragmentSource::index);
    for (proto::FragmentSource& source : sources) {
      if (source.index() != 3) continue;
      source.mutable_server()->set_server(cluster_.server_id(other).value);
      source.mutable_server()->set_host(server(other).host());
    }
  });
  ExpectRebuilt(0);
  EXPECT_GT(Marks("coding_input_failed"), 0U);
  EXPECT_EQ(Marks("decode_mismatch"), 0U) << "it is refused before it is decoded";
}

TEST_F(Building, ParityIsSealedOnlyWithItsRecordedDigest) {
  CodedFile(kRs32, kSize);
  const ChunkId id = FragmentId(Chunk(0, kFile), 4);
  Destroy(HolderOf(4));
  world_.mutable_config().buggify_site = world_.mutable_config().buggify_fire = 1;
  ASSERT_TRUE(Arrives(proto::BUILD_FRAGMENT, 5min));
  EXPECT_FALSE(Eventually([&] { return OnDisks(id).size() > 1; }, 30s));
  world_.mutable_config().buggify_site = 0;
  EXPECT_TRUE(AwaitHealthy());
}

TEST_F(Building, WrongParityIsNeverCommitted) {
  PutFile(kSize);
  world_.mutable_config().buggify_site = world_.mutable_config().buggify_fire = 1;
  SetPolicy(kRs32);
  ASSERT_TRUE(Eventually([&] { return Marks("proof_mismatch") > 0 || IsCoded(); }));
  EXPECT_FALSE(AwaitCoded(kFile, 0, 10s));
  ExpectFile(kSize, kFile);
}

// The proof does not read the first data fragment, so only its table can show this.
TEST_F(Building, AFragmentWithAnotherDigestThanReportedIsNeverCommitted) {
  PutFile(kSize);
  AlterRequests<proto::BuildFragmentRequest>(proto::BUILD_FRAGMENT, [](auto& request, Message&) {
    if (request.output() != proto::BuildFragmentRequest::NOTHING) return;
    for (auto& fragment : *request.mutable_of()->mutable_coding()->mutable_fragments()) {
      if (fragment.index() == 0) fragment.set_digest(fragment.digest() + 1);
    }
  });
  SetPolicy(kRs32);
  ASSERT_TRUE(Eventually([&] { return Marks("coding_input_failed") > 0 || IsCoded(); }));
  EXPECT_FALSE(AwaitCoded(kFile, 0, 10s));
}

TEST_F(Building, ARottenInputIsReportedAndRebuiltToo) {
  CodedFile(kRs32, kSize);
  OrderInputs();
  const ChunkId id = FragmentId(Chunk(0, kFile), 1);
  const std::string before = Bytes(HolderOf(1), id);
  Corrupt(HolderOf(1), id, kBlockSize + 5);
  ExpectRebuilt(0);
  EXPECT_TRUE(Eventually([&] { return IsHealthy() && Bytes(HolderOf(1), id) == before; }, 2min));
}

}  // namespace
}  // namespace picket::sim
