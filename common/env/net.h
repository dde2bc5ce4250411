// The network as product code sees it: connections that carry frames. Request ids, deadlines,
// retries and reconnects are product code above it (common/rpc), and therefore simulated.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/buffer.h"
#include "common/env/fs.h"
#include "common/env/peer.h"
#include "common/env/task.h"

namespace picket {

struct Endpoint {
  std::string host;   // name or address; the simulator's nodes are "node-<n>"
  uint16_t port = 0;
  // The chunkserver that advertises this address, if known. Connect then tries its local socket first. Not compared.
  ServerId server;
  Endpoint() = default;
  Endpoint(std::string h, uint16_t p, ServerId s = {}) : host(std::move(h)), port(p), server(s) {}
  auto operator<=>(const Endpoint& other) const { return std::tie(host, port) <=> std::tie(other.host, other.port); }
  bool operator==(const Endpoint& other) const { return port == other.port && host == other.host; }
  std::string ToString() const;  // "host:port", "[v6]:port"
};
// Accepts "host:port", "[v6]:port", and, with default_port != 0, a bare host.
Result<Endpoint> ParseEndpoint(std::string_view text, uint16_t default_port = 0);

// The address of a single master, or the addresses of a group's members. As an Endpoint it is the first of them.
struct MasterList : Endpoint {
  static constexpr size_t kMax = 16;
  using Endpoint::Endpoint;
  MasterList(Endpoint only) : Endpoint(std::move(only)) {}  // NOLINT: implicit by intent
  std::vector<Endpoint> all() const;
  std::string ToString() const;  // separated by commas
  std::vector<Endpoint> others;
};
// One to MasterList::kMax addresses, separated by commas. Repeated ones are dropped.
Result<MasterList> ParseMasterList(std::string_view text, uint16_t default_port = 0);

// Bytes of a file that production hands to the kernel (sendfile) without reading them.
// The file must hold all `size` bytes and must not change until the frame is sent.
struct FileSlice {
  std::shared_ptr<File> file;
  uint64_t offset = 0;
  size_t size = 0;
  // If present and true, the file is about to change: a connection whose peer is not reading copies the bytes into
  // memory and releases `file`.
  std::shared_ptr<const bool> recalled = {};
};

// The raw part of a frame: nothing, a counted buffer, or (sending only) a file slice.
class Payload {
 public:
  Payload() = default;
  Payload(Buffer buffer) : data_(std::move(buffer)) {}       // NOLINT: implicit by intent
  Payload(FileSlice slice) : data_(std::move(slice)) {}      // NOLINT
  size_t size() const {
    if (auto* b = std::get_if<Buffer>(&data_)) return b->size();
    return file() != nullptr ? file()->size : 0;
  }
  // The bytes of a buffer payload; empty when there are none. REQUIRES: not a file slice.
  Buffer buffer() const;
  const FileSlice* file() const { return std::get_if<FileSlice>(&data_); }

