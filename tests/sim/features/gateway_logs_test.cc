// What logs need of the gateway: fan-out writes, and the length of a file that stays open.
#include <gmock/gmock.h>

#include "proto/streams.pb.h"
#include "tests/sim/features/gateway_scene.h"

namespace picket::sim {
namespace {

using testing::HasSubstr;

// One connection to each node of a block. The first and the last are the same gateway.
class FanOut : public GatewayScene {
 protected:
  FanOut() {
    world_.RunFor(3s);  // until the gateways know each other
    EXPECT_TRUE(Do(stream_.Create(kBlock)));
    EXPECT_TRUE(Do(stream_.AddBlock()));
    for (int node = 0; node < 3; ++node) nodes_.push_back(Connect(node).value());
    EXPECT_NE(HostOf(0), HostOf(1));
  }
  const std::string& HostOf(int node) const { return stream_.added.nodes(node).id().host(); }
  Node& GatewayOf(int node) { return *gateways_[gateways_[0]->host() == HostOf(node) ? 0 : 1]; }
  Result<std::unique_ptr<BlockPipeline>> Connect(int node) {
    return Do(BlockPipeline::Open(&client_, HostOf(node), stream_.block(), BlockPipeline::kCreate, 0,
                                  &stream_.added.token()));
  }
  // How many nodes acknowledge the packet.
  int Acks(const BlockPipeline::Packet& packet) {
    for (const auto& node : nodes_) node->Send(packet);
    int acks = 0;
    for (const auto& node : nodes_) acks += Do(node->NextAck()) == packet.sequence ? 1 : 0;
    return acks;
  }
  void FlushTwice() {
    ASSERT_EQ(Acks(PacketAt(0, 1000)), 3);
    ASSERT_EQ(Acks(PacketAt(512, 1488)), 3);
  }

