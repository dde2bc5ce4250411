#include "common/env/posix/net/tcp_net.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <boost/asio/ip/address.hpp>
#include <deque>
#include <optional>

#include "common/env/one_shot.h"
#include "common/env/posix/fd.h"
#include "common/env/posix/net/frame_codec.h"
#include "common/env/posix/net/listen.h"
#include "common/env/posix/net/socket_relay.h"
#include "common/env/posix/net/tcp_conn.h"
#include "common/env/posix/net/tcp_options.h"
#include "common/env/sync.h"

namespace picket::posix {
namespace {

using boost::system::error_code;
using asio::ip::tcp;

constexpr int kBacklog = 1024;
// Each wait for the listener lasts a round of all busy connections.
constexpr int kAcceptsPerWait = 64;
// After running out of descriptors or memory; the peers wait in the backlog meanwhile.
constexpr Nanos kAcceptPause = 100ms;
constexpr Nanos kAcceptWarningInterval = 1min;
// Most errors of accept(2) concern one connection. So many in a row concern the listener.
constexpr int kAcceptFailuresMax = 16;
// A server that keeps a connection open for so long is not closing all of them.

std::string ToText(const tcp::endpoint& e) { return Endpoint(e.address().to_string(), e.port()).ToString(); }

// The environment's timer for one wait, gone with its scope.
class Alarm {
 public:
  Alarm(Env& env, Mono when, Fn fn) : env_(env), id_(env.At(when, std::move(fn))) {}
  ~Alarm() { env_.Cancel(id_); }
  Alarm(const Alarm&) = delete;
  Alarm& operator=(const Alarm&) = delete;

 private:
  Env& env_;
  const TimerId id_;
};

// Sockets are made and accepted by hand: Asio's would be inherited by child processes.
constexpr int kSocketFlags = SOCK_NONBLOCK | SOCK_CLOEXEC;

std::unexpected<Error> SocketError(const std::string& what, int os_error) {
  Error error(Code::kUnavailable, what + ": " + std::generic_category().message(os_error));
  error.os_error = os_error;
  return Fail(std::move(error));
}

// `refusal`: the code for a handshake that one side refuses. A connection that breaks is kUnavailable.
std::unexpected<Error> HandshakeFailure(const Endpoint& to, Error error, Code refusal) {
  if (error.code == Code::kConnectionLost) error.code = Code::kUnavailable;
  if (error.code == Code::kPermissionDenied) error.code = refusal;
  error.message = "the TLS handshake with " + to.ToString() + " failed: " + error.message;
  return Fail(std::move(error).WithDetail(ErrorDetail::kTlsHandshake));
}

Result<tcp::socket> WatchSocket(Loop& loop, const tcp& protocol, UniqueFd fd) {
  if (const int failed = errno; !fd) return SocketError("cannot make a socket", failed);
  tcp::socket socket(loop.io());
  error_code ec;
  socket.assign(protocol, fd.get(), ec);
  if (ec) return SocketError("cannot watch a socket", ec.value());
  fd.release();
  return socket;
}

struct AcceptedTcpSocket final : AcceptedSocket {
  AcceptedTcpSocket(UniqueFd f, tcp::endpoint l, TcpConn::Side s, TlsOffer tls, bool is_local_socket)
      : fd(std::move(f)), local(std::move(l)), side(s), offer_tls(tls), local_socket(is_local_socket) {}
  UniqueFd fd;
  tcp::endpoint local;
  TcpConn::Side side;
  TlsOffer offer_tls;
  bool local_socket;
};

class TcpListener final : public Listener {
 public:
  TcpListener(TcpNet& net, std::vector<tcp::acceptor> acceptors, TcpConn::Side side, TlsOffer offer_tls,
              std::unique_ptr<SocketFile> file = nullptr)
      : state_(std::make_shared<State>(net, std::move(acceptors), std::move(file))) {
    state_->side = side;
    state_->offer_tls = offer_tls;
  }
  ~TcpListener() override { state_->Close(); }

