// The way of a request from its frame to its handler: the gates, the memory budget and its user's turn.
#include <fmt/format.h>
#include <google/protobuf/wire_format_lite.h>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/rpc/server_state.h"

namespace picket {
namespace {

constexpr char kUnparsable[] = "the request does not parse as its method's message";

constexpr size_t kRequestOverheadBytes = 1024;

// Most long polls end with an empty response, so the budget reserves nothing for them.
size_t ReservedMemory(const MethodRule& rule) {
  return rule.response_bytes == MethodRule::kLongPoll ? 0 : size_t{rule.response_bytes};
}

Error OverRequestCap(const UserAccount& account) {
  Error error(Code::kWaitingFor, fmt::format("user '{}' is limited to {} requests a second", Printable(account.user()),
                                             account.limit().requests_per_second));
  error.detail = ErrorDetail::kInProgress;
  return std::move(error).WithNextStep("send fewer requests at a time, or have it raised with 'picket user limit'");
}

// Counted before parsing, because two bytes of a batch can stand for a message of several hundred.
Status CheckBatchSize(const google::protobuf::Descriptor& type, const std::string& body) {
  using google::protobuf::internal::WireFormatLite;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(body.data()),
                                            static_cast<int>(body.size()));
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

}  // namespace

bool RpcServer::State::Read(const std::shared_ptr<Responder::Conn>& conn, Frame& frame, Mono now, Incoming* in) const {
  proto::RpcHeader header;
  const size_t header_bytes = frame.header.size();
  if (!TakeHeader(&frame.header, &header) || header.response()) return false;

  const MethodRule rule = MethodRule::Of(header.method());
  if (header.zero_parts() != 0 && !(rule.Has(MethodRule::kTransfer) && RestoreZeros(env, header, &frame.payload)))
    return false;
  if (frame.payload.size() > MaxRequestPayload(header.method())) return false;
  if (header.accepts_sparse()) conn->peer_accepts_sparse = true;
  in->read_bytes = kRequestOverheadBytes + 2 * header_bytes + frame.payload.size();  // parsed and unparsed
  Responder& responder = in->responder;
  responder.conn_ = conn;
  responder.id_ = header.id();
  responder.method_ = header.method();
  responder.bytes_ = header_bytes + frame.payload.size() + rule.response_bytes;
  responder.payload_bytes_ = frame.payload.size();
  responder.paced_ = header.accepts_progress() && rule.response_bytes == MethodRule::kListing;
  responder.begun_ = now;
  const auto counted = stats->find(header.method());
  responder.stats_ = counted != stats->end() ? &counted->second : &stats->at(proto::METHOD_UNKNOWN);
  ++conn->in_flight;
  conn->in_flight_bytes += responder.bytes_;

  RpcRequest& request = in->request;
  request.method = header.method();
  request.release = header.release() != 0 ? header.release() : kLastUnstatedRelease;
  request.body = std::move(frame.header);
  request.payload = std::move(frame.payload);
  request.deadline.timeout = std::chrono::milliseconds(header.timeout_ms());
  request.deadline.at = responder.begun_ + request.deadline.timeout;
  request.deadline.accepts_progress = header.accepts_progress();
  if (header.accepts_progress()) request.deadline.progress = {conn, header.id()};
  request.peer = conn->frames->Peer();
  request.local_socket = conn->frames->OnLocalSocket();
  if (conn->identity == nullptr) conn->identity = conn->frames->Identity();
  if (conn->identity->role != Role::kPlaintext) request.identity = conn->identity;

  if (!rule.Has(MethodRule::kStream) && env.Buggify("answer_lost") && env.Random() % 16 == 0) {
    conn->lost = header.id();
  }
  in->admitted = Parse(in, rule);
  if (in->admitted && memory) Attribute(*conn, rule, in);
  return true;
}

Status RpcServer::State::Parse(Incoming* in, const MethodRule& rule) const {
  RpcRequest& request = in->request;
  if (gate) PICKET_TRY(gate(request));
  const auto found = routes.find(request.method);
  if (found == routes.end()) {
    return Fail(Code::kUnsupported,
                "this server does not serve method " + std::to_string(static_cast<int>(request.method)));
  }
  if (const auto* const type = found->second.type) {
    if (rule.Has(MethodRule::kBatch)) PICKET_TRY(CheckBatchSize(*type->GetDescriptor(), request.body));
    request.message.reset(type->New());
    if (!request.message->ParseFromString(request.body)) return Fail(Code::kInvalidArgument, kUnparsable);
  }
  in->route = &found->second;
  return {};
}

void RpcServer::State::Attribute(Responder::Conn& conn, const MethodRule& rule, Incoming* in) const {
  const size_t bytes = in->read_bytes + ReservedMemory(rule);
  if (const std::optional<std::string_view> user = user_of(in->request)) {
    if (scheduler != nullptr) in->account = scheduler->Of(*user);
    conn.memory->NoteUser(*user);
    if (!conn.memory->MayTake(bytes)) {
      in->lacking_bytes = bytes;
      return;
    }
  }
  conn.memory->Take(bytes);
  in->responder.memory_bytes_ = bytes;
}

Task<> RpcServer::State::AwaitMemory(Responder::Conn* conn, Incoming* in) {
  in->waited = true;
  const size_t bytes = std::exchange(in->lacking_bytes, 0);
  in->admitted = co_await conn->memory->AwaitAndTake(bytes, in->read_bytes, &in->request.deadline);
  if (in->admitted) in->responder.memory_bytes_ += bytes;
  // A writer gives up at kWaitingFor from its pipeline, but sends the bytes again after this code.
  const proto::Method method = in->request.method;
  const bool pipelined =
      method == proto::WRITE_PACKET || method == proto::APPEND_RECORD || method == proto::APPEND_RECORDS;
  if (!in->admitted && pipelined) in->admitted.error().code = Code::kUnavailable;
}

// A request that waits for its turn. Meanwhile it reserves nothing for its response, so that other users' requests on
// its connection are still read.
class RpcServer::State::Queued final : public FairScheduler::Waiter {
 public:
  Queued(std::shared_ptr<State> server, Responder::Conn& conn, Incoming&& in)
      : server_(std::move(server)), in_(std::move(in)), rule_(MethodRule::Of(in_.request.method)) {
    in_.waited = true;
    ++conn.waiting;
    conn.in_flight_bytes -= rule_.response_bytes;
    in_.responder.bytes_ -= rule_.response_bytes;
    conn.memory->Give(ReservedMemory(rule_));
    in_.responder.memory_bytes_ -= ReservedMemory(rule_);
    conn.memory->AddQueued(queued_bytes_);
  }
  Queued(Queued&&) = default;
  ~Queued() override {
    if (const auto conn = conn_.lock()) conn->memory->AddQueued(-queued_bytes_);
  }

