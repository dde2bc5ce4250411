// The network of one incarnation of a node. A Socket is the kernel's end of a connection; it may live
// on after its owner closed it, while frames are on the wire.
//
// 1. FIFO per direction; a break loses a suffix of what was sent, and the two sides may learn of it at
//    different times or never (half-open after a power loss).
// 2. Closing does not recall what is on the wire: a request on an old connection can arrive after its
//    retry on a new one.
// 3. A receiver that does not read stalls its sender at socket_buffer_bytes.
// 4. Over links of finite bandwidth (links.h) a frame arrives gradually, and closing loses the frames that the
//    kernel's send buffer had no room for.
// 5. A connection to the local socket of Node::machine uses no link, and carries files from the server to the client.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/net.h"
#include "common/env/one_shot.h"
#include "common/env/payload_relay.h"
#include "tests/sim/world/world.h"

namespace picket::sim {

class Node;
class SimListener;

class Socket : public std::enable_shared_from_this<Socket> {
 public:
  Socket(Node& node, uint64_t id, std::string peer_name);

  static void Join(const std::shared_ptr<Socket>& a, const std::shared_ptr<Socket>& b, Node& node_a, Node& node_b,
                   bool local);

  bool Send(Frame frame);
  void CloseByOwner();
  // Both ends learn of a break, each after its own delay; what is still on the wire is lost.
  void Reset();
  // The process is gone and its kernel says so, or the machine is gone and says nothing.
  void OnCrash(bool power_lost, Rng& rng);

  bool usable() const { return !closed_ && !broken_; }
  size_t queued_bytes() const;
  size_t unacknowledged_bytes() const;
  uint64_t id() const { return id_; }
  const std::string& peer_name() const { return peer_name_; }

 private:
  friend class SimConn;
  struct Sent {
    Frame frame;
    uint32_t checksum = 0;  // of the payload, to notice a buffer that changed after it was sent
    Nanos arrival{};        // without a flow
    uint64_t end = 0;       // with a flow: the offset in the stream
  };

  void OpenFlow();
  // Lets the flow send the last frame of the wire, once the disk has read it.
  void OfferToFlow(Nanos disk_time);
  // Makes the flow follow the wire, after frames were added or dropped.
  void UpdateFlow();
  uint64_t SendBufferBytes() const;
  void DropUnbuffered();
  bool DeliverFromFlow(Socket& to);
  void RetryAfter(Nanos delay);
  bool Receiving() const { return !Dead() && usable() && !fin_received_; }
  void Pump();
  void Arrive();
  bool Deliver(Socket& to);
  void SendFin();
  void ArriveFin();
  // The other side answered with a reset, or silence lasted too long.
  void Break(std::string why);
  void BreakAfter(Nanos delay, std::string why);
  bool Dead() const;  // its incarnation is gone
  void Wake();
  void WakeDrained();

  Node& node_;
  World& world_;
  const uint64_t id_;
  const uint32_t incarnation_;
  const std::string peer_name_;
  std::weak_ptr<Socket> peer_;
  Node* peer_node_ = nullptr;
  uint64_t connection_ = 0;  // the same at both ends
  bool local_ = false;
  bool passes_files_ = false;

  std::deque<Sent> wire_;
  size_t queued_bytes_ = 0;
  Nanos last_arrival_{};
  std::optional<Nanos> silent_since_;  // no acknowledgement since
  Nanos backoff_{};
  bool pumping_ = false;
  bool fin_sent_ = false;

  std::optional<Flow> flow_;
  uint64_t stream_bytes_ = 0;  // given to Send
  uint64_t ready_bytes_ = 0;   // the prefix of them that does not wait for the disk
  Nanos ready_at_{};           // of the last frame
  bool retrying_ = false;

  uint64_t received_bytes_ = 0;
  std::deque<std::pair<Frame, Nanos>> inbox_;  // with the time of arrival
  Nanos input_arrived_{};
  size_t inbox_bytes_ = 0;
  bool fin_received_ = false;
  bool closed_at_once_ = false;
  bool end_seen_ = false;  // Recv has said that the peer closed: from there on Send refuses
  bool closed_ = false;
  std::optional<std::string> broken_;