 private:
  std::variant<std::monostate, Buffer, FileSlice> data_;
};

struct Frame {
  std::string header;  // a serialised message, at most kMaxFrameHeader bytes
  Payload payload;     // at most kMaxPutPayload bytes; always a buffer when received
  // Not 0: a number that rises from frame to frame, by which the sender will say that the peer has this one
  // (FrameConn::Delivered). Production then sends a large buffer without copying it.
  uint64_t receipt = 0;
  bool interim = false;  // sent by a server, and not the response that ends a request
  // A file that was opened read-only, for the peer. It travels only over a local socket, from the accepting side. The
  // frame also arrives without it if the peer has many unread, or no free descriptor.
  std::shared_ptr<File> file;
  Frame() = default;
  Frame(std::string h, Payload p) : header(std::move(h)), payload(std::move(p)) {}
};

inline constexpr size_t kMaxFrameHeader = 4 << 20;
inline constexpr size_t kMaxFramePayload = 1 << 20;  // no packet above 1 MiB (design §9)
// The one exception is a chunk that comes whole. A connection carries such frames, and common/rpc allows them only for
// PUT_CHUNK. Releases up to 0.5.0 close the connection.
inline constexpr size_t kMaxPutPayload = 4 << 20;

// One connection. FIFO in each direction; a break loses a suffix, never a middle. Owned by its
// creator, must not outlive the environment.
// Of a failed Connect: nothing listens at that address. Other failures say nothing about what runs there.
bool IsConnectionRefused(const Error& error);
// Of an errno (Error::os_error): this process lacks descriptors or memory, which says nothing about the peer.
bool IsLocalShortage(int os_error);

class FrameConn {
 public:
  virtual ~FrameConn() = default;  // closes
  // Queues a frame; never blocks. False once the connection is broken. True does not mean delivered.
  virtual bool Send(Frame frame) = 0;
  // The peer has shown that it has read the frame with that receipt, and so all before it.
  virtual void Delivered(uint64_t /*receipt*/) {}
  // A request that was received will get no response.
  virtual void Discarded() {}
  // Bytes queued and not yet handed to the kernel: the back-pressure signal.
  virtual size_t QueuedBytes() const = 0;
  // Bytes given to Send that have not reached the peer's machine. It may cost a system call.
  virtual size_t UnacknowledgedBytes() const { return QueuedBytes(); }
  // All bytes that have arrived, including those of an incomplete frame.
  virtual uint64_t ReceivedBytes() const { return 0; }
  // Before Recv waits for the rest of a large frame, it tells `held` how much of it is in memory. That may call Close.
  virtual void WatchIncomplete(const std::function<void(size_t)>& /*held*/) {}
  // Of an accepted byte stream: how long ago the bytes of the last Recv reached this machine, even if the process was
  // paused then. It may be kInputAgeError too short, and bytes that waited together count from the last of them.
  virtual Nanos InputAge() const { return {}; }
  static constexpr Nanos kInputAgeError = std::chrono::milliseconds(10);
  // None of those bytes is older than this.
  virtual Nanos MaxInputAge() const { return InputAge(); }
  // The peer has closed or reset its side, even if Recv has not said so yet. It may cost a system call.
  virtual bool PeerClosed() const { return false; }
  // Its close came within kHalfCloseDelay of its last bytes, so it may have closed only its sending side. False if that
  // is unknown. It may cost a system call.
  virtual bool PeerClosedAtOnce() const { return false; }
  static constexpr Nanos kHalfCloseDelay = std::chrono::milliseconds(50);
  // The peer is on this machine. It may cost a system call.
  virtual bool Local() const { return false; }
  // It was made through a chunkserver's local socket. Unlike Local, this cannot be true of a tunnel.
  virtual bool OnLocalSocket() const { return false; }
  // Returns when QueuedBytes() <= limit or the connection is broken. One waiter at a time is enough
  // for one reader loop; several are allowed.
  virtual Task<> Drained(size_t limit) = 0;
  // The next frame; after the first error always that error. At most one outstanding call.
  // kConnectionLost for a closed or reset connection, kCorrupt for a frame that is not one.
  virtual Task<Result<Frame>> Recv() = 0;
  virtual void Close() = 0;  // idempotent; a pending Recv ends with kConnectionLost
  virtual std::string Peer() const = 0;  // for messages only
  // Known once a frame has been received, and then constant. Never null.
  virtual std::shared_ptr<const PeerIdentity> Identity() const;
  // It was made by Connect before the last SetCredentials, and should be replaced when it is idle.
  virtual bool Outdated() const { return false; }
};

// A connection that has been accepted and belongs to no Env yet. It may be moved to another thread, and destroyed there.
class AcceptedSocket {
 public:
  virtual ~AcceptedSocket() = default;  // closes
};

class Listener {
 public:
  virtual ~Listener() = default;  // stops listening; a pending Accept ends with an error
  virtual Task<Result<std::unique_ptr<FrameConn>>> Accept() = 0;
  // As Accept, for a connection that Net::Adopt is to give to this or another Env of the process. The simulator has one
  // Env in a process, and answers kInvalidArgument.
  virtual Task<Result<std::unique_ptr<AcceptedSocket>>> AcceptSocket();
  virtual uint16_t port() const = 0;  // the real one, when 0 was asked for
  virtual void Close() = 0;
};

class Net {
 public:
  virtual ~Net() = default;
  virtual Result<std::unique_ptr<Listener>> Listen(Endpoint at) = 0;
  // kUnavailable: refused or no such host; kDeadlineExceeded: no answer within `timeout`.
  virtual Task<Result<std::unique_ptr<FrameConn>>> Connect(Endpoint to, Nanos timeout) = 0;
  // For the protocols of other programs. Its connections are plain byte streams: sending a frame sends its header and
  // then its payload, and a received frame holds whatever bytes have arrived, cut anywhere.
  virtual Result<std::unique_ptr<Listener>> ListenForBytes(const Endpoint& at) { return Listen(at); }
  virtual Task<Result<std::unique_ptr<FrameConn>>> ConnectForBytes(Endpoint to, Nanos timeout) {
    return Connect(std::move(to), timeout);
  }

