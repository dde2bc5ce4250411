// TCP and local sockets with the frames of docs/protocol/README.md. Names are resolved and connections made off the
// loop.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/posix/loop.h"
#include "common/env/posix/net/inbound_conns.h"
#include "common/env/posix/net/local_sockets.h"
#include "common/env/posix/net/owner_gate.h"
#include "common/env/posix/net/resolver.h"
#include "common/env/posix/net/splicer.h"
#include "common/env/posix/net/tcp_conn.h"

namespace picket::posix {

enum class TlsOffer : uint8_t { kNone, kCluster, kPublic };

class TcpNet final : public Net {
 public:
  // `congestion_control`: see tcp_options.h.
  TcpNet(Env& env, Loop& loop, IoThreads& io, std::string congestion_control, TlsLimits tls_limits,
         std::vector<std::string> socket_dirs, bool owner_only)
      : env_(env),
        loop_(loop),
        io_(io),
        tls_(env, loop, tls_limits),
        local_(std::move(socket_dirs)),
        gate_(env, loop, owner_only),
        congestion_control_(std::move(congestion_control)) {}

  // Listens on every address of a name. Resolves it before it returns: meant for a process's start.
  Result<std::unique_ptr<Listener>> Listen(Endpoint at) override {
    return Listen(at, TcpConn::Side::kAccepting, TlsOffer::kCluster);
  }
  Result<std::unique_ptr<Listener>> ListenForBytes(const Endpoint& at) override {
    return Listen(at, TcpConn::Side::kAcceptingBytes, TlsOffer::kNone);
  }
  Result<std::unique_ptr<Listener>> ListenForTls(const Endpoint& at) override {
    return Listen(at, TcpConn::Side::kAcceptingBytes, TlsOffer::kCluster);
  }
  Result<std::unique_ptr<Listener>> ListenForPublicTls(const Endpoint& at) override {
    return Listen(at, TcpConn::Side::kAcceptingBytes, TlsOffer::kPublic);
  }
  Result<std::unique_ptr<Listener>> ListenLocally(const Endpoint& advertised) override;
  bool HasLocalSocket(const Endpoint& server) override { return local_.Has(server, Loop::Now()); }
  // Tries the local socket, and then the addresses of a name in turn, each with its share of the time.
  Task<Result<std::unique_ptr<FrameConn>>> Connect(Endpoint to, Nanos timeout) override;
  Task<Result<std::unique_ptr<FrameConn>>> ConnectToMaster(Endpoint to, Nanos timeout) override {
    return ConnectForFrames(std::move(to), timeout, /*master_only=*/true);
  }
  Task<Result<std::unique_ptr<FrameConn>>> ConnectForBytes(Endpoint to, Nanos timeout) override {
    return ConnectForStream(std::move(to), timeout, nullptr);
  }
  Task<Result<std::unique_ptr<FrameConn>>> ConnectForTls(Endpoint to, Nanos timeout, const TlsCredentials& credentials,
                                                         const std::string& alpn) override {
    auto stream = tls_.NewForeignClient(to.host, credentials, alpn);
    return ConnectForStream(std::move(to), timeout, std::move(stream));
  }
  Result<std::unique_ptr<FrameConn>> Adopt(std::unique_ptr<AcceptedSocket> socket) override;
  Status SetCredentials(const TlsCredentials& credentials, TlsPolicy policy) override {
    return tls_.SetCredentials(credentials, policy);
  }

  // A connection from a connected, non-blocking socket.
  std::unique_ptr<TcpConn> Wrap(asio::ip::tcp::socket socket, TcpConn::Side side, bool may_use_tls);
  TlsService& tls() { return tls_; }
  Env& env() { return env_; }
  Loop& loop() { return loop_; }
  IoThreads& io() { return io_; }
  InboundConns& inbound() { return inbound_; }
  OwnerGate& gate() { return gate_; }

 private:
  using Address = asio::ip::tcp::endpoint;
  Result<std::unique_ptr<Listener>> Listen(const Endpoint& at, TcpConn::Side side, TlsOffer offer_tls);
  void ChooseCongestionControl(int fd);
  Task<Result<std::unique_ptr<FrameConn>>> ConnectForFrames(Endpoint to, Nanos timeout, bool master_only);
  Task<Result<std::unique_ptr<FrameConn>>> ConnectLocally(Endpoint to, UniqueFd connected, Nanos timeout);
  std::unique_ptr<TcpConn> MakeConn(asio::ip::tcp::socket socket, TcpConn::Side side, bool may_use_tls, std::string peer);
  std::unique_ptr<TcpConn> WrapAcceptedLocal(asio::ip::tcp::socket socket);
  // Without TLS if `stream` is null.
  Task<Result<std::unique_ptr<FrameConn>>> ConnectForStream(Endpoint to, Nanos timeout,
                                                            Result<std::shared_ptr<TlsStream>> stream);
  Task<Result<asio::ip::tcp::socket>> Dial(const Endpoint* to, Mono deadline);
  Task<Result<asio::ip::tcp::socket>> DialOne(const Endpoint* to, Address address, Mono deadline);

  Env& env_;
  Loop& loop_;
  IoThreads& io_;
  Splicer splicer_;
  Resolver resolver_{env_, loop_};
  InboundConns inbound_{env_};
  TlsService tls_;
  LocalSockets local_;
  OwnerGate gate_;
  uint64_t accepted_locally_ = 0;
  const std::string congestion_control_;
  bool congestion_control_refused_ = false;  // said once
};

}  // namespace picket::posix