  void Start() override {
    const Mono now = server_->env.Now();
    if (Expires(now)) return;
    if (const auto conn = conn_.lock(); conn && !reserved_) {
      const size_t bytes = ReservedMemory(rule_);
      const bool no_room = conn->AwaitsResponses() || conn->Unread() || !conn->memory->MayTake(bytes);
      if ((no_room && rule_.response_bytes > 0) || conn->NeedsLane(rule_, *in_.account)) {
        return conn->env.Spawn(AwaitRoom(conn, std::make_unique<Queued>(std::move(*this))));
      }
      conn->memory->Take(bytes);
      in_.responder.memory_bytes_ += bytes;
      Reserve();
    }
    State::Start(server_, in_, now);
  }

  bool GivesUp(Mono now) override {
    if (Expires(now)) return true;
    if (in_.account->limit().requests_per_second == 0) return false;
    const Deadline& deadline = in_.request.deadline;
    if (!conn_.expired() && (deadline.accepts_progress || now < deadline.answer_by())) return false;
    Reserve();
    in_.responder.Reply(Result<RpcReply>(Fail(OverRequestCap(*in_.account))));
    return true;
  }

 private:
  // Keeps the caller waiting, or drops the request.
  bool Expires(Mono now) {
    const bool unwanted = rule_.response_bytes > 0 && conn_.expired();
    if (!unwanted && !server_->stopped && in_.request.deadline.Renew(now)) return false;
    Reserve();
    in_.responder.Drop();
    return true;
  }

  // From now on the connection counts it like any other request.
  void Reserve() {
    const auto conn = conn_.lock();
    if (!conn || std::exchange(reserved_, true)) return;
    if (conn->waiting-- >= kMaxWaiting) conn->room.NotifyAll();
    conn->in_flight_bytes += rule_.response_bytes;
    in_.responder.bytes_ += rule_.response_bytes;
  }

