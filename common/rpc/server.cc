#include "common/rpc/server.h"

#include <google/protobuf/wire_format_lite.h>

#include <set>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/congestion.h"
#include "common/rpc/crowd_sample.h"
#include "common/rpc/error_proto.h"
#include "common/rpc/listing_pacer.h"
#include "common/rpc/message_bytes.h"
#include "common/rpc/sparse_payload.h"

namespace picket {

// One served connection. Kept by its reading task and, until that ends, by the server.
struct Responder::Conn final : ProgressSink, std::enable_shared_from_this<Conn> {
  Conn(Env& e, std::unique_ptr<FrameConn> f, std::shared_ptr<RpcStats> s)
      : env(e), frames(std::move(f)), stats(std::move(s)), room(e) {}

  bool Full() const {
    return in_flight >= RpcServer::kMaxInFlight || in_flight_bytes >= RpcServer::kMaxInFlightBytes;
  }
  proto::RpcHeader ResponseHeader() const {
    proto::RpcHeader header;
    header.set_response(true);
    if (const Congestion& congestion = Congestion::Of(env); congestion.ever()) {
      header.set_congestion_ms(static_cast<uint32_t>(congestion.Allowance(env.Now()) / 1ms));
    }
    return header;
  }
  void Send(uint64_t id, Result<RpcReply> reply) {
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
    frames->Send(Frame(WithBody(header, body), std::move(payload)));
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
    if (closed || frames->QueuedBytes() > RpcServer::kMaxQueuedBytes || PICKET_MUTANT(progress_reported)) return;
    proto::RpcHeader header = ResponseHeader();
    header.mutable_progress_of()->Assign(ids.begin(), ids.end());
    Frame frame(header.SerializeAsString(), Payload());
    frame.interim = true;
    frames->Send(std::move(frame));
  }
  void End(size_t request_bytes) {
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
  Signal room;  // a request has ended, or the connection was closed
  size_t in_flight = 0;
  size_t in_flight_bytes = 0;
  std::set<uint64_t> progressed;  // requests, since the last notice
  Mono noticed;
  CrowdSample::Counters traffic;
  bool peer_accepts_sparse = false;
  bool closed = false;
  std::optional<uint64_t> lost;  // the simulator loses the answer to that request, and with it the connection
};

namespace {

constexpr char kUnparsable[] = "the request does not parse as its method's message";

// Counted before parsing, because two bytes of a batch can stand for a message of several hundred.
Status CheckBatchSize(const google::protobuf::Descriptor& type, const std::string& body) {
  using google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(body.data()), static_cast<int>(body.size()));
  int items = 0;
  while (in.CurrentPosition() < std::ssize(body)) {
    const uint32_t tag = in.ReadTag();
    if (!WireFormatLite::SkipField(&in, tag)) return Fail(Code::kInvalidArgument, kUnparsable);
    const auto* const field = type.FindFieldByNumber(WireFormatLite::GetTagFieldNumber(tag));
    if (field == nullptr || !field->is_repeated() || ++items <= kMaxBatchItems) continue;
    return Fail(Error(Code::kInvalidArgument, fmt::format("the request has more than {} items", kMaxBatchItems))
                    .WithNextStep("send them in several requests"));
  }
  return {};
}

Result<RpcReply> Unanswered() { return Fail(Code::kInternal, "the request was dropped unanswered"); }

}  // namespace

Responder& Responder::operator=(Responder&& other) noexcept {
  if (this != &other) {
    if (!conn_.expired()) ReplyNow(Unanswered());
    conn_ = std::exchange(other.conn_, {});
    record_ = std::move(other.record_);
    id_ = other.id_;
    bytes_ = other.bytes_;
    payload_bytes_ = other.payload_bytes_;
    begun_ = other.begun_;
    paced_ = other.paced_;
    method_ = other.method_;
    stats_ = other.stats_;
  }
  return *this;
}

Responder::~Responder() {
  if (!conn_.expired()) ReplyNow(Unanswered());
}

void Responder::Reply(Result<RpcReply> reply) {
  const auto conn = conn_.lock();
  if (!conn || conn->closed || conn->guard == nullptr || !conn->guard->Holds(method_)) return ReplyInTurn(std::move(reply));
  conn->guard->Hold([held = std::move(*this), reply = std::move(reply)]() mutable { held.ReplyInTurn(std::move(reply)); });
}

void Responder::ReplyInTurn(Result<RpcReply> reply) {
  const auto conn = paced_ && reply && reply->body.size() >= ListingPacer::kLargeBytes ? conn_.lock() : nullptr;
  const auto pacer = conn && !conn->closed ? conn->pacer.lock() : nullptr;
  if (!pacer || conn->frames->Local()) return ReplyNow(std::move(reply));
  if (const auto record = std::move(record_)) record->Finish(reply);
  ListingPacer::Listing listing;
  listing.progress = {conn, id_};
  listing.unacknowledged_bytes = [weak = conn_]() -> size_t {
    const auto open = weak.lock();
    return open && !open->closed ? open->frames->UnacknowledgedBytes() : 0;
  };
  listing.send = [held = std::move(*this), reply = std::move(reply)]() mutable { held.ReplyNow(std::move(reply)); };
  pacer->Add(std::move(listing));
}

void Responder::ReplyNow(Result<RpcReply> reply) {
  auto conn = std::exchange(conn_, {}).lock();
  if (const auto record = std::move(record_)) record->Finish(reply);
  if (!conn) return;
  if (conn->guard != nullptr && !conn->closed) {
    if (Status allowed = conn->guard->CheckReply(method_); !allowed) reply = Fail(std::move(allowed).error());
  }
  if (reply && reply->body.size() > MethodRule::kLongPoll && MethodRule::Of(method_).response_bytes == MethodRule::kLongPoll &&
      conn->frames->QueuedBytes() > RpcServer::kMaxQueuedBytes) {
    reply = Fail(Code::kWaitingFor, "earlier responses on this connection have not been read yet");
  }
  stats_->answered.Add(conn->env.Now() - begun_);
  if (reply) {
    stats_->received_bytes += payload_bytes_;
    stats_->sent_bytes += reply->payload.size();
  } else {
    ++stats_->refused[reply.error().code];
  }
  if (conn->lost == id_) conn->Close();
  if (!conn->closed) conn->Send(id_, std::move(reply));
  conn->End(bytes_);
}

void Responder::Drop() {
  auto conn = std::exchange(conn_, {}).lock();
  if (!conn) return;
  conn->frames->Discarded();
  conn->End(bytes_);
}

struct RpcServer::State {
  explicit State(Env& e) : env(e) {}

