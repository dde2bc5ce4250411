#include "common/rpc/server.h"

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/rpc/server_state.h"

namespace picket {
namespace {

Result<RpcReply> Unanswered() { return Fail(Code::kInternal, "the request was dropped unanswered"); }

}  // namespace

Responder& Responder::operator=(Responder&& other) noexcept {
  if (this != &other) {
    if (!conn_.expired()) ReplyNow(Unanswered());
    conn_ = std::exchange(other.conn_, {});
    record_ = std::move(other.record_);
    work_ = std::move(other.work_);
    memory_bytes_ = other.memory_bytes_;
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
  while (work_ != nullptr && !work_->holds.empty()) {
    const std::shared_ptr<HeldResponses> hold = work_->holds.back().lock();
    work_->holds.pop_back();
    if (hold == nullptr) continue;
    hold->emplace_back([held = std::move(*this), reply = std::move(reply)]() mutable { held.Reply(std::move(reply)); });
    return;
  }
  const auto conn = conn_.lock();
  if (!conn || conn->closed || conn->guard == nullptr || !conn->guard->Holds(method_)) return ReplyInTurn(std::move(reply));
  conn->guard->Hold([held = std::move(*this), reply = std::move(reply)]() mutable { held.ReplyInTurn(std::move(reply)); });
}

void Responder::CountAs(proto::Method method) {
  if (const auto conn = conn_.lock()) stats_ = &(*conn->stats)[method];
}

void Responder::ReplyInTurn(Result<RpcReply>&& reply) {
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

void Responder::ReplyNow(Result<RpcReply>&& reply) {
  work_.reset();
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
    if (conn->frames->OnLocalSocket()) stats_->local_bytes += payload_bytes_ + reply->payload.size();
  } else {
    ++stats_->refused[reply.error().code];
  }
  if (conn->lost == id_) conn->Close();
  if (!conn->closed) conn->Send(id_, std::move(reply));
  conn->End(bytes_, memory_bytes_);
}

void Responder::Drop() {
  auto conn = std::exchange(conn_, {}).lock();
  if (!conn) return;
  conn->frames->Discarded();
  conn->End(bytes_, memory_bytes_);
}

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

Task<> RpcServer::State::Accept(std::shared_ptr<State> self, Listener* listener) {
  while (!self->stopped) {
    auto frames = co_await listener->Accept();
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
    if (self->memory) conn->memory.emplace(self->memory, *conn->frames);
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
    if (conn->memory) conn->memory->BeginFrame();
    auto frame = co_await conn->frames->Recv();
    if (conn->memory) conn->memory->EndFrame();
    if (conn->closed) break;
    conn->traffic.received_at_frame_end = conn->frames->ReceivedBytes();
    if (!frame) {
      if (frame.error().code == Code::kCorrupt) self->WarnClosed(*conn, frame.error().message);
      break;
    }
    Mono begun = self->env.Now();
    Incoming in;
    if (!self->Read(conn, *frame, begun, &in)) {
      self->WarnClosed(*conn, "it sent a frame that is not a request");
      break;
    }
    if (in.lacking_bytes > 0) {
      co_await AwaitMemory(conn.get(), &in);
      if (conn->closed) break;
      begun = self->env.Now();
    }
    Dispatch(self, *conn, in, begun);
    worked += self->env.Now() - begun;
  }
  conn->Close();
  self->conns.erase(number);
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

void RpcServer::SetPreloader(Preloader preloader) { state_->preloader = std::move(preloader); }

void RpcServer::ShareMemory(uint64_t budget_bytes, UserOf user_of) {
  PICKET_CHECK(!state_->listener);
  state_->memory = std::make_shared<RequestMemory>(state_->env, budget_bytes);
  state_->user_of = std::move(user_of);
}

void RpcServer::ShareLoop(FairScheduler* scheduler) {
  PICKET_CHECK(!state_->listener && state_->memory);
  state_->scheduler = scheduler;
}

uint64_t RpcServer::MemoryBytes() const { return state_->memory ? state_->memory->CountBytes() : 0; }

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
  state_->env.Spawn(State::Accept(state_, state_->listener.get()));
  return {};
}

Status RpcServer::StartLocal(const Endpoint& advertised) {
  PICKET_CHECK(state_->listener && !state_->local_listener && !state_->stopped);
  auto listener = state_->env.net().ListenLocally(advertised);
  if (!listener) return Fail(listener.error());
  state_->local_listener = std::move(*listener);
  state_->env.Spawn(State::Accept(state_, state_->local_listener.get()));
  return {};
}

bool RpcServer::serves_locally() const { return state_->local_listener != nullptr; }

uint16_t RpcServer::port() const { return state_->listener ? state_->listener->port() : 0; }

const RpcStats& RpcServer::stats() const { return *state_->stats; }

void RpcServer::CountRefusal(proto::Method method, Code code) { ++state_->stats->at(method).refused[code]; }

void RpcServer::Stop() {
  state_->stopped = true;
  if (state_->listener) state_->listener->Close();
  if (state_->local_listener) state_->local_listener->Close();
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
