// Transfers outlast the replacement of their file (I640) and the stop of their gateway (I641).
#include <fmt/format.h>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/gateway.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class LongTransfers : public ObjectScene {
 protected:
  static constexpr size_t kStep = 1000;

  static Cluster::Shape WithShortGrace() {
    Cluster::Shape shape = Servers(3);
    shape.master.read_grace = 2s;
    return shape;
  }
  LongTransfers() : ObjectScene(WithShortGrace()) { Must(fs_->SetMode(kDirectory, 0777)); }

  std::unique_ptr<FileReader> OpenNew() {
    inode_ = InodeId(PutObject("f", 100 * kStep).inode());
    return Must(fs_->Open(bucket_.PathOf("f")));
  }
  bool IsKept() { return Do(fs_->chunks()->Locate(inode_, 0)).has_value(); }
  // For three minutes.
  void ReadSlowly(FileReader& reader) {
    for (size_t offset = 0; offset < 9 * kStep; offset += kStep) {
      world_.RunFor(20s);
      ASSERT_TRUE(IsKept());
      EXPECT_EQ(Must(reader.ReadAt(offset, kStep)).view(), PatternBuffer(1, offset, kStep).view());
    }
  }

  void StartGateway() {
    gateway::Options options = GatewayOptions(gateway_node_, cluster_.master_endpoint());
    options.s3 = s3_;
    gateway_node_.Start([this, options](Env& env) {
      auto process = std::make_unique<Running<gateway::Gateway>>(env, options);
      PICKET_CHECK(process->object.Start().has_value());
      gateway_ = &process->object;
      gateway_env_ = &env;
      return process;
    });
    world_.RunFor(1s);
  }
  Task<> StopGateway() {
    co_await gateway_->Stop();
    stopped_ = true;
  }
  // The body lacks its second byte.
  std::unique_ptr<gateway::ByteStream> BeginPut(const std::string& key) {
    auto stream = std::make_unique<gateway::ByteStream>(me(), Must(me().net().Connect(s3_, 5s)));
    stream->Send(
        fmt::format("PUT {}/{}?AWSAccessKeyId=ann&Signature=any&Expires={} HTTP/1.1\r\n"
                    "Host: localhost\r\nContent-Length: 2\r\n\r\na",
                    kDirectory, key, (Nanos(me().WallNanos()) + 1h) / 1s));
    world_.RunFor(1s);
    return stream;
  }
  std::string FinishPut(gateway::ByteStream& stream) {
    stream.Send("b");
    return std::string(Do(stream.ReadSome(4096)).value_or(Buffer()).view());
  }

  InodeId inode_;
  Node& gateway_node_ = world_.AddNode("g0");
  const Endpoint s3_{gateway_node_.host(), gateway::kS3Port};
  gateway::Gateway* gateway_ = nullptr;
  Env* gateway_env_ = nullptr;
  bool stopped_ = false;
};

TEST_F(LongTransfers, AReplacedFileStaysUntilItsReaderEnds) {
  auto reader = OpenNew();
  PutObject("f");
  ReadSlowly(*reader);
  reader.reset();
  world_.RunFor(20s);
  EXPECT_FALSE(IsKept());
}

TEST_F(LongTransfers, AnObjectThatIsDeletedWithoutTrashStaysToo) {
  const auto reader = OpenNew();
  DeleteKey("f");
  ReadSlowly(*reader);
}

TEST_F(LongTransfers, AMasterThatWasAwayWaitsForReports) {
  const auto reader = OpenNew();
  PutObject("f");
  master().Pause();
  world_.RunFor(30s);
  master().Restart(Node::Death::kProcess);
  ReadSlowly(*reader);
}

TEST_F(LongTransfers, AReaderWhoseConsumerIsSlowKeepsItsFile) {
  const auto reader = OpenNew();
  PutObject("f");
  world_.RunFor(10min);
  ReadSlowly(*reader);
}

TEST_F(LongTransfers, AReaderDoesNotDelayAPermanentDelete) {
  const auto reader = OpenNew();
  world_.RunFor(5s);
  Must(fs_->Remove(bucket_.PathOf("f"), {.skip_trash = true}));
  EXPECT_FALSE(IsKept());
}

TEST_F(LongTransfers, AStoppingGatewayFinishesThem) {
  StartGateway();
  const auto put = BeginPut("f");
  gateway_env_->Spawn(StopGateway());
  world_.RunFor(15s);
  EXPECT_FALSE(Do(me().net().Connect(s3_, 1s)));
  EXPECT_THAT(FinishPut(*put), testing::AllOf(testing::HasSubstr(" 200 "), testing::HasSubstr("Connection: close")));
  world_.RunFor(500ms);
  EXPECT_TRUE(stopped_);
}

TEST_F(LongTransfers, AStalledOneEndsAtTheDrainTimeout) {
  StartGateway();
  const auto put = BeginPut("f");
  gateway_env_->Spawn(StopGateway());
  world_.RunFor(25s);
  EXPECT_TRUE(stopped_);
  EXPECT_FALSE(HasPath("f"));
}

TEST_F(LongTransfers, IdleConnectionsDoNotDelayAStop) {
  StartGateway();
  const auto used = BeginPut("f");
  EXPECT_THAT(FinishPut(*used), testing::HasSubstr(" 200 "));
  const auto unused = Must(me().net().Connect(s3_, 5s));
  gateway_env_->Spawn(StopGateway());
  world_.RunFor(500ms);
  EXPECT_TRUE(stopped_);
}

}  // namespace
}  // namespace picket::sim