  Task<Result<std::unique_ptr<FrameConn>>> Accept() override { return AcceptOn(state_); }
  Task<Result<std::unique_ptr<AcceptedSocket>>> AcceptSocket() override { return AcceptSocketOn(state_); }
  uint16_t port() const override { return state_->sockets.front().local.port(); }
  void Close() override { state_->Close(); }

 private:
  struct Socket {
    tcp::acceptor acceptor;
    tcp::endpoint local;
    bool awaited = false;
  };
  struct State {
    State(TcpNet& n, std::vector<tcp::acceptor> acceptors, std::unique_ptr<SocketFile> f)
        : net(n), file(std::move(f)), changed(n.env()) {
      for (tcp::acceptor& acceptor : acceptors) {
        error_code ignored;
        const tcp::endpoint local = file ? tcp::endpoint() : acceptor.local_endpoint(ignored);
        sockets.push_back({std::move(acceptor), local});
      }
    }
    void Close() {
      closed = true;
      if (file) file->Remove();
      error_code ignored;
      for (Socket& socket : sockets) socket.acceptor.close(ignored);
    }
    std::string Name(const tcp::endpoint& local) const { return file ? file->path() : ToText(local); }
    // At most one warning in kAcceptWarningInterval.
    void Warn(const std::string& message) {
      if (net.env().Now() < quiet_until) return;
      quiet_until = net.env().Now() + kAcceptWarningInterval;
      net.env().Log(LogLevel::kWarning, message);
    }
    TcpNet& net;
    const std::unique_ptr<SocketFile> file;  // of a local socket
    std::vector<Socket> sockets;   // one for each address
    std::deque<Socket*> readable;  // still `awaited` until they are taken from here
    Signal changed;
    Socket* accepting = nullptr;  // may have further connections
    int accepts_left = 0;
    Mono quiet_until;
    TcpConn::Side side = TcpConn::Side::kAccepting;
    TlsOffer offer_tls = TlsOffer::kNone;
    bool closed = false;
  };

  static Task<Result<std::unique_ptr<FrameConn>>> AcceptOn(std::shared_ptr<State> state);
  static Task<Result<std::unique_ptr<AcceptedSocket>>> AcceptSocketOn(std::shared_ptr<State> state);
  static Task<Socket*> Readable(std::shared_ptr<State> state);

