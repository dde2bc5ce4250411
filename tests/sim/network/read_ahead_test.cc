// A long sequential read from slow servers has requests out to the next chunk, and a short one has not.
#include "client/core/read/piece_stream.h"
#include "proto/data.pb.h"
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

class SequentialRead : public testing::Test {
 protected:
  // Reads a file of two chunks in order. Returns how many pieces of the second one were requested before the end
  // of the first. A window that only slides along the file gives 0.
  size_t PiecesRequestedEarly(uint64_t chunk_size) {
    const TestFile file{"/f", 2 * chunk_size, chunk_size};
    bed_.Store(file);
    bed_.SetLink(bed_.client_node(0), 10 * kLink);
    bed_.world().AddSendObserver([this, chunk_size](Node& from, Node&, uint64_t, const Frame& frame) {
      proto::RpcHeader header;
      proto::ReadRequest request;
      if (&from != &bed_.client_node(0) || !header.ParseFromString(frame.header)) return;
      if (header.method() != proto::READ || !request.ParseFromString(header.body())) return;
      if (first_chunk_ == 0) first_chunk_ = request.chunk();
      // Connections open at different speeds, so requests may be sent a little out of order.
      if (request.chunk() == first_chunk_ && request.offset() + (4 * kMiB) >= chunk_size) near_the_end_ = true;
      if (request.chunk() != first_chunk_ && !near_the_end_) ++early_;
    });
    bed_.Run([&](TestClient& c) { return c.Read(file); });
    return early_;
  }

  uint64_t first_chunk_ = 0;
  bool near_the_end_ = false;
  size_t early_ = 0;
  Testbed bed_{Topology{.servers = 9}};
};

TEST_F(SequentialRead, HasTwoChunksInFlightWithinItsBudget) {
  const size_t early = PiecesRequestedEarly(64 * kMiB);
  EXPECT_GE(early, 4U);
  EXPECT_LE(early, (PieceStream::kMaxBytes / PieceStream::kPieceSize) - PieceStream::kMaxWindow);
}

TEST_F(SequentialRead, KeepsToOneChunkAtFirst) { EXPECT_EQ(PiecesRequestedEarly(16 * kMiB), 0U); }

}  // namespace
}  // namespace picket::sim
