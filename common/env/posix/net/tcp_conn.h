// Frames over a stream socket. Small frames queued in one turn of the loop leave in one sendmsg; file
// slices that the page cache holds leave by sendfile, others are read first, off the loop; a large
// payload is received straight into its final buffer, and sent without a copy if it has a receipt.
// With TLS the same frames pass through a TlsStream (tls/tls_frames.h). Large steps may run on an I/O thread
// (tcp_conn_jobs.cc). The socket may also be a local one (local_sockets.h), for which Asio's TCP type serves as well.
#pragma once

#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/env/payload_relay.h"
#include "common/env/posix/io_threads.h"
#include "common/env/posix/loop.h"
#include "common/env/posix/net/file_passer.h"
#include "common/env/posix/net/inbound_conns.h"
#include "common/env/posix/net/splicer.h"
#include "common/env/posix/tls/tls_service.h"

namespace picket::posix {

// Whether both ends of a connected socket are on this machine.
bool IsSameMachine(const asio::ip::tcp::socket& socket);

class TcpConn : public FrameConn {
 public:
  enum class Side { kConnecting, kConnectingBytes, kAccepting, kAcceptingBytes };  // see Net::ListenForBytes

  // `socket` is connected and non-blocking; `peer` names it in messages.
  TcpConn(Env& env, Loop& loop, IoThreads& io, Splicer& splicer, asio::ip::tcp::socket socket, Side side,
          std::string peer);
  ~TcpConn() override;

  // Of a local socket, before all else. Without `files`, the server's greeting has not been read yet.
  void UseLocalSocket(std::optional<FilePasser> files);
  // Enters an accepted connection in `inbound`, which may close it while it is idle.
  void Track(InboundConns& inbound);
  // At most one of these two, before anything else is done with the connection. `service` outlives it.
  // An accepted connection: TLS if the peer's first byte says so.
  void OfferTls(TlsService& service, bool public_port = false);
  // A connection that was made with the credentials of that generation: `stream` has completed its handshake, or is null.
  void UseTls(TlsService& service, uint64_t generation, std::shared_ptr<TlsStream> stream);

  bool Send(Frame frame) override;
  void Discarded() override;
  void Delivered(uint64_t receipt) override;
  size_t QueuedBytes() const override;
  size_t UnacknowledgedBytes() const override;
  uint64_t ReceivedBytes() const override;
  void WatchIncomplete(const std::function<void(size_t)>& held) override;
  Nanos InputAge() const override;
  Nanos MaxInputAge() const override;
  bool PeerClosed() const override;
  bool PeerClosedAtOnce() const override;
  bool Local() const override;
  bool OnLocalSocket() const override;
  Task<> Drained(size_t limit) override;
  Task<Result<Frame>> Recv() override;
  // Offers what is queued to the kernel once more, without waiting.
  void Close() override;
  std::string Peer() const override;
  std::shared_ptr<const PeerIdentity> Identity() const override;
  bool Outdated() const override;

 private:
  friend class RelayingTcpConn;
  struct State;  // outlives the handle while the kernel or a task uses it
  const std::shared_ptr<State> state_;
};

// A connection that never uses TLS.
class RelayingTcpConn final : public TcpConn, public PayloadRelay {
 public:
  using TcpConn::TcpConn;
  Task<Result<Head>> RecvHead(Nanos timeout) override;
  Task<Status> RelayPayload(FrameConn& to, Nanos timeout) override;
};

}  // namespace picket::posix