  const std::shared_ptr<State> state_;
};

Task<Result<std::unique_ptr<FrameConn>>> TcpListener::AcceptOn(std::shared_ptr<State> state) {
  while (true) {
    auto socket = co_await AcceptSocketOn(state);
    if (!socket) co_return Fail(std::move(socket).error());
    const tcp::endpoint local = static_cast<AcceptedTcpSocket&>(**socket).local;
    auto conn = state->net.Adopt(std::move(*socket));
    if (conn) co_return conn;
    state->Warn("cannot accept on " + state->Name(local) + ": " + conn.error().message);
  }
}

Task<Result<std::unique_ptr<AcceptedSocket>>> TcpListener::AcceptSocketOn(std::shared_ptr<State> state) {
  Env& env = state->net.env();
  InboundConns& inbound = state->net.inbound();
  int failures = 0;
  while (true) {
    // Nobody is evicted unless a connection is known to wait.
    if (state->accepts_left == 0 || inbound.Full(DescriptorLimit())) {
      state->accepting = co_await Readable(state);
      state->accepts_left = kAcceptsPerWait;
    }
    Socket* const from = state->accepting;
    --state->accepts_left;
    if (state->closed) break;
    if (const size_t limit = DescriptorLimit(); inbound.Full(limit)) {
      state->Warn(fmt::format("{} connections are open on {}, the most that the limit of {} open files allows: idle ones "
                              "are closed and new ones wait; raise the limit (ulimit -n, LimitNOFILE) or find the client "
                              "that holds them",
                              inbound.size(), state->Name(from->local), limit));
      if (!inbound.Evict()) {
        co_await env.Sleep(kAcceptPause);
        continue;
      }
    }
    UniqueFd fd(::accept4(from->acceptor.native_handle(), nullptr, nullptr, kSocketFlags));
    if (fd) {
      fd = state->net.gate().Admit(std::move(fd));
      if (!fd) continue;
      co_return std::make_unique<AcceptedTcpSocket>(std::move(fd), from->local, state->side, state->offer_tls,
                                                    state->file != nullptr);
    }
    const int error = errno;
    if (std::exchange(state->accepts_left, 0) != kAcceptsPerWait - 1) continue;  // perhaps nobody was waiting
    const bool shortage = IsLocalShortage(error);
    if (error == EAGAIN || (!shortage && ++failures < kAcceptFailuresMax)) continue;
    state->Warn(fmt::format("cannot accept on {}: {}; new connections wait{}", state->Name(from->local),
                            std::generic_category().message(error),
                            error == EMFILE || error == ENFILE ? " (raise the limit of open files)" : ""));
    if (shortage) inbound.Evict();
    co_await env.Sleep(kAcceptPause);
  }
  co_return Fail(Code::kUnavailable, "the listener on " + state->Name(state->sockets.front().local) + " is closed");
}

// Also returns when the listener is closed.
Task<TcpListener::Socket*> TcpListener::Readable(std::shared_ptr<State> state) {
  while (state->readable.empty()) {
    for (Socket& socket : state->sockets) {
      if (std::exchange(socket.awaited, true)) continue;
      socket.acceptor.async_wait(asio::socket_base::wait_read, [state, &socket](const error_code&) {
        state->readable.push_back(&socket);
        state->changed.NotifyAll();
      });
    }
    co_await state->changed.Wait();
  }
  Socket* const socket = state->readable.front();
  state->readable.pop_front();
  socket->awaited = false;
  co_return socket;
}

}  // namespace

std::unique_ptr<TcpConn> TcpNet::Wrap(tcp::socket socket, TcpConn::Side side, bool may_use_tls) {
  error_code ec;
  const auto remote = socket.remote_endpoint(ec);
  SetTcpOptions(socket.native_handle());
  if (side == TcpConn::Side::kAcceptingBytes) AllowStalledReader(socket.native_handle());
  SettleCongestionControl(socket.native_handle(), congestion_control_, IsSameMachine(socket));
  return MakeConn(std::move(socket), side, may_use_tls, ToText(remote));
}

std::unique_ptr<TcpConn> TcpNet::MakeConn(tcp::socket socket, TcpConn::Side side, bool may_use_tls, std::string peer) {
  if (may_use_tls) return std::make_unique<TcpConn>(env_, loop_, io_, splicer_, std::move(socket), side, std::move(peer));
  return std::make_unique<RelayingTcpConn>(env_, loop_, io_, splicer_, std::move(socket), side, std::move(peer));
}

std::unique_ptr<TcpConn> TcpNet::WrapAcceptedLocal(tcp::socket socket) {
  const int fd = socket.native_handle();
  SetLocalOptions(fd);
  const ucred peer = LocalPeerOf(fd).value_or(ucred{});
  auto conn = MakeConn(std::move(socket), TcpConn::Side::kAccepting, /*may_use_tls=*/true,
                       fmt::format("local client {} (process {}, uid {})", ++accepted_locally_, peer.pid, peer.uid));
  conn->UseLocalSocket(FilePasser::Greet(fd));
  return conn;
}

Result<std::unique_ptr<FrameConn>> TcpNet::Adopt(std::unique_ptr<AcceptedSocket> socket) {
  auto& accepted = static_cast<AcceptedTcpSocket&>(*socket);
  if (inbound_.Full(DescriptorLimit()) && !inbound_.Evict()) {
    return Fail(Error(Code::kUnavailable, "too many connections are open").WithNextStep("raise the limit of open files"));
  }
  auto watched = WatchSocket(loop_, accepted.local.protocol(), std::move(accepted.fd));
  if (!watched) return Fail(std::move(watched).error());
  auto conn = accepted.local_socket ? WrapAcceptedLocal(std::move(*watched))
                                    : Wrap(std::move(*watched), accepted.side, accepted.offer_tls != TlsOffer::kNone);
  conn->Track(inbound_);
  if (accepted.offer_tls != TlsOffer::kNone) conn->OfferTls(tls_, accepted.offer_tls == TlsOffer::kPublic);
  return conn;
}

void TcpNet::ChooseCongestionControl(int fd) {
  const Status chosen = SetCongestionControl(fd, congestion_control_);
  if (!chosen && !std::exchange(congestion_control_refused_, true)) {
    env_.Log(LogLevel::kWarning, chosen.error().message + "; going on with the system's");
  }
}

Result<std::unique_ptr<Listener>> TcpNet::Listen(const Endpoint& at, TcpConn::Side side, TlsOffer offer_tls) {
  auto acceptors = ListenOnAll(loop_.io(), at, kBacklog, [this](int fd) { ChooseCongestionControl(fd); });
  if (!acceptors) return Fail(std::move(acceptors).error());
  std::unique_ptr<Listener> listener = std::make_unique<TcpListener>(*this, std::move(*acceptors), side, offer_tls);
  return listener;
}

Result<std::unique_ptr<Listener>> TcpNet::ListenLocally(const Endpoint& advertised) {
  auto bound = local_.Listen(advertised, kBacklog);
  if (!bound) return Fail(std::move(bound).error());
  std::vector<tcp::acceptor> acceptors;
  error_code ec;
  acceptors.emplace_back(loop_.io()).assign(tcp::v4(), bound->fd.get(), ec);
  if (ec) return SocketError("cannot watch a socket", ec.value());
  bound->fd.release();
  env_.Log(LogLevel::kInfo, "clients on this machine connect through " + bound->file->path());
  std::unique_ptr<Listener> listener = std::make_unique<TcpListener>(*this, std::move(acceptors), TcpConn::Side::kAccepting,
                                                                     TlsOffer::kCluster, std::move(bound->file));
  return listener;
}

Task<Result<std::unique_ptr<FrameConn>>> TcpNet::Connect(Endpoint to, Nanos timeout) {
  if (UniqueFd local = local_.Connect(to)) co_return co_await ConnectLocally(std::move(to), std::move(local), timeout);
  co_return co_await ConnectForFrames(std::move(to), timeout, /*master_only=*/false);
}

// Without TLS it does not wait for the server, just as a TCP connection is made while its server is paused.
Task<Result<std::unique_ptr<FrameConn>>> TcpNet::ConnectLocally(Endpoint to, UniqueFd connected, Nanos timeout) {
  const Mono deadline = env_.Now() + timeout;
  auto socket = WatchSocket(loop_, tcp::v4(), std::move(connected));
  if (!socket) co_return Fail(std::move(socket).error());
  const uint64_t generation = tls_.generation();
  const auto stream = tls_.connects() ? tls_.NewClient(to.host, /*master_only=*/false, /*local_socket=*/true) : nullptr;
  std::optional<FilePasser> files;
  if (stream) {
    auto greeted = co_await FilePasser::AwaitGreeting(&env_, &*socket, timeout);
    if (!greeted) co_return HandshakeFailure(to, std::move(greeted).error(), Code::kUnavailable);
    files = std::move(*greeted);
    Status done = co_await tls_.handshaker().Run(&*socket, stream, deadline);
    if (!done) co_return HandshakeFailure(to, std::move(done).error(), Code::kUnavailable);
  }
  auto conn = MakeConn(std::move(*socket), TcpConn::Side::kConnecting, stream != nullptr, to.ToString());
  conn->UseLocalSocket(std::move(files));
  conn->UseTls(tls_, generation, stream);
  co_return std::move(conn);
}

Task<Result<std::unique_ptr<FrameConn>>> TcpNet::ConnectForFrames(Endpoint to, Nanos timeout, bool master_only) {
  const Mono deadline = env_.Now() + timeout;
  auto socket = co_await Dial(&to, deadline);
  if (!socket) co_return Fail(std::move(socket).error());
  const uint64_t generation = tls_.generation();
  const auto stream = tls_.connects() ? tls_.NewClient(to.host, master_only) : nullptr;
  if (stream) {
    Status done = co_await tls_.handshaker().Run(&*socket, stream, deadline);
    const Code refusal = master_only ? Code::kPermissionDenied : Code::kUnavailable;
    if (!done) co_return HandshakeFailure(to, std::move(done).error(), refusal);
  }
  auto conn = Wrap(std::move(*socket), TcpConn::Side::kConnecting, stream != nullptr);
  conn->UseTls(tls_, generation, stream);
  co_return std::move(conn);
}

Task<Result<std::unique_ptr<FrameConn>>> TcpNet::ConnectForStream(Endpoint to, Nanos timeout,
                                                                  Result<std::shared_ptr<TlsStream>> stream) {
  if (!stream) co_return Fail(std::move(stream).error());
  const Mono deadline = env_.Now() + timeout;
  auto socket = co_await Dial(&to, deadline);
  if (!socket) co_return Fail(std::move(socket).error());
  if (*stream) {
    Status done = co_await tls_.handshaker().Run(&*socket, *stream, deadline);
    if (!done) co_return HandshakeFailure(to, std::move(done).error(), Code::kPermissionDenied);
  }
  auto conn = Wrap(std::move(*socket), TcpConn::Side::kConnectingBytes, *stream != nullptr);
  conn->UseTls(tls_, tls_.generation(), std::move(*stream));
  co_return std::move(conn);
}

Task<Result<tcp::socket>> TcpNet::Dial(const Endpoint* to, Mono deadline) {
  auto addresses = co_await resolver_.Resolve(to->host, deadline);
  if (!addresses) co_return Fail(std::move(addresses).error());
  Error last(Code::kUnavailable, to->ToString() + ": the name has no address");
  for (size_t i = 0; i < addresses->size(); ++i) {
    const Mono now = env_.Now();
    const auto share = (deadline - now) / static_cast<int64_t>(addresses->size() - i);
    auto conn = co_await DialOne(to, Address((*addresses)[i], to->port), now + share);
    if (conn) co_return std::move(*conn);
    last = std::move(conn).error();
  }
  co_return Fail(std::move(last));
}

Task<Result<tcp::socket>> TcpNet::DialOne(const Endpoint* to, Address address, Mono deadline) {
  UniqueFd fd(::socket(address.protocol().family(), SOCK_STREAM | kSocketFlags, IPPROTO_TCP));
  auto made = WatchSocket(loop_, address.protocol(), std::move(fd));
  if (!made) co_return Fail(std::move(made).error());
  ChooseCongestionControl(made->native_handle());
  auto socket = std::make_shared<tcp::socket>(std::move(*made));
  auto done = std::make_shared<OneShot<std::optional<error_code>>>(env_);  // empty: no answer in time
  socket->async_connect(address, [socket, done](const error_code& ec) { done->Set(ec); });
  const Alarm alarm(env_, deadline, [done] { done->Set(std::nullopt); });
  error_code ec = (co_await done->Wait()).value_or(asio::error::timed_out);
  if (!ec && socket->local_endpoint(ec) == address) {
    // Two ends that are one: a port nobody listens on was handed to this very socket.
    ec = asio::error::connection_refused;
  }
  if (!ec) co_return std::move(*socket);
  error_code ignored;
  socket->close(ignored);
  if (ec == asio::error::timed_out) {
    co_return Fail(Code::kDeadlineExceeded, "no answer from " + to->ToString() + " while connecting");
  }
  co_return SocketError("cannot connect to " + to->ToString(), ec.value());
}

}  // namespace picket::posix
