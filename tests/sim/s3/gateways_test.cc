// S3 requests over HTTP, through two gateways.
#include <fmt/format.h>

#include "client/gateway/base/byte_stream.h"
#include "client/gateway/gateway.h"
#include "tests/sim/s3/object_scene.h"

namespace picket::sim {
namespace {

class S3Gateways : public ObjectScene {
 protected:
  using Connection = std::shared_ptr<gateway::ByteStream>;
  static constexpr size_t kStreamed = kMaxPutPayload + 1000;  // too long for one request to the master
  static constexpr size_t kStreams = 4;

  S3Gateways() : ObjectScene({.chunkservers = 3, .clients = 0, .masters = 3}) {
    Must(fs_->SetMode(kDirectory, 0777));
    for (Node* node : gateways_) {
      gateway::Options options = GatewayOptions(*node, cluster_.master_endpoint());
      options.s3 = Endpoint(node->host(), gateway::kS3Port);
      options.max_streams = kStreams;
      node->Start([options](Env& env) {
        auto process = std::make_unique<Running<gateway::Gateway>>(env, options);
        PICKET_CHECK(process->object.Start().has_value());
        return process;
      });
    }
  }

  // Sends all of the request but its last byte. Without security, any signature is accepted.
  Connection BeginRequest(size_t at, const std::string& method, const std::string& key, size_t size,
                          const std::string& headers = "") {
    auto stream = std::make_shared<gateway::ByteStream>(
        me(), Must(me().net().Connect(Endpoint(gateways_[at]->host(), gateway::kS3Port), 5s)));
    stream->Send(
        fmt::format("{} {}/{}?AWSAccessKeyId=ann&Signature=any&Expires={} HTTP/1.1\r\n"
                    "Host: localhost\r\nContent-Length: {}\r\n{}\r{}",
                    method, kDirectory, key, (Nanos(me().WallNanos()) + 1h) / 1s, size, headers, size > 0 ? "\n" : ""));
    for (size_t sent = 1; sent < size; sent += kBlockSize) {
      stream->Send("", PatternBuffer(1, sent, std::min<size_t>(kBlockSize, size - sent)));
    }
    return stream;
  }
  // Returns the head of the response.
  Task<Result<std::string>> Finish(Connection stream, Nanos delay = {}) {
    co_await me().Sleep(delay);
    stream->Send("\n");
    std::string response;
    while (!response.contains("\r\n\r\n")) {
      const auto piece = co_await stream->ReadSome(4096);
      if (!piece) co_return Fail(piece.error());
      response += piece->view();
    }
    co_return response;
  }
  static int HttpStatus(const std::string& response) { return std::stoi(response.substr(response.find(' '))); }
  std::string ETagHeader(const std::string& key) {
    const std::string response = Must(Finish(BeginRequest(0, "HEAD", key, 0)));
    const size_t begin = response.find('"', response.find("ETag:"));
    return response.substr(begin, response.find('\r', begin) - begin);
  }

