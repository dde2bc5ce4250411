// A scene with two gateways, and requests for one key as they go over the wire.
#pragma once

#include <fmt/format.h>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/gateway.h"
#include "tests/sim/s3/object_scene.h"
#include "tests/sim/workloads/hdfs_client.h"

namespace picket::sim {

class GatewayPairScene : public ObjectScene {
 protected:
  using Connection = std::shared_ptr<gateway::ByteStream>;
  static constexpr size_t kStreamed = kMaxPutPayload + 1000;

  explicit GatewayPairScene(uint64_t memory_budget = gateway::Options().memory_budget) {
    Must(fs_->SetMode(kDirectory, 0777));
    for (Node* node : gateways_) {
      gateway::Options options = GatewayOptions(*node, cluster_.master_endpoint());
      options.s3 = Endpoint(node->host(), gateway::kS3Port);
      options.memory_budget = memory_budget;
      node->Start([options](Env& env) {
        auto process = std::make_unique<Running<gateway::Gateway>>(env, options);
        PICKET_CHECK(process->object.Start().has_value());
        return process;
      });
    }
    world_.RunFor(1s);
    EXPECT_EQ(Answer(S3(0, "PUT", 10)), 200);
  }

  // The last `withheld` bytes are not sent.
  Connection Http(size_t at, uint16_t port, const std::string& line, size_t size = 0, size_t withheld = 0,
                  const std::string& headers = "") {
    auto stream = std::make_shared<gateway::ByteStream>(
        me(), Must(me().net().Connect(Endpoint(gateways_[at]->host(), port), 5s)));
    stream->Send(fmt::format("{} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n{}\r\n", line, size, headers),
                 PatternBuffer(1, 0, size - withheld));
    return stream;
  }
  Connection S3(size_t at, const std::string& method, size_t size = 0, size_t withheld = 0) {
    return Http(at, gateway::kS3Port, Signed(method + " " + path_), size, withheld);
  }
  std::string Signed(const std::string& line) {
    const auto expires = (Nanos(me().WallNanos()) + 1h) / 1s;
    return fmt::format("{}{}AWSAccessKeyId=ann&Signature=any&Expires={}", line, line.contains('?') ? '&' : '?',
                       expires);
  }
  int Answer(const Connection& request) { return std::stoi(std::string(Must(request->Read(12)).view().substr(9))); }
  uint64_t Length() { return Must(fs_->Stat(path_)).length(); }

  const std::string path_ = bucket_.PathOf("k");
  std::vector<Node*> gateways_{&world_.AddNode("g0"), &world_.AddNode("g1")};
};

}  // namespace picket::sim
