#include "common/daemon/http_server.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <list>
#include <utility>
#include <vector>

#include "common/base/http_text.h"
#include "common/env/posix/net/inbound_conns.h"
#include "common/env/posix/net/listen.h"

namespace picket {
namespace {

namespace http = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;

constexpr int kBacklog = 64;
constexpr Nanos kAcceptPause = 100ms;  // after running out of descriptors

// Asio's sockets would be inherited by child processes.
void KeepFromChildren(int fd) { ::fcntl(fd, F_SETFD, FD_CLOEXEC); }

// False if the gate has kept the socket.
bool PassGate(posix::OwnerGate& gate, tcp::socket* socket) {
  error_code ec;
  const tcp protocol = socket->local_endpoint(ec).protocol();
  posix::UniqueFd admitted = gate.Admit(posix::UniqueFd(socket->release(ec)));
  if (!admitted) return false;
  if (socket->assign(protocol, admitted.get(), ec); ec) return false;
  admitted.release();
  return true;
}

}  // namespace

struct HttpServer::State {
  class Connection;
  State(PosixEnv& e, Handler h) : env(e), handler(std::move(h)) {}

  static void Accept(const std::shared_ptr<State>& self, tcp::acceptor* acceptor);
  // False if another connection is one too many.
  bool MakeRoom();

  PosixEnv& env;
  const Handler handler;
  std::vector<tcp::acceptor> acceptors;  // one for each address
  std::list<Connection*> connections;    // the open ones
  bool closed = false;
};

// One connection. Kept by the task that serves it.
class HttpServer::State::Connection {
 public:
  Connection(std::shared_ptr<State> server, tcp::socket socket) : server_(std::move(server)) {
    posix::TcpNet& net = server_->env.tcp();
    conn_ = net.Wrap(std::move(socket), posix::TcpConn::Side::kAcceptingBytes, /*may_use_tls=*/true);
    conn_->OfferTls(net.tls());
    server_->connections.push_back(this);
  }
  ~Connection() { server_->connections.remove(this); }

  // Since when it waits for a request; Mono::max() while it is being answered.
  Mono idle_since() const { return idle_since_; }
  void Close() {
    server_->connections.remove(this);
    conn_->Close();
  }

  static Task<> Serve(std::unique_ptr<Connection> self) {
    State& server = *self->server_;
    const auto close = [connection = self.get()] { connection->Close(); };
    for (bool keep = true; keep;) {
      Parser parser;
      parser.header_limit(kMaxHeaderBytes);
      parser.eager(true);
      error_code ec;
      self->idle_since_ = server.env.Now();
      for (const ScopedTimer patience(server.env, kPatience, close); !self->Parse(parser, ec);) {
        const auto bytes = co_await self->conn_->Recv();
        if (!bytes || server.closed) co_return;  // a peer that has gone is told nothing
        self->received_ += bytes->payload.buffer().view();
      }
      self->idle_since_ = Mono::max();
      const auto& request = parser.get();
      const bool head = request.method() == http::verb::head;
      HttpAnswer answer;
      keep = false;
      if (ec) {
        answer = HttpAnswer{400, "not a GET request of HTTP/1.1: " + ec.message() + "\n"};
      } else if (request.method() != http::verb::get && !head) {
        answer = HttpAnswer{405, "only GET and HEAD are answered here\n"};
      } else {
        keep = request.keep_alive();
        std::string target(request.target());
        if (auto absolute = SplitAbsoluteTarget(target)) target = std::move(absolute->target);
        answer = co_await server.handler(target.substr(0, target.find('?')), self->conn_->Identity());
      }
      if (server.closed || !self->Write(answer, keep, head)) co_return;
      const ScopedTimer patience(server.env, kPatience, close);
      co_await self->conn_->Drained(0);
    }
  }

 private:
  using Parser = http::request_parser<http::empty_body>;

  // False: more bytes are needed.
  bool Parse(Parser& parser, error_code& ec) {
    do {
      received_.erase(0, parser.put(asio::buffer(received_), ec));
    } while (!ec && !parser.is_done());
    if (ec == http::error::need_more && received_.size() > kMaxHeaderBytes) ec = http::error::buffer_overflow;
    return ec != http::error::need_more;
  }

  bool Write(const HttpAnswer& answer, bool keep, bool head) {
    // For HEAD, Content-Length stays that of a GET (RFC 9110, 9.3.2).
    std::string text = fmt::format(
        "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nDate: {}\r\nCache-Control: no-store\r\n{}{}Content-Length: {}\r\n\r\n",
        answer.status, std::string(http::obsolete_reason(static_cast<http::status>(answer.status))), answer.type,
        HttpDate(Nanos(server_->env.WallNanos()) / 1s),
        answer.status == 405 ? "Allow: GET, HEAD\r\n" : "", keep ? "" : "Connection: close\r\n", answer.body.size());
    if (!head) text += answer.body;
    for (size_t at = 0; at < text.size(); at += kMaxFrameHeader) {
      if (!conn_->Send(Frame(text.substr(at, kMaxFrameHeader), Payload()))) return false;
    }
    return true;
  }

  const std::shared_ptr<State> server_;
  std::unique_ptr<posix::TcpConn> conn_;
  std::string received_;  // and not parsed yet
  Mono idle_since_ = server_->env.Now();
};

bool HttpServer::State::MakeRoom() {
  if (connections.size() < std::clamp<size_t>(posix::DescriptorLimit() / 16, 2, kMaxConnections)) return true;
  Connection* const oldest = *std::ranges::min_element(connections, {}, &Connection::idle_since);
  if (oldest->idle_since() > env.Now() - kIdleGrace) return false;
  oldest->Close();
  return true;
}

void HttpServer::State::Accept(const std::shared_ptr<State>& self, tcp::acceptor* acceptor) {
  acceptor->async_accept([self, acceptor](const error_code& ec, tcp::socket socket) {
    if (self->closed || ec == asio::error::operation_aborted) return;
    if (ec) {
      self->env.At(self->env.Now() + kAcceptPause, [self, acceptor] {
        if (!self->closed) Accept(self, acceptor);
      });
      return;
    }
    KeepFromChildren(socket.native_handle());
    // One too many is closed at once.
    if (PassGate(self->env.tcp().gate(), &socket) && self->MakeRoom()) {
      self->env.Spawn(Connection::Serve(std::make_unique<Connection>(self, std::move(socket))));
    }
    Accept(self, acceptor);
  });
}

HttpServer::HttpServer(PosixEnv& env, Handler handler) : state_(std::make_shared<State>(env, std::move(handler))) {}

HttpServer::~HttpServer() {
  state_->closed = true;
  error_code ignored;
  for (tcp::acceptor& acceptor : state_->acceptors) acceptor.close(ignored);
}

Result<Endpoint> HttpServer::Start(const Endpoint& at) {
  auto acceptors = posix::ListenOnAll(state_->env.io(), at, kBacklog);
  if (!acceptors) return Fail(std::move(acceptors).error());
  state_->acceptors = std::move(*acceptors);
  error_code ignored;
  const uint16_t port = state_->acceptors.front().local_endpoint(ignored).port();
  for (tcp::acceptor& acceptor : state_->acceptors) State::Accept(state_, &acceptor);
  return Endpoint(at.host, port);
}

}  // namespace picket