  OneShot<>* reader_ = nullptr;
  std::vector<OneShot<>*> drain_waiters_;
};

class SimConn final : public FrameConn, public PayloadRelay {
 public:
  SimConn(Node& node, std::shared_ptr<Socket> socket, std::shared_ptr<const PeerIdentity> peer)
      : node_(node), socket_(std::move(socket)), peer_(std::move(peer)) {}
  ~SimConn() override { socket_->CloseByOwner(); }
  bool Send(Frame frame) override { return socket_->Send(std::move(frame)); }
  size_t QueuedBytes() const override { return socket_->queued_bytes(); }
  size_t UnacknowledgedBytes() const override { return socket_->unacknowledged_bytes(); }
  uint64_t ReceivedBytes() const override { return socket_->received_bytes_; }
  Nanos InputAge() const override;
  bool PeerClosed() const override { return socket_->fin_received_ || socket_->broken_ || socket_->closed_; }
  bool PeerClosedAtOnce() const override { return socket_->closed_at_once_ && !socket_->broken_ && !socket_->closed_; }
  bool Local() const override { return socket_->peer_node_ == &node_; }
  bool OnLocalSocket() const override { return socket_->local_; }
  Task<> Drained(size_t limit) override;
  Task<Result<Frame>> Recv() override;
  void Close() override { socket_->CloseByOwner(); }
  std::string Peer() const override { return socket_->peer_name(); }
  std::shared_ptr<const PeerIdentity> Identity() const override { return peer_ ? peer_ : FrameConn::Identity(); }
  Task<Result<Head>> RecvHead(Nanos timeout) override;
  Task<Status> RelayPayload(FrameConn& to, Nanos timeout) override;

 private:
  Payload to_relay_;
  Node& node_;
  const std::shared_ptr<Socket> socket_;
  const std::shared_ptr<const PeerIdentity> peer_;
};

class SimNet final : public Net {
 public:
  explicit SimNet(Node& node) : node_(node) {}

  Result<std::unique_ptr<Listener>> Listen(Endpoint at) override;
  Task<Result<std::unique_ptr<FrameConn>>> Connect(Endpoint to, Nanos timeout) override;
  Result<std::unique_ptr<Listener>> ListenLocally(const Endpoint& advertised) override;
  bool HasLocalSocket(const Endpoint& server) override;

  void OnCrash(bool power_lost);
  // Breaks one of the node's connections, chosen by `pick`. False when there is none.
  bool ResetOne(uint64_t pick);
  size_t connections() const { return sockets_.size(); }
  // When the node's card has sent what is queued, plus `bytes`.
  Nanos Transmit(size_t bytes);

 private:
  friend class Socket;
  friend class SimListener;
  std::shared_ptr<Socket> MakeSocket(std::string peer_name);

  static constexpr uint16_t kFirstEphemeralPort = 40000;
  static constexpr uint16_t kLocalSocket = 0;  // in place of a port

  Node& node_;
  std::map<uint16_t, SimListener*> listeners_;
  ServerId local_server_;  // whose socket that is
  std::map<uint64_t, std::weak_ptr<Socket>> sockets_;
  uint64_t next_socket_ = 1;
  uint16_t next_port_ = kFirstEphemeralPort;
  Nanos free_at_{};
};

class SimListener final : public Listener {
 public:
  SimListener(Node& node, SimNet& net, uint16_t port);
  ~SimListener() override { Close(); }
  Task<Result<std::unique_ptr<FrameConn>>> Accept() override;
  uint16_t port() const override { return port_; }
  void Close() override;

 private:
  friend class SimNet;
  struct State {
    bool closed = false;
    std::deque<std::unique_ptr<SimConn>> backlog;
    OneShot<>* waiter = nullptr;
  };
  void Offer(std::unique_ptr<SimConn> conn);

  Node& node_;
  SimNet& net_;
  const uint16_t port_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace picket::sim
