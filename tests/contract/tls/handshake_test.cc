// Handshakes that stall, repeat or break, and peers that are not Picket.
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include "common/env/posix/fd.h"
#include "common/env/posix/tls/tls_frames.h"
#include "tests/contract/tls/tls_fixture.h"

namespace picket::contract {
namespace {

using posix::TlsStream;
using posix::UniqueFd;
using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

// A client with OpenSSL's defaults, in memory.
struct OrdinaryClient {
  OrdinaryClient() {
    SSL_set_bio(ssl.get(), in, out);
    SSL_set_connect_state(ssl.get());
    SSL_set_msg_callback_arg(ssl.get(), this);
    SSL_set_msg_callback(ssl.get(), [](int sent, int, int type, const void* message, size_t, SSL*, void* self) {
      if (sent != 0 || type != SSL3_RT_HANDSHAKE) return;
      ++static_cast<OrdinaryClient*>(self)->received[*static_cast<const uint8_t*>(message)];
    });
  }
  std::string TakeOutput() const {
    std::string bytes(BIO_ctrl_pending(out), '\0');
    BIO_read(out, bytes.data(), static_cast<int>(bytes.size()));
    return bytes;
  }
  std::string Step() const {
    SSL_do_handshake(ssl.get());
    ERR_clear_error();
    return TakeOutput();
  }
  static void Feed(TlsStream& server, const std::string& bytes) {
    std::memcpy(server.Space(/*large=*/true).data(), bytes.data(), bytes.size());
    server.Filled(bytes.size());
  }
  Status Handshake(TlsStream& server) const {
    for (int round = 0; round < 4; ++round) {
      Feed(server, Step());
      const auto done = server.Handshake();
      const std::string answer = std::exchange(server.handshake_output(), "");
      BIO_write(in, answer.data(), static_cast<int>(answer.size()));
      if (!done) return Fail(done.error());
      if (*done) return {};
    }
    return Fail(Code::kInternal, "the handshake does not end");
  }
  // Sends `size` bytes from the server, and returns how many arrive.
  int Receive(TlsStream& server, size_t size) const {
    std::string bytes(size, 'x');
    EXPECT_TRUE(server.Write(std::as_bytes(std::span(bytes))));
    BIO_write(in, server.output().data(), static_cast<int>(server.output().size()));
    server.Sent(server.output().size());
    return SSL_read(ssl.get(), bytes.data(), static_cast<int>(size));
  }

