// The random writer, which the mount uses, has a slow pipeline member replaced as the streaming writer does.
#include "client/core/write/random_writer.h"
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

constexpr uint64_t kFileBytes = 48 * kMiB;  // in one chunk, so that only a replacement can leave the server

Task<Result<uint64_t>> Fill(TestClient* client, char filler) {
  auto writer = co_await client->fs.OpenForWrite("/f", {.create = true});
  if (!writer) co_return Fail(writer.error());
  const Buffer piece = Buffer::Copy(std::string(kMiB, filler));
  for (uint64_t offset = 0; offset < kFileBytes; offset += kMiB) {
    PICKET_CO_TRY(co_await (*writer)->WriteAt(offset, piece));
  }
  PICKET_CO_TRY(co_await (*writer)->Close());
  co_return kFileBytes;
}

Task<Result<uint64_t>> CheckFilled(TestClient* client, char filler) {
  const auto bytes = co_await client->fs.ReadFile("/f", kFileBytes);
  if (!bytes) co_return Fail(bytes.error());
  if (bytes->view() != std::string(kFileBytes, filler)) co_return Fail(Code::kCorrupt, "not what was written");
  co_return kFileBytes;
}

class SlowPipelineMember : public testing::Test {
 protected:
  static constexpr uint64_t kSlowLink = kLink / 20;

  // With the slow member, the share would be at most 0.05.
  void ExpectQuickFill(char filler) {
    bed_.ExpectShare(0.1, kLink, [filler](TestClient& c) { return Fill(&c, filler); });
    EXPECT_EQ(bed_.UnderReplicatedChunks("/f"), 0U);
    bed_.SetServerLinks(kLink);
    bed_.Prepare([filler](TestClient& c) { return CheckFilled(&c, filler); });
  }

  Testbed bed_{{.servers = 5}};
};

TEST_F(SlowPipelineMember, IsLeftByARandomWriterThatExtendsAChunk) {
  bed_.world().AddObserver([this, slowed = false](Node& node, const ProtocolEvent& event) mutable {
    if (event.kind == ProtocolEvent::Kind::kReplicaCreated && !std::exchange(slowed, true)) {
      bed_.SetLink(node, kSlowLink);
    }
  });
  ExpectQuickFill('a');
}

TEST_F(SlowPipelineMember, IsLeftByARandomWriterThatOverwritesAChunk) {
  bed_.Prepare([](TestClient& c) { return Fill(&c, 'a'); });
  size_t holder = 0;
  while (bed_.cluster().ReplicasOf(holder).empty()) ++holder;
  bed_.SetLink(bed_.server(holder), kSlowLink);
  ExpectQuickFill('b');
}

}  // namespace
}  // namespace picket::sim