  // The connection that Accept would have returned, on this Env and with its credentials. kUnavailable, and the socket
  // is closed, if this Env has no room for another.
  virtual Result<std::unique_ptr<FrameConn>> Adopt(std::unique_ptr<AcceptedSocket> socket);

  // ---- Local sockets: Connect reaches a chunkserver of this machine without TCP, and with TLS only authenticates it.
  // As Listen, for those who Connect to `advertised`, whose `server` is set. kNotFound if this machine has no place for
  // such sockets; any other error says why that place cannot be used.
  virtual Result<std::unique_ptr<Listener>> ListenLocally(const Endpoint& /*advertised*/) {
    return Fail(Code::kNotFound, "there are no local sockets");
  }
  // Whether that chunkserver had a local socket a moment ago. Cheap, and only a hint.
  virtual bool HasLocalSocket(const Endpoint& /*server*/) { return false; }

  // ---- TLS 1.3
  // From now on Listen also accepts TLS, and Connect uses nothing else (unless the policy says so). The peer of Connect
  // must be a chunkserver or a master. Open connections stay. kInvalidArgument if the texts are not what they should be.
  virtual Status SetCredentials(const TlsCredentials& /*credentials*/, TlsPolicy /*policy*/) { return {}; }
  // Connect, where a peer with a certificate must be a master. kPermissionDenied if the handshake is refused.
  virtual Task<Result<std::unique_ptr<FrameConn>>> ConnectToMaster(Endpoint to, Nanos timeout) {
    return Connect(std::move(to), timeout);
  }
  // ListenForBytes, with the credentials of SetCredentials. A client that does not begin with TLS is accepted too, and
  // has the role kPlaintext.
  virtual Result<std::unique_ptr<Listener>> ListenForTls(const Endpoint& at) { return ListenForBytes(at); }
  // The same for a port that browsers and proxies use. It also accepts TLS 1.2, asks for no client certificate, and
  // may have a certificate of its own (posix::TlsService::SetPublicContext).
  virtual Result<std::unique_ptr<Listener>> ListenForPublicTls(const Endpoint& at) { return ListenForTls(at); }
  // ConnectForBytes, over TLS with credentials of its own, offering the application protocol `alpn`.
  virtual Task<Result<std::unique_ptr<FrameConn>>> ConnectForTls(Endpoint to, Nanos timeout, const TlsCredentials& /*credentials*/,
                                                                 const std::string& /*alpn*/) {
    return ConnectForBytes(std::move(to), timeout);
  }
};

}  // namespace picket