  static Task<> Accept(std::shared_ptr<State> self);
  static Task<> Serve(std::shared_ptr<State> self, uint64_t number, std::shared_ptr<Responder::Conn> conn);
  static Task<> Run(std::shared_ptr<State> self, const Handler* handler, RpcRequest request, Responder responder);
  // Hands one request to its handler. False if it is not a request.
  static bool Dispatch(const std::shared_ptr<State>& self, const std::shared_ptr<Responder::Conn>& conn, Frame frame,
                       Mono now);

  static void WatchCrowd(const std::shared_ptr<State>& self);

  // A misconfigured peer reconnects for ever, and must not bury the rest of the log.
  void WarnClosed(const Responder::Conn& conn, std::string_view why);
  struct Route {
    Handler parallel;
    OrderedHandler ordered;
    const google::protobuf::Message* type = nullptr;
  };
  // Passes the request through the gates, and parses it between them.
  Result<const Route*> Admit(RpcRequest& request, const MethodRule& rule) const;

  Env& env;
  std::map<proto::Method, Route> routes;
  // Complete before the first request: one entry for each handler.
  const std::shared_ptr<RpcStats> stats = std::make_shared<RpcStats>();
  Gate gate;
  Gate parsed_gate;
  Recorder recorder;
  ReplyGuard* guard = nullptr;
  std::shared_ptr<ListingPacer> pacer;
  std::unique_ptr<Listener> listener;
  std::map<uint64_t, std::shared_ptr<Responder::Conn>> conns;  // by number, in the order of arrival
  uint64_t last_number = 0;
  Mono warnings_since;
  int warnings = 0;
  bool watching_crowd = false;
  bool stopped = false;
};

void RpcServer::State::WatchCrowd(const std::shared_ptr<State>& self) {
  if (self->conns.size() < CrowdSample::kMinConnections || std::exchange(self->watching_crowd, true)) return;
  self->env.At(self->env.Now() + CrowdSample::kPeriod, [weak = std::weak_ptr(self)] {
    const auto state = weak.lock();
    if (!state || PICKET_MUTANT(server_measures_crowd)) return;
    state->watching_crowd = false;
    CrowdSample sample;
    for (const auto& [number, conn] : state->conns) {
      const bool sending = conn->traffic.sent >= conn->traffic.delivered + TransferWatch::kBacklogBytes;
      sample.Add(&conn->traffic, sending ? conn->frames->UnacknowledgedBytes() : 0, conn->frames->ReceivedBytes());
    }
    Congestion::Of(state->env).Note(2 * sample.Pace(), state->env.Now());
    if (sample.crowded()) WatchCrowd(state);
  });
}

void RpcServer::State::WarnClosed(const Responder::Conn& conn, std::string_view why) {
  constexpr int kPerMinute = 20;
  if (env.Now() - warnings_since >= 1min) {
    warnings_since = env.Now();
    warnings = 0;
  }
  if (++warnings > kPerMinute) return;
  PICKET_LOG(env, kWarning, "closed the connection from {}: {}{}", conn.frames->Peer(), why,
             warnings == kPerMinute ? "; further such warnings are left out for up to a minute" : "");
}

Task<> RpcServer::State::Accept(std::shared_ptr<State> self) {
  while (!self->stopped) {
    auto frames = co_await self->listener->Accept();
    if (self->stopped) co_return;
    if (!frames) {
      // Out of descriptors, for one: what is open goes on, and what waits is accepted later.
      PICKET_LOG(self->env, kWarning, "cannot accept a connection: {}", frames.error().ToString());
      co_await self->env.Sleep(100ms);
      continue;
    }
    if (self->conns.size() >= kMaxConnections) {
      PICKET_LOG(self->env, kWarning, "refused a connection from {}: {} are open", (*frames)->Peer(), kMaxConnections);
      continue;
    }
    auto conn = std::make_shared<Responder::Conn>(self->env, std::move(*frames), self->stats);
    conn->guard = self->guard;
    conn->pacer = self->pacer;
    const uint64_t number = ++self->last_number;
    self->conns.emplace(number, conn);
    self->env.Spawn(Serve(self, number, conn));
  }
}

Task<> RpcServer::State::Serve(std::shared_ptr<State> self, uint64_t number, std::shared_ptr<Responder::Conn> conn) {
  // Frames that have arrived together are received without a suspension, and ordered handlers run right here.
  constexpr Nanos kWorkBetweenYields = 5ms;
  Nanos worked{};
  while (!conn->closed) {
    if (worked >= kWorkBetweenYields) {
      worked = {};
      co_await self->env.Sleep(0ns);
      continue;
    }
    if (conn->Full()) {
      co_await conn->room.Wait();
      continue;
    }
    if (conn->frames->QueuedBytes() > kMaxQueuedBytes) co_await conn->frames->Drained(kMaxQueuedBytes / 2);
    WatchCrowd(self);
    auto frame = co_await conn->frames->Recv();
    if (conn->closed) break;
    conn->traffic.received_at_frame_end = conn->frames->ReceivedBytes();
    if (!frame) {
      if (frame.error().code == Code::kCorrupt) self->WarnClosed(*conn, frame.error().message);
      break;
    }
    const Mono begun = self->env.Now();
    if (!Dispatch(self, conn, std::move(*frame), begun)) {
      self->WarnClosed(*conn, "it sent a frame that is not a request");
      break;
    }
    worked += self->env.Now() - begun;
  }
  conn->Close();
  self->conns.erase(number);
}

bool RpcServer::State::Dispatch(const std::shared_ptr<State>& self, const std::shared_ptr<Responder::Conn>& conn,
                                Frame frame, Mono now) {
  proto::RpcHeader header;
  if (!header.ParseFromString(frame.header) || header.response()) return false;

  const MethodRule rule = MethodRule::Of(header.method());
  if (header.zero_parts() != 0 && !(rule.Has(MethodRule::kTransfer) && RestoreZeros(self->env, header, &frame.payload)))
    return false;
  if (header.accepts_sparse()) conn->peer_accepts_sparse = true;
  Responder responder;
  responder.conn_ = conn;
  responder.id_ = header.id();
  responder.method_ = header.method();
  responder.bytes_ = frame.header.size() + frame.payload.size() + rule.response_bytes;
  responder.payload_bytes_ = frame.payload.size();
  responder.paced_ = header.accepts_progress() && rule.response_bytes == MethodRule::kListing;
  responder.begun_ = now;
  const auto stats = self->stats->find(header.method());
  responder.stats_ = stats != self->stats->end() ? &stats->second : &self->stats->at(proto::METHOD_UNKNOWN);
  ++conn->in_flight;
  conn->in_flight_bytes += responder.bytes_;

  RpcRequest request;
  request.method = header.method();
  request.body = std::move(*header.mutable_body());
  request.payload = std::move(frame.payload);
  request.deadline.timeout = std::chrono::milliseconds(header.timeout_ms());
  request.deadline.at = responder.begun_ + request.deadline.timeout;
  request.deadline.accepts_progress = header.accepts_progress();
  if (header.accepts_progress()) request.deadline.progress = {conn, header.id()};
  request.peer = conn->frames->Peer();
  if (conn->identity == nullptr) conn->identity = conn->frames->Identity();
  if (conn->identity->role != Role::kPlaintext) request.identity = conn->identity;

  if (!rule.Has(MethodRule::kStream) && self->env.Buggify("answer_lost") && self->env.Random() % 16 == 0) {
    conn->lost = header.id();
  }
  const auto route = self->Admit(request, rule);
  if (self->recorder) responder.record_ = self->recorder(request, route ? nullptr : &route.error());
  if (header.timeout_ms() == 0) {
    responder.Drop();
  } else if (!route) {
    responder.Reply(Result<RpcReply>(Fail(route.error())));
  } else if ((*route)->ordered) {
    (*route)->ordered(std::move(request), std::move(responder));
  } else {
    self->env.Spawn(Run(self, &(*route)->parallel, std::move(request), std::move(responder)));
  }
  return true;
}

Result<const RpcServer::State::Route*> RpcServer::State::Admit(RpcRequest& request, const MethodRule& rule) const {
  if (gate) PICKET_TRY(gate(request));
  const auto found = routes.find(request.method);
  if (found == routes.end()) {
    return Fail(Code::kUnsupported, "this server does not serve method " + std::to_string(static_cast<int>(request.method)));
  }
  if (const auto* const type = found->second.type) {
    if (rule.Has(MethodRule::kBatch)) PICKET_TRY(CheckBatchSize(*type->GetDescriptor(), request.body));
    request.message.reset(type->New());
    if (!request.message->ParseFromString(request.body)) return Fail(Code::kInvalidArgument, kUnparsable);
  }
  if (parsed_gate) PICKET_TRY(parsed_gate(request));
  return &found->second;
}

Task<> RpcServer::State::Run(std::shared_ptr<State> self, const Handler* handler, RpcRequest request,
                             Responder responder) {
  Env& env = self->env;
  if (env.Buggify("request_waits")) co_await env.Sleep(std::chrono::milliseconds(env.Random() % 200));
  // The loop may have been busy, or the process paused, since the request came.
  if (!PICKET_MUTANT(rpc_drop_expired) && request.deadline.Expired(env.Now())) {
    responder.Drop();
    co_return;
  }
  auto reply = co_await (*handler)(std::move(request));
  if (env.Buggify("answer_waits")) co_await env.Sleep(std::chrono::milliseconds(env.Random() % 200));
  responder.Reply(std::move(reply));
}

RpcServer::RpcServer(Env& env) : state_(std::make_shared<State>(env)) { (*state_->stats)[proto::METHOD_UNKNOWN]; }

RpcServer::~RpcServer() { Stop(); }

void RpcServer::Handle(proto::Method method, Handler handler, const google::protobuf::Message* type) {
  PICKET_CHECK(!state_->listener);
  state_->routes[method] = {std::move(handler), {}, type};
  (*state_->stats)[method];
}

void RpcServer::HandleOrdered(proto::Method method, OrderedHandler handler, const google::protobuf::Message* type) {
  PICKET_CHECK(!state_->listener);
  state_->routes[method] = {{}, std::move(handler), type};
  (*state_->stats)[method];
}

void RpcServer::SetGate(Gate gate, Gate parsed_gate) {
  PICKET_CHECK(!state_->listener);
  state_->gate = std::move(gate);
  state_->parsed_gate = std::move(parsed_gate);
}

void RpcServer::SetRecorder(Recorder recorder) { state_->recorder = std::move(recorder); }

void RpcServer::SetReplyGuard(ReplyGuard* guard) {
  PICKET_CHECK(!state_->listener);
  state_->guard = guard;
  state_->pacer = std::make_shared<ListingPacer>(state_->env, *guard);
}

Status RpcServer::Start(Endpoint at) {
  PICKET_CHECK(!state_->listener && !state_->stopped);
  auto listener = state_->env.net().Listen(std::move(at));
  if (!listener) return Fail(listener.error());
  state_->listener = std::move(*listener);
  state_->env.Spawn(State::Accept(state_));
  return {};
}

uint16_t RpcServer::port() const { return state_->listener ? state_->listener->port() : 0; }

const RpcStats& RpcServer::stats() const { return *state_->stats; }

void RpcServer::CountRefusal(proto::Method method, Code code) { ++state_->stats->at(method).refused[code]; }

void RpcServer::Stop() {
  state_->stopped = true;
  if (state_->listener) state_->listener->Close();
  CloseConnections();
  state_->pacer.reset();
}

void RpcServer::CloseConnectionsOf(const std::function<bool(const PeerIdentity&)>& refused) {
  for (auto& [number, conn] : state_->conns) {
    if (conn->identity != nullptr && refused(*conn->identity)) conn->Close();
  }
}

void RpcServer::CloseConnections() {
  auto closing = std::exchange(state_->conns, {});
  for (auto& [number, conn] : closing) conn->Close();
}

}  // namespace picket