  std::vector<std::unique_ptr<BlockPipeline>> nodes_;
};

TEST_F(FanOut, EveryNodeAcknowledgesAndTheBytesAreStoredOnce) {
  FlushTwice();
  constexpr uint64_t kEnd = 1536 + 2 * kBlock;
  ASSERT_EQ(Acks(PacketAt(1536, 2 * kBlock)), 3);
  ASSERT_EQ(Acks({.sequence = kEnd, .offset = kEnd, .last = true}), 3);
  stream_.block().set_length(kEnd);
  ASSERT_TRUE(Do(stream_.Complete()));
  EXPECT_TRUE(Do(stream_.Complete())) << "repeated as a new call";
  ExpectFile(kEnd);
}

TEST_F(FanOut, NoNodeAcknowledgesBeforeTheReplicasHaveTheBytes) {
  FlushTwice();
  PauseServers(2s);
  const auto acks = {Spawn(nodes_[0]->NextAck()), Spawn(nodes_[1]->NextAck()), Spawn(nodes_[2]->NextAck())};
  for (const auto& node : nodes_) node->Send(PacketAt(2000, 1000));
  world_.RunFor(1s);
  for (const auto& ack : acks) EXPECT_FALSE(ack->value.has_value());
  for (const auto& ack : acks) EXPECT_TRUE(Await(ack));
  for (Node* node : cluster_.servers()) node->disk().faults.fail_syncs = true;
  EXPECT_EQ(Acks({.sequence = 3000, .offset = 3000, .sync = true}), 0);
}

TEST_F(FanOut, EveryNodeRefusesAFencedWriter) {
  FlushTwice();
  Recover();
  EXPECT_EQ(Acks(PacketAt(2000, 1000)), 0);
  EXPECT_THAT(MessageOf(Connect(1)), HasSubstr("STALE_GENERATION"));
  stream_.block().set_length(2000);
  EXPECT_EQ(CodeOf(Do(stream_.Complete())), Code::kStaleGeneration);
  ExpectFile(2000);
}

TEST_F(FanOut, AnOldGenerationDoesNotJoinTheWriterOfANewOne) {
  nodes_.clear();
  world_.RunFor(1s);
  ASSERT_TRUE(Do(stream_.UpdateBlock()));
  const auto current = Connect(0);
  ASSERT_TRUE(current);
  stream_.block() = stream_.added.block();
  EXPECT_THAT(MessageOf(Connect(1)), HasSubstr("STALE_GENERATION"));
}

TEST_F(FanOut, TheDeathOfTheWritingGatewayEndsEveryConnection) {
  FlushTwice();
  GatewayOf(0).Crash(Node::Death::kProcess);
  EXPECT_EQ(Acks(PacketAt(2000, 1000)), 0);
  EXPECT_THAT(MessageOf(Connect(1)), HasSubstr("which writes this block, cannot be reached"));
  EXPECT_EQ(GatewayOf(1).As<gateway::Gateway>()->counters().streams, 0u);
  Recover();
  ExpectFile(2000);
}

TEST_F(FanOut, TheDeathOfAnotherGatewayEndsOnlyItsConnection) {
  FlushTwice();
  GatewayOf(1).Crash(Node::Death::kProcess);
  EXPECT_EQ(Acks(PacketAt(2000, 1000)), 2);
  EXPECT_EQ(ReadableBytes(), 3000u);
}

TEST_F(FanOut, NothingIsForwardedToAnUnlistedAddress) {
  stream_.added.mutable_token()->set_service(server(0).host() + ":9866-0");
  EXPECT_THAT(MessageOf(Connect(1)), HasSubstr("the master does not list it"));
}

class OpenLog : public GatewayScene {
 protected:
  uint64_t Published() { return Do(fs_->Stat("/f")).value().published_length(); }
  Code Publish(uint64_t generation, uint64_t length) {
    const proto::LeaseInfo lease = Do(fs_->ShowLease("/f")).value().lease();
    proto::PublishLengthRequest request;
    request.mutable_name()->set_holder(lease.holders(0).client());
    request.mutable_name()->set_inode(lease.inode());
    request.mutable_name()->set_generation(generation);
    request.set_length(length);
    return CodeOf(Do(fs_->Change<proto::StreamState>(proto::PUBLISH_LENGTH, request)));
  }
};

TEST_F(OpenLog, ThePublishedLengthIsDurableAndEndsWithTheSession) {
  OpenWithAnOpenChunk();
  client_.gateway = 1;
  ASSERT_TRUE(Do(stream_.UpdateLength()));
  EXPECT_EQ(Publish(stream_.block().stamp(), 1500), Code::kOk);
  Reboot(master());
  EXPECT_EQ(Published(), 2000u);
  Recover();
  EXPECT_EQ(CodeOf(Do(stream_.UpdateLength())), Code::kStaleGeneration);
  EXPECT_EQ(Published(), 0u);
}

TEST_F(OpenLog, OnlyTheCurrentGenerationPublishesAndOnlyWithinItsChunks) {
  OpenWithAnOpenChunk();
  const uint64_t first = stream_.block().stamp();
  EXPECT_EQ(Publish(first, kBlock + 1), Code::kConflict);
  ASSERT_TRUE(Do(stream_.UpdateBlock()));
  EXPECT_EQ(Publish(first, 2000), Code::kStaleGeneration);
  EXPECT_EQ(Publish(stream_.block().stamp(), 2001), Code::kConflict);
}

TEST_F(OpenLog, AWriterThatMayNotReadPublishesToo) {
  OpenWithAnOpenChunk();
  ASSERT_TRUE(Do(fs_->SetMode("/f", 0200)));
  ASSERT_TRUE(Do(stream_.UpdateLength()));
  EXPECT_EQ(Published(), 2000u);
}

TEST_F(OpenLog, ABlockThatWasSyncedOnceEndsWithASync) {
  RestartWithoutSyncOnClose();
  ASSERT_TRUE(Do(stream_.Create(kBlock)));
  ASSERT_TRUE(Do(stream_.Write(1000, true)));
  ASSERT_TRUE(Do(stream_.Write(kBlock - 1000, false)));
  for (Node* node : cluster_.servers()) node->Crash(Node::Death::kPower);
  world_.RunFor(10s);
  Recover();
  ExpectFile(kBlock);
}

TEST_F(OpenLog, ACreateHasAnExpiredLeaseRecovered) {
  OpenWithAnOpenChunk();
  HdfsClient other(me(), client_.hosts, "otto");
  HdfsWriter second(&other, "/f", 1);
  EXPECT_THAT(MessageOf(Do(second.Create(kBlock))), HasSubstr("is being written by user 'ann' on host"));
  world_.RunFor(70s);
  EXPECT_EQ(CodeOf(Do(second.Create(kBlock))), Code::kLeaseConflict);
  world_.RunFor(10s);
  EXPECT_THAT(MessageOf(Do(second.Create(kBlock))), HasSubstr("FileAlreadyExistsException"));
  ExpectFile(2000);
}

TEST_F(OpenLog, AStreamBeyondItsQuotaLearnsTheCauseFromANewMaster) {
  ASSERT_TRUE(Do(stream_.Create(kBlock)));  // before the quota, which would make its blocks smaller
  proto::QuotaRequest quota;
  quota.set_action(proto::QuotaRequest::SET);
  quota.set_path("/");
  quota.set_max_bytes(1000);
  ASSERT_TRUE(Do(fs_->Change<proto::QuotaResponse>(proto::QUOTA, quota)));
  ASSERT_TRUE(Do(stream_.Write(1000, false)));
  Reboot(master());
  EXPECT_THAT(MessageOf(Do(stream_.Write(1000, false))), HasSubstr("DSQuotaExceededException"));
}

}  // namespace
}  // namespace picket::sim
