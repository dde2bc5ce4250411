// A flush that travels with its packet, through a chain of real chunkservers (I317 to I319).
#include "chunkserver/data/mutation.h"
#include "common/rpc/server.h"
#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs {
namespace {

class FlushPacket : public ::testing::Test {
 protected:
  Result<proto::WritePacketResponse> Send(size_t to, proto::WritePacketRequest request, std::string_view bytes) {
    request.set_flush(true);
    return c_.Call<proto::WritePacketResponse>(to, proto::WRITE_PACKET, request, Buffer::Copy(bytes), 2s);
  }
  Result<proto::WritePacketResponse> Flush(uint64_t serial, uint64_t offset, std::string_view bytes) {
    return Send(0, c_.Packet(0, serial, offset, bytes), bytes);
  }
  std::string ShownBy(size_t member) {
    const auto read = c_.Read(member, 0, 1 << 20);
    return read ? read->bytes : read.error().ToString();
  }

  Cluster c_{3};
};

// Removes the request for a flush, so that the server behind it does not show the packet.
struct FlushRemover final : sim::Process {
  FlushRemover(Env& env, Endpoint onward) : server(env), channel(env, std::move(onward)) {
    server.Handle(proto::WRITE_PACKET, [this](RpcRequest request) { return Relay(this, std::move(request)); });
    EXPECT_TRUE(server.Start(Endpoint("", kPort)));
  }
  static Task<Result<RpcReply>> Relay(FlushRemover* self, RpcRequest request) {
    proto::WritePacketRequest packet;
    EXPECT_TRUE(packet.ParseFromString(request.body));
    packet.clear_flush();
    co_return co_await self->channel.Call(request.method, packet.SerializeAsString(), request.payload, 1s);
  }
  RpcServer server;
  Channel channel;
};

TEST_F(FlushPacket, IsShownByEveryMemberWhenItIsAcknowledged) {
  c_.Open({0, 1, 2});
  ASSERT_TRUE(c_.Write(0, 1, 0, "aaaa"));
  const auto flushed = Flush(2, 4, "bbbb");
  ASSERT_TRUE(flushed) << flushed.error().ToString();
  EXPECT_TRUE(flushed->visible());
  c_.nodes[0]->Crash(Node::Death::kProcess);  // so that it announces nothing
  EXPECT_EQ(ShownBy(1), "aaaabbbb");
  EXPECT_EQ(ShownBy(2), "aaaabbbb");
}

TEST_F(FlushPacket, IsNotShownIfAnEarlierMemberCannotWriteIt) {  // I317
  c_.Open({0, 1, 2});
  ASSERT_TRUE(Flush(1, 0, "aaaa"));
  c_.nodes[1]->disk().faults.fail_writes = true;
  const auto failed = Flush(2, 4, "bbbb");
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().server, c_.ids[1].value);
  c_.world.RunFor(1s);
  EXPECT_EQ(ShownBy(0), "aaaa");
  EXPECT_EQ(ShownBy(2), "aaaa");
}

TEST_F(FlushPacket, IsNotShownWhileALaterMemberLacksIt) {  // I317
  c_.Open({0, 1, 2});
  ASSERT_TRUE(Flush(1, 0, "aaaa"));
  c_.nodes[2]->Pause();
  const auto failed = Flush(2, 4, "bbbb");
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().server, c_.ids[2].value);
  EXPECT_EQ(c_.DataOn(1), "aaaabbbb");
  EXPECT_EQ(ShownBy(0), "aaaa");
  EXPECT_EQ(ShownBy(1), "aaaa");
  c_.nodes[2]->Resume();
}

TEST_F(FlushPacket, IsNotReportedVisibleIfAMemberIgnoresIt) {  // I318
  Node& relay = c_.world.AddNode("relay");
  const Endpoint last(c_.nodes[2]->host(), kPort);
  relay.Start([last](Env& env) { return std::make_unique<FlushRemover>(env, last); });
  proto::GrantLeaseRequest grant;
  *grant.mutable_header() = c_.Header(0);
  grant.set_chunk(kChunk);
  grant.set_version(kFirst.value);
  grant.set_generation(kSession.value);
  grant.set_lease_ms(60000);
  for (size_t i = 0; i < 3; ++i) {
    ASSERT_TRUE(c_.Create(i));
    *grant.add_members() = c_.Hop(i);
  }
  grant.mutable_members(2)->set_host(relay.host());
  ASSERT_TRUE(c_.Call<proto::GrantLeaseResponse>(0, proto::GRANT_LEASE, grant));
  const auto applied = Flush(1, 0, "aaaa");
  ASSERT_TRUE(applied) << applied.error().ToString();
  EXPECT_FALSE(applied->visible());
  c_.world.RunFor(1s);
  EXPECT_EQ(ShownBy(2), "aaaa") << "the primary still announces it";
  relay.Crash(Node::Death::kProcess);
}