  static Task<> AwaitRoom(std::shared_ptr<Responder::Conn> conn, std::unique_ptr<Queued> queued) {
    Incoming& in = queued->in_;
    if (in.request.deadline.accepts_progress) conn->in_lanes.insert(in.responder.id_);
    in.request.deadline.progress();
    FifoLock::Ticket first = conn->lanes.try_emplace(in.account->user(), conn->env).first->second.Enqueue();
    co_await first.Wait();
    while (!conn->closed && conn->AwaitsResponses()) co_await conn->room.Wait();
    if (conn->Unread()) co_await conn->frames->Drained(kMaxQueuedBytes / 2);
    conn->in_lanes.erase(in.responder.id_);
    in.request.deadline.Restart(conn->env.Now(), 1s);
    if (conn->NearlyFull() && queued->rule_.response_bytes >= MethodRule::kListing) in.lane = std::move(first);
    queued->Reserve();
    if (conn->closed) co_return in.responder.Drop();
    if (const size_t bytes = ReservedMemory(queued->rule_); conn->memory->MayTake(bytes)) {
      conn->memory->Take(bytes);
      in.responder.memory_bytes_ += bytes;
    } else {
      in.lacking_bytes = bytes;
      co_await AwaitMemory(conn.get(), &in);
    }
    FairScheduler* const turns = queued->server_->scheduler;
    turns->Push(in.account, std::move(queued), /*counted=*/true);
  }

  std::shared_ptr<State> server_;
  Incoming in_;
  MethodRule rule_;
  std::weak_ptr<Responder::Conn> conn_ = in_.responder.conn_;
  int64_t queued_bytes_ = static_cast<int64_t>(std::exchange(in_.read_bytes, 0));
  bool reserved_ = false;
};

void RpcServer::State::Dispatch(const std::shared_ptr<State>& self, Responder::Conn& conn, Incoming& in, Mono now) {
  if (!in.account || !in.admitted) return AdmitAndHandle(self, in);
  const bool has_room = !conn.NeedsLane(MethodRule::Of(in.request.method), *in.account);
  if (has_room && self->scheduler->TryStart(*in.account, now)) return Start(self, in, now);
  // A cap may hold requests for long, and renewals must still get through.
  if (in.account->capped_until() > now &&
      (conn.waiting >= kMaxWaiting / 2 || conn.in_flight_bytes >= kMaxInFlightBytes / 2)) {
    return in.responder.Reply(Result<RpcReply>(Fail(OverRequestCap(*in.account))));
  }
  const FairScheduler::Account account = in.account;
  self->scheduler->Push(account, std::make_unique<Queued>(self, conn, std::move(in)));
}

void RpcServer::State::Start(const std::shared_ptr<State>& self, Incoming& in, Mono now) {
  const auto work = std::make_shared<FairScheduler::Work>(*self->scheduler, std::move(in.account), in.request.method);
  in.responder.work_ = work;
  work->held = std::move(in.lane);
  work->Run(now, [&] { AdmitAndHandle(self, in); });
}

void RpcServer::State::AdmitAndHandle(const std::shared_ptr<State>& self, Incoming& in) {
  if (in.admitted && in.waited && self->gate && !PICKET_MUTANT(gate_after_wait)) in.admitted = self->gate(in.request);
  if (in.admitted && self->parsed_gate) in.admitted = self->parsed_gate(in.request);
  if (self->recorder) in.responder.record_ = self->recorder(in.request, in.admitted ? nullptr : &in.admitted.error());
  if (in.request.deadline.timeout == 0ns) return in.responder.Drop();
  if (!in.admitted) return in.responder.Reply(Result<RpcReply>(Fail(in.admitted.error())));
  if (auto load = self->preloader ? self->preloader(in.request) : std::nullopt) {
    return self->env.Spawn(HandleLoaded(self, std::move(*load), std::move(in)));
  }
  Handle(self, in);
}

Task<> RpcServer::State::HandleLoaded(std::shared_ptr<State> self, Task<> load, Incoming in) {
  co_await std::move(load);
  co_await self->env.AwaitTurn();
  const Mono now = self->env.Now();
  if (in.request.deadline.Abandoned(now)) co_return in.responder.Drop();
  in.request.deadline.Restart(now, 1s);
  Handle(self, in);
}

void RpcServer::State::Handle(const std::shared_ptr<State>& self, Incoming& in) {
  if (in.route->ordered) return in.route->ordered(std::move(in.request), std::move(in.responder));
  // The scheduler must know what this request has cost before it starts the next.
  const bool charged = in.responder.work_ != nullptr;
  Task<> task = Run(self, &in.route->parallel, std::move(in.request), std::move(in.responder));
  charged ? self->env.SpawnNow(std::move(task)) : self->env.Spawn(std::move(task));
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

}  // namespace picket
