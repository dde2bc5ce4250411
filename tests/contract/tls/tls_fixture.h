// Several networks with credentials of their own on one loop, an echo server, and blocking calls to them.
#pragma once

#include <gmock/gmock.h>

#include <deque>

#include "tests/contract/posix_fixture.h"
#include "tests/contract/tls/test_pki.h"

namespace picket::contract {

inline constexpr TlsPolicy kEncrypt{};
inline constexpr TlsPolicy kAuthenticate{.clear_payloads = true};

// Sends every frame back, and notes who sent it.
struct EchoServer {
  Endpoint address() const { return {"127.0.0.1", listener->port()}; }

  static Task<> Accept(Env* env, EchoServer* self) {
    while (auto conn = co_await self->listener->Accept()) {
      ++self->accepted;
      env->Spawn(Serve(self, std::move(*conn)));
    }
  }
  static Task<> Serve(EchoServer* self, std::unique_ptr<FrameConn> conn) {
    for (;;) {
      auto frame = co_await conn->Recv();
      if (!frame) co_return self->ends.push_back(frame.error());
      self->peer = *conn->Identity();
      conn->Send(std::move(*frame));
    }
  }

  std::unique_ptr<Listener> listener;
  size_t accepted = 0;
  PeerIdentity peer;  // of the last frame
  std::vector<Error> ends;
};

class TlsTest : public testing::Test {
 protected:
  using Conn = std::unique_ptr<FrameConn>;
  static constexpr Nanos kPatience = 60s;

  ~TlsTest() override {
    for (posix::TcpNet& net : nets_) net.tls().Stop();
    env().TearDown();
  }

  PosixEnv& env() { return fixture_.posix(); }
  posix::TcpNet& PlainNet(posix::TlsLimits limits = {}, std::vector<std::string> socket_dirs = {}) {
    return nets_.emplace_back(env(), env().loop(), env().tcp().io(), "auto", limits, std::move(socket_dirs),
                              /*owner_only=*/false);
  }
  posix::TcpNet& NetWith(const TlsCredentials& credentials, TlsPolicy policy = {}, posix::TlsLimits limits = {}) {
    posix::TcpNet& net = PlainNet(limits);
    EXPECT_EQ(Outcome(net.SetCredentials(credentials, policy)), "ok");
    return net;
  }
  EchoServer& Serve(Result<std::unique_ptr<Listener>> listener) {
    EchoServer& server = servers_.emplace_back();
    server.listener = std::move(listener).value();
    env().Spawn(EchoServer::Accept(&env(), &server));
    return server;
  }
  EchoServer& Serve(Net& net) { return Serve(net.Listen({"127.0.0.1", 0})); }

  template <class T>
  T Await(Task<T> task) {
    std::optional<T> result;
    PICKET_CHECK(fixture_.Run(0, Keep(std::move(task), &result), 2 * kPatience));
    return std::move(result).value();
  }
  void RunUntil(const std::function<bool()>& condition) {
    const Mono end = env().Now() + kPatience;
    while (!condition() && env().Now() < end) env().RunOnce(10ms);
    EXPECT_TRUE(condition());
  }
  template <class T>
  static std::string Outcome(const Result<T>& result) {
    return result ? "ok" : result.error().ToString();
  }

  Conn Connect(Net& net, const Endpoint& to) { return Await(net.Connect(to, kPatience)).value(); }
  void ExpectEcho(FrameConn& conn, const std::string& header = "header", const std::string& payload = "payload") {
    conn.Send(Frame(header, Buffer::Copy(payload)));
    const auto back = Await(conn.Recv());
    ASSERT_EQ(Outcome(back), "ok");
    EXPECT_TRUE(back->header == header && back->payload.buffer().view() == payload);
  }

  TestCa ca_;
  PosixFixture fixture_;
  std::deque<posix::TcpNet> nets_;
  std::deque<EchoServer> servers_;

 private:
  template <class T>
  static Task<> Keep(Task<T> task, std::optional<T>* result) {
    result->emplace(co_await std::move(task));
  }
};

}  // namespace picket::contract
