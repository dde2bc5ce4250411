// The part of a TcpConn that tells TLS from plaintext, completes the handshake, and chooses the payloads that go in
// clear.
#include <sys/socket.h>

#include "common/env/posix/net/tcp_conn_state.h"

namespace picket::posix {

Task<> TcpConn::State::Admit(std::shared_ptr<State> self) {
  constexpr Nanos kNoLimit = 24h;  // whoever accepted the connection closes it if it stays silent
  std::byte first{};
  while (!self->error && ::recv(self->socket.native_handle(), &first, 1, MSG_PEEK) < 0 && errno == EAGAIN) {
    (void)co_await SocketReady(self->env, self->socket, asio::socket_base::wait_read, kNoLimit);
  }
  if (self->error) co_return;
  if (first == kTlsFirstByte) {
    TlsService& service = *self->service;
    if (!(self->public_port ? service.accepts_public() : service.accepts())) co_return self->RefuseTls();
    self->NoteArrival();
    auto stream = self->public_port ? service.NewPublicServer() : service.NewServer(self->framed, self->local_socket);
    const Mono deadline = self->env.Now() + service.limits().handshake_timeout;
    const Status done = co_await service.handshaker().Run(&self->socket, stream, deadline);
    if (!done) {
      co_return self->Break(done.error().code == Code::kPermissionDenied ? Code::kCorrupt : Code::kConnectionLost,
                            "the TLS handshake failed: " + done.error().message);
    }
    self->arrival.AfterHandshake(Loop::Now());
    self->BeginTls(std::move(stream));
  }
  self->admitting = false;
  self->admitted.NotifyAll();
  self->Flush(Then::kWaitForRoom);
}

Task<Result<Frame>> TcpConn::State::ReceiveAdmitted(std::shared_ptr<State> self) {
  while (self->admitting) co_await self->admitted.Wait();
  if (self->framed || self->tls) co_return co_await Receive(self);
  co_return co_await ReceiveBytes(self);
}

void TcpConn::State::BeginTls(std::shared_ptr<TlsStream> stream) {
  tls = std::move(stream);
  received_bytes += tls->input_size();  // read together with the end of the handshake
  clear_agreed = framed && tls->protocol() == kAuthenticateProtocol;
  if (clear_agreed) decoder.AllowMarks();
}

// Credentials may have come since the connection was accepted; then the peer is to try again.
void TcpConn::State::RefuseTls() {
  const auto& alert = service->accepts() ? kBusyAlert : kNoTlsAlert;
  std::array<std::byte, kSmallRead> hello;  // closing with it unread would reset the connection
  (void)::recv(socket.native_handle(), hello.data(), hello.size(), 0);
  (void)::send(socket.native_handle(), alert.data(), alert.size(), MSG_NOSIGNAL);
  Break(Code::kCorrupt, "the peer uses TLS, for which this server has no credentials");
}

FrameMark TcpConn::State::MarkFor(const Frame& frame) const {
  if (!clear_agreed) return FrameMark::kNone;
  if (!service->allows_clear_payloads(local_socket)) return FrameMark::kEncryptOnly;
  const FrameMark peer_mark = job ? before_job.peer_mark : decoder.mark();
  const bool clear = frame.payload.size() >= kMinClearPayload && peer_mark != FrameMark::kEncryptOnly;
  return clear ? FrameMark::kClearPayload : FrameMark::kNone;
}

}  // namespace picket::posix