TEST_F(FlushPacket, WithASyncIsNotShownBeforeItIsDurableEverywhere) {  // I319
  c_.Open({0, 1, 2});
  c_.nodes[0]->disk().faults.fail_syncs = true;
  const std::string bytes(MutationService::kMaxStarPacketBytes + 1, 'a');  // so that it takes the chain
  proto::WritePacketRequest packet = c_.Packet(0, 1, 0, bytes);
  packet.set_sync(true);
  ASSERT_EQ(CodeOf(Send(0, packet, bytes)), Code::kIoError);
  c_.world.RunFor(1s);
  EXPECT_TRUE(c_.DataOn(2) == bytes);
  EXPECT_EQ(ShownBy(2).size(), 0U);
}

TEST_F(FlushPacket, WithASyncIsShownByEveryMemberWhenItIsAcknowledged) {  // I318
  c_.Open({0, 1, 2});
  proto::WritePacketRequest packet = c_.Packet(0, 1, 0, "aaaa");
  packet.set_sync(true);
  EXPECT_TRUE(Send(0, packet, "aaaa").value().visible());
  c_.nodes[0]->Crash(Node::Death::kProcess);
  EXPECT_EQ(ShownBy(1), "aaaa");
  EXPECT_EQ(ShownBy(2), "aaaa");
}

TEST_F(FlushPacket, WithASyncPassesASilentMemberAndNamesIt) {  // I319
  c_.Open({0, 1, 2});
  ASSERT_TRUE(Flush(1, 0, "aaaa"));
  c_.nodes[1]->Pause();
  proto::WritePacketRequest packet = c_.Packet(0, 2, 4, "bbbb");
  packet.set_sync(true);
  const auto failed = Send(0, packet, "bbbb");
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().server, c_.ids[1].value);
  EXPECT_EQ(c_.DataOn(2), "aaaabbbb");
  EXPECT_EQ(ShownBy(0), "aaaa");
  EXPECT_EQ(ShownBy(2), "aaaa");
  c_.nodes[1]->Resume();
}

TEST_F(FlushPacket, WithASyncIsFencedByEachMember) {
  c_.Open({0, 1, 2});
  ASSERT_TRUE(c_.Advance(2, kFirst, Version(3, 2)));
  proto::WritePacketRequest packet = c_.Packet(0, 1, 0, "aaaa");
  packet.set_sync(true);
  EXPECT_EQ(CodeOf(Send(0, packet, "aaaa")), Code::kStaleVersion);
  EXPECT_EQ(c_.DataOn(2), "");
  EXPECT_EQ(ShownBy(1), "");
}

TEST_F(FlushPacket, AStreamBehindASyncIsToldToEmptyItsWindow) {
  c_.Open({0, 1, 2});
  ASSERT_TRUE(Flush(1, 0, "aaaa"));
  c_.nodes[2]->disk().faults.extra_latency = 100ms;
  proto::WritePacketRequest sync = c_.Packet(0, 2, 4, "");
  sync.set_sync(true);
  const auto channel = c_.channels->Get(Endpoint(c_.nodes[0]->host(), kPort));
  const auto syncing = channel->Start(proto::WRITE_PACKET, sync.SerializeAsString(), Payload(), 5s);
  EXPECT_TRUE(c_.Write(0, 3, 4, "bbbb").value().congested());
  ASSERT_TRUE(RunTask(c_.world, c_.outside, syncing->Wait()).value());
  EXPECT_FALSE(c_.Write(0, 4, 8, "cccc").value().congested());
}

TEST_F(FlushPacket, ALargeOneNeedsASeparateFlush) {
  c_.Open({0, 1, 2});
  const std::string bytes = RandomBytes(1, MutationService::kMaxFlushPacketBytes + 1);
  const auto applied = Flush(1, 0, bytes);
  ASSERT_TRUE(applied) << applied.error().ToString();
  EXPECT_FALSE(applied->visible());
}

}  // namespace
}  // namespace picket::cs
