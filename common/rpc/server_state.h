// The inside of an RpcServer, which its parts share.
#pragma once

#include <map>
#include <set>

#include "common/base/mutation.h"
#include "common/rpc/congestion.h"
#include "common/rpc/crowd_sample.h"
#include "common/rpc/error_proto.h"
#include "common/rpc/fair_scheduler.h"
#include "common/rpc/listing_pacer.h"
#include "common/rpc/message_bytes.h"
#include "common/rpc/request_memory.h"
#include "common/rpc/server.h"
#include "common/rpc/sparse_payload.h"

namespace picket {

// One served connection. Kept by its reading task and, until that ends, by the server.
struct Responder::Conn final : ProgressSink, std::enable_shared_from_this<Conn> {
  Conn(Env& e, std::unique_ptr<FrameConn> f, std::shared_ptr<RpcStats> s)
      : env(e), frames(std::move(f)), stats(std::move(s)), room(e) {}

  bool Full() const {
    return in_flight - waiting >= RpcServer::kMaxInFlight || waiting >= RpcServer::kMaxWaiting ||
           in_flight_bytes >= RpcServer::kMaxInFlightBytes;
  }
  bool AwaitsResponses() const { return in_flight > waiting && in_flight_bytes >= RpcServer::kMaxInFlightBytes; }
  bool NearlyFull() const { return in_flight_bytes >= RpcServer::kMaxInFlightBytes / 4 * 3; }
  bool NeedsLane(const MethodRule& rule, const UserAccount& account) {
    if (rule.response_bytes < MethodRule::kListing) return false;
    std::erase_if(lanes, [](const auto& lane) { return lane.second.waiting() == 0; });
    return NearlyFull() || lanes.contains(account.user());
  }
  bool Unread() const { return frames->QueuedBytes() > RpcServer::kMaxQueuedBytes; }
  proto::RpcHeader ResponseHeader() const {
    proto::RpcHeader header;
    header.set_response(true);
    if (const Congestion& congestion = Congestion::Of(env); congestion.ever()) {
      header.set_congestion_ms(static_cast<uint32_t>(congestion.Allowance(env.Now()) / 1ms));
    }
    return header;
  }
  void Send(uint64_t id, Result<RpcReply>&& reply) {
    proto::RpcHeader header = ResponseHeader();
    header.set_id(id);
    Payload payload;
    if (reply && (reply->body.size() > kMaxFrameHeader - kRpcHeaderRoom || reply->payload.size() > kMaxFramePayload)) {
      reply = Fail(Code::kInternal, "the response is too large to send");
    }
    if (!reply) ToProto(reply.error(), header.mutable_error());
    const std::string_view body = reply ? std::string_view(reply->body) : std::string_view();
    if (reply) payload = std::move(reply->payload);
    if (peer_accepts_sparse) {
      header.set_accepts_sparse(true);
      OmitZeros(env, &header, &payload);
    }
    traffic.sent += body.size() + payload.size();
    Frame frame(WithBody(header, body), std::move(payload));
    if (reply) frame.file = std::move(reply->file);
    frames->Send(std::move(frame));
  }
  // Notices are collected, because they travel over a link that is full already.
  void OnProgress(uint64_t id) override {
    constexpr Nanos kBetweenNotices = 750ms;  // less than the silence after which a caller sends probes
    if (progressed.empty()) {
      env.At(std::max(env.Now(), noticed + kBetweenNotices), [weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->SendNotice();
      });
    }
    progressed.insert(id);
  }
  void SendNotice() {
    const std::set<uint64_t> ids = std::exchange(progressed, {});
    noticed = env.Now();
    for (const uint64_t id : in_lanes) OnProgress(id);
    if (closed || frames->QueuedBytes() > RpcServer::kMaxQueuedBytes || PICKET_MUTANT(progress_reported)) return;
    proto::RpcHeader header = ResponseHeader();
    header.mutable_progress_of()->Assign(ids.begin(), ids.end());
    Frame frame(header.SerializeAsString(), Payload());
    frame.interim = true;
    frames->Send(std::move(frame));
  }
  void End(size_t request_bytes, size_t memory_bytes) {
    if (memory) memory->Give(memory_bytes);
    const bool full = Full();
    in_flight_bytes -= request_bytes;
    --in_flight;
    if (full) room.NotifyAll();
  }
  void Close() {
    closed = true;
    frames->Close();
    room.NotifyAll();
  }

