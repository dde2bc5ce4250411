// A cluster with two gateways, and a client that speaks their protocols.
#pragma once

#include "client/gateway/gateway.h"
#include "tests/sim/checkers/pattern.h"
#include "tests/sim/cluster/scene.h"
#include "tests/sim/workloads/hdfs_client.h"

namespace picket::sim {

class GatewayScene : public Scene {
 protected:
  static constexpr uint64_t kBlock = 1 << 20;

  GatewayScene() {
    for (Node* node : gateways_) StartGateway(node, node->host());
    EXPECT_TRUE(Do(fs_->SetMode("/", 0777)));
  }

  template <class T>
  static std::string MessageOf(const Result<T>& result) {
    return result ? "" : result.error().message;
  }
  void StartGateway(Node* node, const std::string& host, bool sync_on_close = gateway::Options().sync_on_close) {
    gateway::Options options = GatewayOptions(*node, cluster_.master_endpoint());
    options.host = host;
    options.sync_on_close = sync_on_close;
    node->Start([options](Env& env) {
      auto process = std::make_unique<Running<gateway::Gateway>>(env, options);
      PICKET_CHECK(process->object.Start().has_value());
      return process;
    });
  }
  void RestartWithoutSyncOnClose() {
    for (Node* node : gateways_) {
      node->Crash(Node::Death::kProcess);
      StartGateway(node, node->host(), /*sync_on_close=*/false);
    }
  }
  uint64_t FencedAt(size_t i) { return gateways_[i]->As<gateway::Gateway>()->counters().fenced_writes; }

  // A pipeline for the first block of a new file, at the first gateway.
  std::unique_ptr<BlockPipeline> OpenFirstBlock() {
    EXPECT_TRUE(Do(stream_.Create(kBlock)));
    EXPECT_TRUE(Do(stream_.AddBlock()));
    return Do(BlockPipeline::Open(&client_, gateways_[0]->host(), stream_.block(), BlockPipeline::kCreate, 0)).value();
  }
  static BlockPipeline::Packet PacketAt(uint64_t offset, size_t size) {
    return {static_cast<int64_t>(offset), offset, std::string(PatternBuffer(1, offset, size).view())};
  }
  Status Acknowledged(BlockPipeline& pipeline, const BlockPipeline::Packet& packet, bool damaged = false) {
    pipeline.Send(packet, damaged);
    const auto ack = Do(pipeline.NextAck());
    if (!ack) return Fail(ack.error());
    stream_.block().set_length(packet.offset + packet.data.size());
    return {};
  }
  // Two flushes: the first is put as a sealed chunk, and the second opens it again.
  void OpenWithAnOpenChunk() {
    ASSERT_TRUE(Do(stream_.Create(kBlock)));
    ASSERT_TRUE(Do(stream_.Write(1000, false)));
    ASSERT_TRUE(Do(stream_.Write(1000, false)));
    ASSERT_FALSE(Chunk().sealed());
  }
  void PauseServers(Nanos lasts) {
    for (Node* node : cluster_.servers())
      cluster_.Apply({.kind = FaultKind::kPause, .node = node->name(), .lasts = lasts});
  }

  std::vector<Node*> gateways_{&world_.AddNode("g0"), &world_.AddNode("g1")};
  HdfsClient client_{me(), {gateways_[0]->host(), gateways_[1]->host()}, "ann"};
  HdfsWriter stream_{&client_, "/f", 1};
};

}  // namespace picket::sim
