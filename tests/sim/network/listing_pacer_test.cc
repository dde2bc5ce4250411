// Large listings from a server that has a ReplyGuard, as the active master of a group has.
#include "common/rpc/server.h"
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

// The simulated etcd is not behind a link, so the tests state the delay of the journal's writes.
class PacedListings : public testing::Test, private ReplyGuard {
 protected:
  static constexpr size_t kClients = 16;
  static constexpr uint64_t kPageBytes = Mbit(1);
  static constexpr uint16_t kPort = 9000;

  Testbed::Outcome ListAll(Nanos journal_delay) {
    journal_delay_ = journal_delay;
    RpcServer server(node_);
    server.SetReplyGuard(this);
    server.HandleOrdered(proto::LIST, [](const RpcRequest&, Responder responder) {
      responder.Reply(Result<RpcReply>(RpcReply(std::string(kPageBytes, 'x'), Payload())));
    });
    EXPECT_TRUE(server.Start({node_.host(), kPort}));
    return bed_.Run([this](TestClient& client) { return List(&client.env, {node_.host(), kPort}); });
  }

  Testbed bed_{{.clients = kClients}};
  Node& node_ = bed_.server(0);

 private:
  static Task<Result<uint64_t>> List(Env* env, Endpoint at) {
    ChannelPool channels(*env);
    const auto page = co_await channels.Get(at)->Call(proto::LIST, "", Payload(), 3s);
    if (!page) co_return Fail(page.error());
    co_return page->body.size();
  }

  Status CheckReply(proto::Method /*method*/) override { return {}; }
  bool Holds(proto::Method /*method*/) override { return false; }
  void Hold(Fn release) override { release(); }
  LinkDelay LastLinkDelay() const override { return {node_.Now(), journal_delay_}; }

  Nanos journal_delay_{};
};

TEST_F(PacedListings, TakeTurnsOnAFullLinkAndNobodyTimesOut) {
  bed_.SetLink(node_, Mbit(1));
  const Testbed::Outcome outcome = ListAll(200ms);
  EXPECT_EQ(outcome.bytes, kClients * kPageBytes);
  EXPECT_LT(outcome.first, 2s);
  EXPECT_LT(outcome.last, 19s);
}

TEST_F(PacedListings, SlowClientsDoNotWaitForEachOther) {
  for (size_t i = 0; i < kClients; ++i) bed_.SetLink(bed_.client_node(i), Mbit(1));
  EXPECT_LT(ListAll(0ms).last, 2s);
}

}  // namespace
}  // namespace picket::sim
