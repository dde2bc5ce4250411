// Zeros stay off the network, unless the peer is of a release that needs them.
#include "common/rpc/sparse_payload.h"

#include "tests/unit/rpc/fixture.h"

namespace picket {
namespace {

class SparsePayloadTest : public RpcTest {
 protected:
  SparsePayloadTest() {
    StartServer([](TestServer& s) {
      s.rpc.Handle(proto::WRITE_PACKET, [&s](RpcRequest r) { return TestServer::Echo(&s, std::move(r)); });
    });
    world.AddSendObserver(
        [this](sim::Node&, sim::Node&, uint64_t, const Frame& frame) { sent_ += frame.payload.size(); });
  }
  // Returns the payload bytes that were sent in both directions.
  size_t RoundTrip(const std::string& bytes) {
    sent_ = 0;
    const auto reply = Call(proto::WRITE_PACKET, "", 10s, Buffer::Copy(bytes));
    EXPECT_TRUE(reply && reply->payload.buffer().view() == bytes);
    return sent_;
  }

  size_t sent_ = 0;
};

TEST_F(SparsePayloadTest, ZerosAreSentOnlyUntilTheServerHasAcceptedTheirOmission) {
  const std::string zeros(kMaxFramePayload, '\0');
  EXPECT_EQ(RoundTrip(zeros), zeros.size());
  EXPECT_EQ(RoundTrip(zeros), 0U);
  channel().Disconnect();
  EXPECT_EQ(RoundTrip(zeros), zeros.size()) << "an older server may have taken its place";
}

TEST_F(SparsePayloadTest, OneOtherByteKeepsItsPart) {
  RoundTrip("x");
  for (const size_t at : {size_t{0}, size_t{1}, kSparsePartBytes - 1, kSparsePartBytes, 5 * kSparsePartBytes - 1}) {
    std::string bytes = std::string(5 * kSparsePartBytes, '\0') + "end";
    bytes[at] = 'x';
    EXPECT_EQ(RoundTrip(bytes), 2 * (kSparsePartBytes + 3)) << at;
  }
}

TEST_F(SparsePayloadTest, ALargePutHasLargerParts) {
  std::string bytes(kMaxPutPayload - 1, '\0');
  bytes[kMaxFramePayload] = 'x';
  proto::RpcHeader header;
  Payload payload(Buffer::Copy(bytes));
  OmitZeros(client_node, &header, &payload);
  EXPECT_EQ(payload.size(), 2 * kLargeSparsePartBytes - 1);
  ASSERT_TRUE(RestoreZeros(client_node, header, &payload));
  EXPECT_TRUE(payload.buffer().view() == bytes);
}

TEST_F(SparsePayloadTest, OnlyAPutMayGrowBeyondAPacket) {
  proto::RpcHeader header;
  header.set_method(proto::WRITE_PACKET);
  header.set_timeout_ms(1000);
  header.set_zero_parts(UINT64_MAX);
  header.set_payload_size(kMaxPutPayload);
  const auto conn = RawConnect();
  conn->Send(Frame(header.SerializeAsString(), Payload()));
  EXPECT_FALSE(Run(client_node, conn->Recv()));
  EXPECT_EQ(server().handled, 0);
}

TEST_F(SparsePayloadTest, AnOlderClientGetsEveryByte) {
  const auto conn = RawConnect();
  conn->Send(RequestFrame(1, proto::WRITE_PACKET, "", 1000, Buffer::Zeros(kMaxFramePayload)));
  EXPECT_EQ(Run(client_node, conn->Recv()).value().payload.size(), kMaxFramePayload);
}

TEST_F(SparsePayloadTest, AHeaderThatDoesNotFitClosesTheConnection) {
  struct Case {
    proto::Method method;
    uint64_t parts;
    uint32_t size;
  };
  for (const Case& bad :
       {Case{proto::WRITE_PACKET, 1, kSparsePartBytes}, Case{proto::WRITE_PACKET, 2, kSparsePartBytes + 1},
        Case{proto::WRITE_PACKET, UINT64_MAX, kMaxFramePayload + 1}, Case{proto::CONCAT, 1, kSparsePartBytes + 1}}) {
    proto::RpcHeader header;
    header.set_method(bad.method);
    header.set_timeout_ms(1000);
    header.set_zero_parts(bad.parts);
    header.set_payload_size(bad.size);
    const auto conn = RawConnect();
    conn->Send(Frame(header.SerializeAsString(), Buffer::Copy("x")));
    EXPECT_FALSE(Run(client_node, conn->Recv()));
  }
  EXPECT_EQ(server().handled, 0);
}

}  // namespace
}  // namespace picket