  Env& env;
  const std::unique_ptr<FrameConn> frames;
  const std::shared_ptr<RpcStats> stats;
  ReplyGuard* guard = nullptr;
  std::weak_ptr<ListingPacer> pacer;
  std::shared_ptr<const PeerIdentity> identity;  // from the first request on
  Signal room;                                   // a request has ended, or the connection was closed
  size_t in_flight = 0;
  size_t in_flight_bytes = 0;
  size_t waiting = 0;  // of those in flight, for their turn
  // By user: those whose turn came while there was little room for their responses. On a connection that is NearlyFull
  // each user gets one more at a time, so that nobody keeps the others' requests from being read.
  std::map<std::string, FifoLock> lanes;
  std::set<uint64_t> in_lanes;  // and accepting progress notices
  std::optional<RequestMemory::Share> memory;
  std::set<uint64_t> progressed;  // requests, since the last notice
  Mono noticed;
  CrowdSample::Counters traffic;
  bool peer_accepts_sparse = false;
  bool closed = false;
  std::optional<uint64_t> lost;  // the simulator loses the answer to that request, and with it the connection
};

struct RpcServer::State {
  explicit State(Env& e) : env(e) {}

  static Task<> Accept(std::shared_ptr<State> self, Listener* listener);
  static Task<> Serve(std::shared_ptr<State> self, uint64_t number, std::shared_ptr<Responder::Conn> conn);
  static Task<> Run(std::shared_ptr<State> self, const Handler* handler, RpcRequest request, Responder responder);

  static void WatchCrowd(const std::shared_ptr<State>& self);

  // A misconfigured peer reconnects for ever, and must not bury the rest of the log.
  void WarnClosed(const Responder::Conn& conn, std::string_view why);
  struct Route {
    Handler parallel;
    OrderedHandler ordered;
    const google::protobuf::Message* type = nullptr;
  };
  // A request that has been read, and has not reached its handler.
  struct Incoming {
    RpcRequest request;
    Responder responder;
    const Route* route = nullptr;  // null: the first gate or the parser has refused it
    Status admitted;
    FairScheduler::Account account;  // null: it does not take turns
    size_t read_bytes = 0;
    size_t lacking_bytes = 0;  // of the memory budget
    bool waited = false;
    FifoLock::Ticket lane;
  };
  class Queued;

  // Passes the request through the first gate, and parses it. False if the frame is not a request.
  bool Read(const std::shared_ptr<Responder::Conn>& conn, Frame& frame, Mono now, Incoming* in) const;
  Status Parse(Incoming* in, const MethodRule& rule) const;
  void Attribute(Responder::Conn& conn, const MethodRule& rule, Incoming* in) const;
  static Task<> AwaitMemory(Responder::Conn* conn, Incoming* in);
  // Starts the request, or queues it.
  static void Dispatch(const std::shared_ptr<State>& self, Responder::Conn& conn, Incoming& in, Mono now);
  static void Start(const std::shared_ptr<State>& self, Incoming& in, Mono now);
  static void AdmitAndHandle(const std::shared_ptr<State>& self, Incoming& in);
  static Task<> HandleLoaded(std::shared_ptr<State> self, Task<> load, Incoming in);
  static void Handle(const std::shared_ptr<State>& self, Incoming& in);

  Env& env;
  std::map<proto::Method, Route> routes;
  // Complete before the first request: one entry for each handler.
  const std::shared_ptr<RpcStats> stats = std::make_shared<RpcStats>();
  Gate gate;
  Gate parsed_gate;
  Recorder recorder;
  Preloader preloader;
  UserOf user_of;
  std::shared_ptr<RequestMemory> memory;
  FairScheduler* scheduler = nullptr;
  ReplyGuard* guard = nullptr;
  std::shared_ptr<ListingPacer> pacer;
  std::unique_ptr<Listener> listener;
  std::unique_ptr<Listener> local_listener;
  std::map<uint64_t, std::shared_ptr<Responder::Conn>> conns;  // by number, in the order of arrival
  uint64_t last_number = 0;
  Mono warnings_since;
  int warnings = 0;
  bool watching_crowd = false;
  bool stopped = false;
};

}  // namespace picket