  posix::OpenSslPtr<SSL_CTX> context{SSL_CTX_new(TLS_client_method())};
  posix::OpenSslPtr<SSL> ssl{SSL_new(context.get())};
  BIO* in = BIO_new(BIO_s_mem());
  BIO* out = BIO_new(BIO_s_mem());
  std::map<int, int> received;  // handshake messages, by type
};

// From the loopback address 127.0.0.`from`.
UniqueFd SocketTo(uint16_t port, uint32_t from = 1) {
  UniqueFd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK - 1 + from)}};
  EXPECT_EQ(::bind(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  EXPECT_EQ(::connect(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  return fd;
}

UniqueFd SocketTo(const EchoServer& server, uint32_t from = 1) { return SocketTo(server.address().port, from); }

void SendAll(const UniqueFd& fd, std::string_view bytes) {
  EXPECT_EQ(::send(fd.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL), std::ssize(bytes));
}

bool HasAnswer(const UniqueFd& fd) {
  char byte = 0;
  return ::recv(fd.get(), &byte, 1, MSG_PEEK | MSG_DONTWAIT) >= 0;
}

// Reads from each connection once, and then does what `reply` says: nothing keeps the connection open, an empty text
// closes it, and any other is sent first.
using Reply = std::function<std::optional<std::string>(std::string_view)>;
Task<> Scripted(Listener* listener, Reply reply) {
  std::vector<std::unique_ptr<FrameConn>> kept;
  while (auto conn = co_await listener->Accept()) {
    const auto bytes = co_await (*conn)->Recv();
    const auto answer = bytes ? reply(bytes->payload.buffer().view()) : "";
    if (answer) (*conn)->Send(Frame(*answer, Payload()));
    if (!answer) kept.push_back(std::move(*conn));
  }
}

class TlsHandshakeTest : public TlsTest {
 protected:
  std::string ConnectToScripted(const Reply& reply, Nanos timeout = kPatience) {
    auto& listener = servers_.emplace_back().listener = env().net().ListenForBytes({"127.0.0.1", 0}).value();
    env().Spawn(Scripted(listener.get(), reply));
    return Outcome(Await(NetWith(ca_.For(Role::kUser)).ConnectToMaster({"127.0.0.1", listener->port()}, timeout)));
  }
  std::shared_ptr<TlsStream> NewServer(bool framed, posix::TlsLimits limits = {}) {
    return NetWith(ca_.For(Role::kMaster), {}, limits).tls().NewServer(framed);
  }
};

TEST_F(TlsHandshakeTest, PicketsPortHasOneGroupOneSuiteAndNoTickets) {
  const auto server = NewServer(/*framed=*/true);
  OrdinaryClient client;
  ASSERT_EQ(Outcome(client.Handshake(*server)), "ok");
  EXPECT_EQ(client.Receive(*server, 10), 10);
  EXPECT_STREQ(SSL_get_cipher_name(client.ssl.get()), "TLS_AES_128_GCM_SHA256");
  EXPECT_EQ(SSL_get_negotiated_group(client.ssl.get()), NID_X25519);
  EXPECT_EQ(client.received[SSL3_MT_NEWSESSION_TICKET], 0);
}

TEST_F(TlsHandshakeTest, OnlyHttpsAcceptsOtherGroupsAndSuites) {
  for (const bool framed : {true, false}) {
    const OrdinaryClient with_group;
    ASSERT_EQ(SSL_set1_groups_list(with_group.ssl.get(), "P-256"), 1);
    EXPECT_EQ(with_group.Handshake(*NewServer(framed)).has_value(), !framed);
    const OrdinaryClient with_suite;
    ASSERT_EQ(SSL_set_ciphersuites(with_suite.ssl.get(), "TLS_AES_256_GCM_SHA384"), 1);
    EXPECT_EQ(with_suite.Handshake(*NewServer(framed)).has_value(), !framed);
  }
}

TEST_F(TlsHandshakeTest, Tls12IsRefused) {
  for (const bool framed : {true, false}) {
    const OrdinaryClient client;
    ASSERT_EQ(SSL_set_max_proto_version(client.ssl.get(), TLS1_2_VERSION), 1);
    EXPECT_THAT(Outcome(client.Handshake(*NewServer(framed))), HasSubstr("does not speak TLS 1.3"));
  }
  constexpr std::string_view kProtocolVersionAlert("\x15\x03\x03\x00\x02\x02\x46", 7);
  EXPECT_THAT(ConnectToScripted([&](std::string_view) { return std::string(kProtocolVersionAlert); }),
              AllOf(StartsWith("PERMISSION_DENIED"), HasSubstr("does not speak TLS 1.3")));
}

TEST_F(TlsHandshakeTest, KeysAreUpdated) {
  const auto server = NewServer(/*framed=*/true, {.bytes_per_key = 10'000});
  OrdinaryClient client;
  ASSERT_EQ(Outcome(client.Handshake(*server)), "ok");
  for (int i = 0; i < 35; ++i) ASSERT_EQ(client.Receive(*server, 1000), 1000);
  EXPECT_EQ(client.received[SSL3_MT_KEY_UPDATE], 3);
}

TEST_F(TlsHandshakeTest, APeerMayUpdateItsKeysButNotAllTheTime) {
  const auto server = NewServer(/*framed=*/true);
  const OrdinaryClient client;
  ASSERT_EQ(Outcome(client.Handshake(*server)), "ok");
  const auto update = [&](int times) {
    for (int i = 0; i < times; ++i) {
      EXPECT_EQ(SSL_key_update(client.ssl.get(), SSL_KEY_UPDATE_REQUESTED), 1);
      SSL_do_handshake(client.ssl.get());
    }
    SSL_write(client.ssl.get(), "x", 1);
    OrdinaryClient::Feed(*server, client.TakeOutput());
    return server->ReadAll();
  };
  EXPECT_EQ(update(3).value().view(), "x");
  EXPECT_EQ(client.Receive(*server, 10), 10);
  EXPECT_THAT(Outcome(update(100)), HasSubstr("too often"));
}

TEST_F(TlsHandshakeTest, AClearPayloadNeedsAgreementAndTheEndOfARecord) {
  const auto decode = [this](bool agreed, size_t payload_size, const std::string& in_record) {
    const auto server = NewServer(/*framed=*/true);
    const OrdinaryClient client;
    EXPECT_EQ(Outcome(client.Handshake(*server)), "ok");
    const auto head = posix::EncodeFrameHead("h", payload_size, posix::FrameMark::kClearPayload);
    const std::string record = std::string(reinterpret_cast<const char*>(head.data()), head.size()) + "h" + in_record;
    SSL_write(client.ssl.get(), record.data(), static_cast<int>(record.size()));
    OrdinaryClient::Feed(*server, client.TakeOutput() + std::string(payload_size, 'p'));
    posix::FrameDecoder decoder(Buffer::Allocate, /*expect_preface=*/false);
    if (agreed) decoder.AllowMarks();
    return Outcome(posix::NextTlsFrame(*server, decoder));
  };
  EXPECT_EQ(decode(true, posix::kMinClearPayload, ""), "ok");
  EXPECT_THAT(decode(false, posix::kMinClearPayload, ""), StartsWith("CORRUPT"));
  EXPECT_THAT(decode(true, posix::kMinClearPayload - 1, ""), StartsWith("CORRUPT"));
  EXPECT_THAT(decode(true, posix::kMinClearPayload, "more"), StartsWith("CORRUPT"));
}

// One send carries the client's last handshake message and its first frame, so the handshake reads both.
TEST_F(TlsHandshakeTest, BytesThatArriveWithTheEndOfTheHandshakeAreCounted) {
  const auto listener = NetWith(ca_.For(Role::kMaster)).Listen({"127.0.0.1", 0}).value();
  const UniqueFd fd = SocketTo(listener->port());
  const Conn conn = Await(listener->Accept()).value();
  const OrdinaryClient client;
  std::string finished;
  RunUntil([&] {
    std::array<char, 4096> bytes{};
    const ssize_t size = ::recv(fd.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    if (size > 0) BIO_write(client.in, bytes.data(), static_cast<int>(size));
    finished += client.Step();
    if (SSL_is_init_finished(client.ssl.get()) == 1) return true;
    SendAll(fd, std::exchange(finished, ""));
    return false;
  });
  const auto preface = posix::EncodePreface();
  const auto head = posix::EncodeFrameHead("", 0);
  ASSERT_GT(SSL_write(client.ssl.get(), preface.data(), preface.size()), 0);
  ASSERT_GT(SSL_write(client.ssl.get(), head.data(), head.size()), 0);
  const std::string records = client.TakeOutput();
  SendAll(fd, finished + records);
  ASSERT_EQ(Outcome(Await(conn->Recv())), "ok");
  EXPECT_EQ(conn->ReceivedBytes(), records.size());
}

TEST_F(TlsHandshakeTest, AnotherProtocolIsNamed) {
  EXPECT_THAT(ConnectToScripted([](std::string_view) { return "HTTP/1.1 400 Bad Request\r\n\r\n"; }),
              AllOf(StartsWith("PERMISSION_DENIED"), HasSubstr("does not speak TLS")));
}

TEST_F(TlsHandshakeTest, AServerThatBreaksOrStallsMayBeTriedAgain) {
  const std::string busy(posix::kBusyAlert.begin(), posix::kBusyAlert.end());
  for (const std::string& last_words : {std::string(), std::string("\x16\x03"), busy}) {
    EXPECT_THAT(ConnectToScripted([&](std::string_view) { return last_words; }), StartsWith("UNAVAILABLE"));
  }
  EXPECT_THAT(ConnectToScripted([](std::string_view) { return std::nullopt; }, 100ms), StartsWith("DEADLINE_EXCEEDED"));
}

TEST_F(TlsHandshakeTest, AStalledHandshakeEnds) {
  EchoServer& server = Serve(NetWith(ca_.For(Role::kMaster), {}, {.handshake_timeout = 50ms}));
  const UniqueFd stalled = SocketTo(server);
  SendAll(stalled, OrdinaryClient().Step());
  RunUntil([&] { return !server.ends.empty(); });
  EXPECT_THAT(server.ends.at(0).message, HasSubstr("did not finish in time"));
}

TEST_F(TlsHandshakeTest, StalledHandshakesAreBoundedAndKeepNobodyOut) {
  constexpr size_t kLimit = 8;
  EchoServer& server = Serve(NetWith(ca_.For(Role::kMaster), {}, {.handshake_timeout = 1h, .max_handshakes = kLimit}));
  const UniqueFd slow = SocketTo(server, 3);
  SendAll(slow, "\x16");
  std::vector<UniqueFd> stalled;
  for (size_t i = 0; i < 4 * kLimit; ++i) {
    SendAll(stalled.emplace_back(SocketTo(server, 2)), i % 2 == 0 ? "\x16" : OrdinaryClient().Step());
  }
  RunUntil([&] { return server.accepted == stalled.size() + 1; });
  ExpectEcho(*Connect(NetWith(ca_.For(Role::kUser)), server.address()));
  EXPECT_GE(server.ends.size(), 3 * kLimit);
  EXPECT_FALSE(HasAnswer(slow)) << "the oldest handshake, but the only one of its address";
}

TEST_F(TlsHandshakeTest, RepeatedHandshakesDelayTheirOwnAddress) {
  EchoServer& server = Serve(NetWith(ca_.For(Role::kMaster), {}, {.handshake_timeout = 1h}));
  std::vector<UniqueFd> flood(100);
  for (UniqueFd& fd : flood) fd = SocketTo(server, 2);
  const UniqueFd other = SocketTo(server);
  RunUntil([&] { return server.accepted == flood.size() + 1; });
  const std::string hello = OrdinaryClient().Step();
  for (const UniqueFd& fd : flood) SendAll(fd, hello);
  RunUntil([&] { return std::ranges::any_of(flood, HasAnswer); });  // so that the flood is queued first
  SendAll(other, hello);
  RunUntil([&] { return HasAnswer(other); });
  EXPECT_LT(std::ranges::count_if(flood, HasAnswer), 50);
}

}  // namespace
}  // namespace picket::contract