  std::vector<Node*> gateways_{&world_.AddNode("g0"), &world_.AddNode("g1")};
};

TEST_F(S3Gateways, RacingConditionalDeletesHaveOneWinner) {
  Must(anns_.Put({"full/f"}, {}, {}));
  for (const char* key : {"task", "empty/", "full/"}) {
    Must(Finish(BeginRequest(0, "PUT", key, 0)));
    const std::string condition = "If-Match: " + ETagHeader(key) + "\r\n";
    std::vector<Connection> deletes(6);
    for (size_t i = 0; i < deletes.size(); ++i) deletes[i] = BeginRequest(i % 2, "DELETE", key, 0, condition);
    std::vector<decltype(Spawn(Finish({})))> racers;
    racers.reserve(deletes.size());
    for (const Connection& request : deletes) racers.push_back(Spawn(Finish(request)));
    std::multiset<int> statuses;
    for (const auto& racer : racers) statuses.insert(HttpStatus(Await(racer).value()));
    EXPECT_THAT(statuses, testing::ElementsAre(204, 404, 404, 404, 404, 404)) << key;
  }
  EXPECT_EQ(HttpStatus(Must(Finish(BeginRequest(0, "DELETE", "task", 0, "x-amz-if-match-size: 1\r\n")))), 204);
}

TEST_F(S3Gateways, PrivateRemovesTheRightsOfOthers) {
  const std::string acl = "x-amz-acl: private\r\n";
  for (const size_t size : {size_t{10}, kStreamed}) {
    Must(fs_->WriteFile(kFile, {}, {.overwrite = true, .mode = 0666}));
    EXPECT_EQ(HttpStatus(Must(Finish(BeginRequest(0, "PUT", "f", size, acl)))), 200);
    EXPECT_EQ(Must(fs_->Stat(kFile)).mode(), 0600U);
    EXPECT_EQ(Must(fs_->Stat(kFile)).owner(), "ann");
  }
}

TEST_F(S3Gateways, RacingConditionalPutsHaveOneWinner) {
  Rng rng(7);
  const auto delay = [&rng] { return std::chrono::microseconds(rng.Below(20'000)); };
  std::set<size_t> winning_gateways;
  for (int round = 0; round < 18; ++round) {
    const std::string key = fmt::format("log/{}", round / 2);
    const std::string condition = (round % 2 == 0 ? "If-None-Match: *" : "If-Match: " + ETagHeader(key)) + "\r\n";
    const auto size_of = [round](size_t racer) { return (racer < 2 ? 100 : kStreamed) + (4 * size_t(round)) + racer; };
    std::vector<Connection> puts;
    puts.reserve(4);
    for (size_t i = 0; i < 4; ++i) puts.push_back(BeginRequest(i % 2, "PUT", key, size_of(i), condition));
    world_.RunFor(1s);  // so each gateway has found the condition true
    std::vector<decltype(Spawn(Finish({})))> racers;
    racers.reserve(puts.size());
    for (const Connection& put : puts) racers.push_back(Spawn(Finish(put, delay())));
    world_.RunFor(delay());
    if (round % 3 == 1) {
      gateways_[round % 2]->Pause();
      world_.RunFor(5s);
      gateways_[round % 2]->Resume();
    }
    if (round % 3 == 2) master().Restart(Node::Death::kProcess);
    std::vector<size_t> winners;
    for (size_t i = 0; i < racers.size(); ++i) {
      const std::string response = Await(racers[i]).value();
      EXPECT_THAT(HttpStatus(response), testing::AnyOf(200, 409, 412)) << response;
      if (HttpStatus(response) == 200) winners.push_back(i);
    }
    ASSERT_EQ(winners.size(), 1U) << "round " << round;
    EXPECT_EQ(Must(bucket_.Head(key)).length(), size_of(winners[0]));
    winning_gateways.insert(winners[0] % 2);
  }
  EXPECT_EQ(winning_gateways.size(), 2U);
}

TEST_F(S3Gateways, AKilledOneLeavesNothingAfterTheSoftLimit) {
  const Connection put = BeginRequest(0, "PUT", "d/f", kStreamed);
  ASSERT_TRUE(Eventually([&] { return HasPath("d"); }, 10s));
  gateways_[0]->Crash(Node::Death::kPower);
  EXPECT_TRUE(Eventually([&] { return !HasPath("d"); }, 90s));
}

TEST_F(S3Gateways, OneStreamTooManyGetsSlowDown) {
  std::vector<Connection> puts;
  puts.reserve(kStreams);
  for (size_t i = 0; i < kStreams; ++i) puts.push_back(BeginRequest(0, "PUT", std::to_string(i), 100));
  world_.RunFor(1s);
  EXPECT_EQ(HttpStatus(Must(Finish(BeginRequest(0, "PUT", "more", 100)))), 503);
  for (const Connection& put : puts) EXPECT_EQ(HttpStatus(Must(Finish(put))), 200);
  EXPECT_EQ(HttpStatus(Must(Finish(BeginRequest(0, "PUT", "more", 100)))), 200);
}

TEST_F(S3Gateways, TheETagOfAnOpenFileChangesExactlyWithItsContent) {
  PutObject("f", kStreamed);
  Must(fs_->SetMode(bucket_.PathOf("f"), 0666));
  std::set<std::string> seen = {ETagHeader("f")};
  const auto writer = Must(fs_->OpenForWrite(bucket_.PathOf("f"), {}));
  std::string etag;
  for (const uint64_t offset : {kStreamed, size_t{0}, kStreamed - 10}) {
    Must(writer->WriteAt(offset, Buffer::Copy("abcd")));
    Must(writer->Flush());
    world_.RunFor(1s);
    etag = ETagHeader("f");
    EXPECT_TRUE(seen.insert(etag).second) << offset;
    const std::string condition = "If-Match: " + etag + "\r\n";
    EXPECT_EQ(HttpStatus(Must(Finish(BeginRequest(1, "GET", "f", 0, condition + "Range: bytes=1-2\r\n")))), 206);
    // Only the master can exclude a write between the check and the swap.
    EXPECT_EQ(HttpStatus(Must(Finish(BeginRequest(1, "PUT", "f", 10, condition)))), 409);
  }
  world_.RunFor(40s);  // the writer seals the idle chunk
  EXPECT_EQ(ETagHeader("f"), etag);
  Must(writer->Close());
  EXPECT_EQ(ETagHeader("f"), ETagHeader("f"));
}

}  // namespace
}  // namespace picket::sim
