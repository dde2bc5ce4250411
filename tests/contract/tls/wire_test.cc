// What a relay between two peers sees at each level, and what it can change.
#include "common/base/rng.h"
#include "common/env/posix/net/frame_codec.h"
#include "tests/contract/tls/tls_fixture.h"

namespace picket::contract {
namespace {

// Passes bytes on in short pieces, so that both ends get short reads.
struct Relay {
  static Task<> Accept(Env* env, Relay* self, Endpoint to) {
    while (auto accepted = co_await self->listener->Accept()) {
      const std::shared_ptr<FrameConn> client = std::move(*accepted);
      const std::shared_ptr<FrameConn> server = (co_await env->net().ConnectForBytes(to, 60s)).value();
      env->Spawn(Pump(self, client, server, &self->to_server));
      env->Spawn(Pump(self, server, client, &self->to_client));
    }
  }
  static Task<> Pump(Relay* self, std::shared_ptr<FrameConn> from, std::shared_ptr<FrameConn> to, std::string* seen) {
    while (const auto frame = co_await from->Recv()) {
      size_t at = seen->size();
      *seen += frame->payload.buffer().view();
      if (self->changed >= at && self->changed < seen->size()) (*seen)[self->changed] ^= 1;
      while (at < seen->size()) {
        const std::string piece = seen->substr(at, 1 + self->rng.Next() % (size_t{2} << self->rng.Next() % 14));
        at += piece.size();
        to->Send(Frame(piece, Payload()));
        co_await to->Drained(0);
      }
    }
    to->Close();
  }
  bool Saw(std::string_view text) const { return to_server.contains(text) || to_client.contains(text); }

  std::unique_ptr<Listener> listener;
  std::string to_server;
  std::string to_client;
  size_t changed = SIZE_MAX;  // the byte at this offset is changed
  Rng rng{1};
};

std::string Repeated(std::string_view word, size_t size) {
  std::string text;
  while (text.size() < size) text += word;
  return text.substr(0, size);
}

class TlsWireTest : public TlsTest {
 protected:
  // The relay must outlive its tasks.
  ~TlsWireTest() override {
    for (posix::TcpNet& net : nets_) net.tls().Stop();
    env().TearDown();
  }

  Conn Through(TlsPolicy of_client, TlsPolicy of_server, Role role = Role::kChunkserver) {
    credentials_ = ca_.For(role);
    server_net_ = &NetWith(credentials_, of_server);
    server_ = &Serve(*server_net_);
    relay_.listener = env().net().ListenForBytes({"127.0.0.1", 0}).value();
    env().Spawn(Relay::Accept(&env(), &relay_, server_->address()));
    return Connect(NetWith(ca_.For(Role::kUser), of_client), {"127.0.0.1", relay_.listener->port()});
  }

  // Buffers, a buffer that may be lent, and file slices, all queued in one turn.
  void Exchange(FrameConn& conn) {
    const std::shared_ptr<File> file = Await(env().fs().Open(fixture_.dir(0) + "/f", OpenMode::kCreate)).value();
    const std::string in_file = Repeated("SMALL-SLICE", 4000) + Repeated("LARGE-SLICE", 300'000);
    ASSERT_TRUE(Await(file->WriteAt(0, Buffer::Copy(in_file))));
    const std::vector<std::string> payloads = {Repeated("SMALL-BUFFER", posix::kMinClearPayload - 1),
                                               Repeated("LARGE-BUFFER", posix::kMinClearPayload),
                                               Repeated("LENT-BUFFER", kMaxFramePayload),
                                               in_file.substr(0, 4000),
                                               in_file.substr(4000),
                                               ""};
    const std::string header = Repeated("HEADER", 20'000);
    for (size_t i = 0; i < 3; ++i) {
      Frame frame(header, env().Allocate(payloads[i].size()));
      std::memcpy(frame.payload.buffer().data(), payloads[i].data(), payloads[i].size());
      frame.receipt = i + 1;
      conn.Send(std::move(frame));
    }
    conn.Send(Frame(header, FileSlice{file, 0, 4000}));
    conn.Send(Frame(header, FileSlice{file, 4000, 300'000}));
    conn.Send(Frame(header, Payload()));
    for (const std::string& payload : payloads) {
      const auto back = Await(conn.Recv());
      ASSERT_EQ(Outcome(back), "ok");
      EXPECT_TRUE(back->header == header && back->payload.buffer().view() == payload) << payload.substr(0, 12);
    }
    for (const char* text : {"HEADER", "SMALL-", "picket://", "PICKET"}) EXPECT_FALSE(relay_.Saw(text)) << text;
  }
  void ExpectAllEncrypted(const Conn& conn) {
    Exchange(*conn);
    for (const char* text : {"-BUFFER", "-SLICE"}) EXPECT_FALSE(relay_.Saw(text)) << text;
  }

  TlsCredentials credentials_;
  Net* server_net_ = nullptr;
  EchoServer* server_ = nullptr;
  Relay relay_;
};

TEST_F(TlsWireTest, EncryptHidesEverything) { ExpectAllEncrypted(Through(kEncrypt, kEncrypt)); }
TEST_F(TlsWireTest, TheClientMayInsistOnEncrypt) { ExpectAllEncrypted(Through(kEncrypt, kAuthenticate)); }
TEST_F(TlsWireTest, TheServerMayInsistOnEncrypt) { ExpectAllEncrypted(Through(kAuthenticate, kEncrypt)); }
TEST_F(TlsWireTest, AMasterAlwaysEncrypts) { ExpectAllEncrypted(Through(kAuthenticate, kAuthenticate, Role::kMaster)); }

TEST_F(TlsWireTest, AuthenticateShowsLargePayloadsOnly) {
  Exchange(*Through(kAuthenticate, kAuthenticate));
  for (const char* text : {"LARGE-BUFFER", "LENT-BUFFER", "LARGE-SLICE"}) {
    EXPECT_TRUE(relay_.to_server.contains(text) && relay_.to_client.contains(text)) << text;
  }
}

TEST_F(TlsWireTest, AServersNewPolicyReachesOpenConnections) {
  const Conn conn = Through(kAuthenticate, kAuthenticate);
  ExpectEcho(*conn);
  ASSERT_TRUE(server_net_->SetCredentials(credentials_, kEncrypt));
  ExpectEcho(*conn);
  ExpectAllEncrypted(conn);
}

TEST_F(TlsWireTest, AChangedRecordEndsTheConnection) {
  const Conn conn = Through(kEncrypt, kEncrypt);
  ExpectEcho(*conn);
  relay_.changed = 50'000;
  conn->Send(Frame("header", Buffer::Zeros(100'000)));
  EXPECT_FALSE(Await(conn->Recv()));
  ASSERT_EQ(server_->ends.size(), 1U);
  EXPECT_THAT(server_->ends[0].ToString(), testing::ContainsRegex("CORRUPT.*a TLS record is not valid"));
}

}  // namespace
}  // namespace picket::contract
