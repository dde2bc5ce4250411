#include "common/rpc/client.h"

#include "common/base/mutation.h"
#include "common/base/release.h"
#include "common/base/rng.h"
#include "common/env/volume.h"
#include "common/rpc/call_observer.h"
#include "common/rpc/congestion.h"
#include "common/rpc/error_proto.h"
#include "common/rpc/liveness.h"
#include "common/rpc/message_bytes.h"
#include "common/rpc/methods.h"
#include "common/rpc/sparse_payload.h"
#include "common/rpc/transfer_watch.h"

namespace picket {

// One connection and the calls on it. Once closed it stays closed; the channel makes another.
class Channel::Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(Env& env, Endpoint to, std::unique_ptr<FrameConn> frames, std::shared_ptr<LivenessMonitor> monitor)
      : env_(env), to_(std::move(to)), frames_(std::move(frames)), monitor_(std::move(monitor)) {
    // Close detaches the monitor, and the channel closes a connection before it lets go of it.
    monitor_->Attach({[this] { return OldestMonitored(); }, [this](Nanos silence) { FailMonitored(silence); }});
  }

  bool open() const { return open_; }
  bool local() const { return frames_->Local(); }
  bool on_local_socket() const { return frames_->OnLocalSocket(); }
  // It should be made anew with the present credentials, and nothing would be lost by that.
  bool replaceable() const { return pending_.empty() && frames_->Outdated(); }

  // Registers `call`, then sends; the call is done at once when that is impossible.
  static void Send(const std::shared_ptr<Connection>& self, PendingCall* call, proto::Method method, std::string body,
                   Payload payload, Nanos timeout, ProgressReport progress);
  // The call's owner has gone; a reply to it will be late, and dropped.
  void Forget(uint64_t id) {
    auto it = pending_.find(id);
    if (it == pending_.end()) return;
    env_.Cancel(it->second.timer);
    if (auto* observer = env_.call_observer()) observer->Cancelled(it->second.call);
    pending_.erase(it);
  }
  void Close(const std::string& why, bool on_purpose = false);
  static Task<> Read(std::shared_ptr<Connection> self);

 private:
  struct Pending {
    PendingCall* call = nullptr;
    TimerId timer = 0;
    Nanos timeout{};
    Mono sent{};
    bool monitored = false;
    bool transfer = false;
    uint64_t request_end = 0;  // see TransferWatch::Sent
    Mono moved{};              // when its bytes last did
    Mono progressed{};         // the timeout counts from here
    ProgressReport progress;
  };

  void Finish(uint64_t id, Result<RpcReply>&& result) {
    auto it = pending_.find(id);
    if (it == pending_.end()) return;
    env_.Cancel(it->second.timer);
    if (auto* observer = env_.call_observer()) observer->Ended(it->second.call, result ? nullptr : &result.error());
    it->second.call->result_.Set(std::move(result));
    pending_.erase(it);
  }
  TimerId TimeOutAt(Mono when, uint64_t id);
  void TimeOut(uint64_t id);
  void WatchTransfers();
  void SampleTransfers();
  void NoteResponse(const proto::RpcHeader& header);
  void Extend(Pending* pending, Mono progressed, bool moved = true);
  void CountTimeOut();
  std::optional<Mono> OldestMonitored() const;
  void FailMonitored(Nanos silence);

  Env& env_;
  const Endpoint to_;
  const std::unique_ptr<FrameConn> frames_;
  const std::shared_ptr<LivenessMonitor> monitor_;
  std::map<uint64_t, Pending> pending_;
  TransferWatch watch_;
  bool watching_ = false;  // a sample is scheduled
  uint64_t last_id_ = 0;
  int timeouts_in_row_ = 0;
  bool peer_accepts_sparse_ = false;
  bool open_ = true;
};

// What a channel's calls share; they may outlive the channel.
struct Channel::State {
  State(Env& e, Endpoint t, Peer p) : env(e), to(std::move(t)), peer(p) {}

  // One attempt to connect, shared by every call that needs it.
  struct Attempt {
    explicit Attempt(Env& e) : ended(e) {}
    Signal ended;
    std::optional<Status> outcome;
    void End(Status s) {
      if (outcome) return;
      outcome = std::move(s);
      ended.NotifyAll();
    }
  };

  bool connected() const { return connection && connection->open() && !connection->replaceable(); }
  void Disconnect(const std::string& why) {
    if (auto dying = std::move(attempt)) dying->End(Fail(Code::kConnectionLost, to.ToString() + ": " + why));
    if (auto dying = std::move(connection)) dying->Close(why, /*on_purpose=*/true);
  }
  static Task<> Dial(std::shared_ptr<State> self, std::shared_ptr<Attempt> mine, Nanos timeout);
  // `patient`: congestion extends the timeout.
  static Task<Status> Connect(std::shared_ptr<State> self, Nanos timeout, bool patient);
  Nanos Allowance() const { return Congestion::Of(env).Allowance(to, env.Now()); }
  std::unique_ptr<PendingCall> Start(proto::Method method, std::string body, Payload payload, Nanos timeout,
                                     ProgressReport progress);

  Env& env;
  const Endpoint to;
  const Peer peer;
  const std::shared_ptr<LivenessMonitor> monitor = std::make_shared<LivenessMonitor>(env, to);
  std::shared_ptr<Connection> connection;
  std::shared_ptr<Attempt> attempt;
  bool destroyed = false;
};

namespace {

constexpr Nanos kSlowHandshake = 500ms;
constexpr Nanos kAfterSlowHandshake = 8s;

std::string Milliseconds(Nanos d) { return std::to_string(d / 1ms) + " ms"; }

}  // namespace

// ---- Connection ------------------------------------------------------------------------------------

void Channel::Connection::Send(const std::shared_ptr<Connection>& self, PendingCall* call, proto::Method method,
                               std::string body, Payload payload, Nanos timeout, ProgressReport progress) {
  if (!self->open_) {
    call->result_.Set(Fail(Code::kConnectionLost, "not connected to " + self->to_.ToString()));
    return;
  }
  if (payload.size() > MaxRequestPayload(method) || body.size() > kMaxFrameHeader - kRpcHeaderRoom) {
    call->result_.Set(Fail(Code::kInvalidArgument, proto::Method_Name(method) + " to " + self->to_.ToString() +
                                                       " is too large: " + std::to_string(body.size()) + " + " +
                                                       std::to_string(payload.size()) + " bytes"));
    return;
  }
  if (self->frames_->QueuedBytes() > kMaxSendQueueBytes && progress.sink.expired()) {
    call->result_.Set(Fail(Code::kUnavailable, "the send queue to " + self->to_.ToString() + " is full"));
    return;
  }
  const uint64_t id = ++self->last_id_;
  call->connection_ = self;
  call->id_ = id;
  if (auto* observer = self->env_.call_observer()) observer->Began(call, self->to_, method);

  proto::RpcHeader header;
  header.set_id(id);
  header.set_method(method);
  header.set_release(kRelease);
  // Rounded up: 0 would mean that no time is left.
  header.set_timeout_ms(static_cast<uint32_t>(std::clamp<int64_t>((timeout + 999999ns) / 1ms, 1, UINT32_MAX)));

  const Mono now = self->env_.Now();
  const MethodRule rule = MethodRule::Of(method);
  const bool monitored = rule.Has(MethodRule::kProbed) && !PICKET_MUTANT(liveness_probe);
  const bool transfer = rule.Has(MethodRule::kTransfer) && !PICKET_MUTANT(deadline_follows_progress);
  header.set_accepts_progress(transfer);
  if (rule.Has(MethodRule::kTransfer)) {
    header.set_accepts_sparse(true);
    if (self->peer_accepts_sparse_) OmitZeros(self->env_, &header, &payload);
  }
  Frame frame(WithBody(header, body), std::move(payload));
  const uint64_t request_end = self->watch_.Sent(frame.header.size() + frame.payload.size());
  self->pending_.emplace_hint(self->pending_.end(), id,
                              Pending{call, self->TimeOutAt(now + timeout, id), timeout, now, monitored, transfer,
                                      request_end, now, now, std::move(progress)});
  if (monitored) self->monitor_->Sent();
  if (transfer || monitored) self->WatchTransfers();
  // A peer that answers without reading would see what the memory holds later. These go only to whom the master names.
  if (rule.Has(MethodRule::kSpliced)) frame.receipt = id;
  if (!self->frames_->Send(std::move(frame))) self->Close("the connection broke");
}

void Channel::Connection::WatchTransfers() {
  if (std::exchange(watching_, true)) return;
  env_.At(env_.Now() + TransferWatch::kPeriod, [weak = weak_from_this()] {
    if (const auto connection = weak.lock()) connection->SampleTransfers();
  });
}

void Channel::Connection::SampleTransfers() {
  watching_ = false;
  if (pending_.empty()) return;
  watch_.Sample(env_.Now(), frames_->UnacknowledgedBytes(), frames_->ReceivedBytes());
  Congestion& congestion = Congestion::Of(env_);
  if (!PICKET_MUTANT(congestion_shared)) congestion.Note(2 * watch_.TricklePace(), env_.Now());
  const Nanos expected_pause = std::max(watch_.ExcusedPause(), congestion.Allowance(to_, env_.Now()));
  const Nanos excused = PICKET_MUTANT(slow_connection_may_pause) ? 0ns : expected_pause;
  bool oldest = true;
  for (auto& [id, pending] : pending_) {
    if (!pending.transfer && !pending.monitored) continue;
    if (pending.transfer && watch_.Progressed(pending.sent, pending.request_end)) pending.moved = watch_.since();
    if (pending.sent < watch_.since() && watch_.since() <= pending.moved + excused) {
      Extend(&pending, watch_.since(), watch_.since() <= pending.moved + watch_.ExcusedPause());
      // A full link may lose probes. Later requests prove nothing: the kernel of a stopped peer accepts them too.
      if (oldest) monitor_->Heard();
    }
    oldest = false;
    WatchTransfers();
  }
}

void Channel::Connection::NoteResponse(const proto::RpcHeader& header) {
  watch_.FrameEnded(frames_->ReceivedBytes());
  if (header.accepts_sparse()) peer_accepts_sparse_ = true;
  if (header.congestion_ms() != 0) Congestion::Of(env_).NoteAt(to_, header.congestion_ms() * 1ms, env_.Now());
  if (!watching_) return;
  if (const auto call = pending_.find(header.id()); call != pending_.end()) watch_.Answered(call->second.sent);
  for (const uint64_t id : header.progress_of()) {
    const auto call = pending_.find(id);
    if (call == pending_.end()) continue;
    watch_.Answered(call->second.sent);
    if (call->second.transfer) Extend(&call->second, env_.Now());
  }
}

void Channel::Connection::Extend(Pending* pending, Mono progressed, bool moved) {
  if (progressed <= pending->progressed) return;
  pending->progressed = progressed;
  if (moved) {
    pending->progress();
  } else if (const auto sink = pending->progress.sink.lock()) {
    sink->OnExcusedPause(pending->progress.id);
  }
  if (auto* observer = env_.call_observer()) observer->Progressed();
}

TimerId Channel::Connection::TimeOutAt(Mono when, uint64_t id) {
  // One that is due may be on its way when the call ends.
  return env_.At(when, [weak = weak_from_this(), id] {
    if (auto connection = weak.lock()) connection->TimeOut(id);
  });
}

void Channel::Connection::TimeOut(uint64_t id) {
  const auto call = pending_.find(id);
  if (call == pending_.end()) return;
  const Nanos timeout = call->second.timeout;
  if (const Mono deadline = call->second.progressed + timeout; env_.Now() < deadline) {
    call->second.timer = TimeOutAt(deadline, id);
    return;
  }
  Finish(id, Fail(Code::kDeadlineExceeded, "no answer from " + to_.ToString() + " within " + Milliseconds(timeout)));
  CountTimeOut();
}

std::optional<Mono> Channel::Connection::OldestMonitored() const {
  for (const auto& [id, pending] : pending_) {
    if (pending.monitored) return pending.sent;
  }
  return std::nullopt;
}

void Channel::Connection::FailMonitored(Nanos silence) {
  const Error error(Code::kDeadlineExceeded, "no answer from " + to_.ToString() + " within " + Milliseconds(silence) +
                                                 ", not even to a probe: it is stopped or unreachable");
  for (auto next = pending_.begin(); next != pending_.end();) {
    const auto call = next++;
    if (call->second.monitored) Finish(call->first, Fail(error));
  }
  CountTimeOut();
}

void Channel::Connection::CountTimeOut() {
  // The peer's machine may have gone without a word (power loss): only a new connection can tell.
  if (++timeouts_in_row_ >= kMaxTimeoutsInRow) Close("several calls in a row got no answer");
}

void Channel::Connection::Close(const std::string& why, bool on_purpose) {
  if (!open_) return;
  open_ = false;
  monitor_->Detach();
  frames_->Close();
  auto lost = std::exchange(pending_, {});
  for (auto& [id, pending] : lost) {
    env_.Cancel(pending.timer);
    Error error(Code::kConnectionLost, "connection to " + to_.ToString() + " lost: " + why);
    if (auto* observer = env_.call_observer()) {
      on_purpose ? observer->Cancelled(pending.call) : observer->Ended(pending.call, &error);
    }
    pending.call->result_.Set(Fail(std::move(error)));
  }
}

Task<> Channel::Connection::Read(std::shared_ptr<Connection> self) {
  proto::RpcHeader header;  // its memory serves every answer
  while (true) {
    auto frame = co_await self->frames_->Recv();
    if (!self->open_) co_return;
    if (!frame) {
      self->Close(frame.error().message);
      co_return;
    }
    if (!TakeHeader(&frame->header, &header) || !header.response() ||
        !RestoreZeros(self->env_, header, &frame->payload) || frame->payload.size() > kMaxFramePayload) {
      self->Close("the peer sent something that is not a response");
      co_return;
    }
    self->timeouts_in_row_ = 0;
    self->monitor_->Heard();
    self->NoteResponse(header);
    if (!header.progress_of().empty()) continue;
    self->frames_->Delivered(header.id());
    if (header.has_error()) {
      self->Finish(header.id(), Fail(FromProto(header.error())));
    } else {
      RpcReply reply(std::move(frame->header), std::move(frame->payload));
      reply.file = std::move(frame->file);
      self->Finish(header.id(), std::move(reply));
    }
  }
}

// ---- connecting ------------------------------------------------------------------------------------

Task<> Channel::State::Dial(std::shared_ptr<State> self, std::shared_ptr<Attempt> mine, Nanos timeout) {
  CallObserver* const observer = self->env.call_observer();
  if (observer != nullptr) observer->Began(mine.get(), self->to, CallObserver::kConnect);
  Net& net = self->env.net();
  const Mono begun = self->env.Now();
  auto connect = self->peer == Peer::kMaster ? net.ConnectToMaster(self->to, timeout) : net.Connect(self->to, timeout);
  auto frames = co_await std::move(connect);
  // An observer that has been removed during the wait may be gone.
  if (observer != nullptr && observer == self->env.call_observer()) {
    observer->Ended(mine.get(), frames ? nullptr : &frames.error());
  }
  // Disconnect, or the channel's end, has given this attempt up: `frames` closes.
  if (self->attempt != mine) co_return;
  self->attempt.reset();
  if (!frames) {
    mine->End(Fail(frames.error()));
    co_return;
  }
  // A slow handshake is the first sign of a full link that a new process gets.
  const Mono now = self->env.Now();
  if (now - begun >= kSlowHandshake) Congestion::Of(self->env).NoteSlowHandshake(self->to, std::min(4 * (now - begun), kAfterSlowHandshake), now);
  self->connection = std::make_shared<Connection>(self->env, self->to, std::move(*frames), self->monitor);
  self->env.Spawn(Connection::Read(self->connection));
  mine->End({});
}

Task<Status> Channel::State::Connect(std::shared_ptr<State> self, Nanos timeout, bool patient) {
  const Mono deadline = self->env.Now() + timeout;
  std::string cause;
  while (!self->connected()) {
    if (self->destroyed) co_return Fail(Code::kConnectionLost, "the channel to " + self->to.ToString() + " was closed");
    const Nanos left = deadline + (patient ? self->Allowance() : 0ns) - self->env.Now();
    if (left <= 0ns) {
      co_return Fail(Code::kDeadlineExceeded,
                     "no connection to " + self->to.ToString() + " within " + Milliseconds(timeout) + cause);
    }
    // Its own attempt ends a moment earlier, because only that knows what it has waited for.
    const Nanos margin = self->attempt ? 0ns : std::min<Nanos>(left / 50, 50ms);
    const Mono until = self->env.Now() + left;
    if (!self->attempt) {
      if (const auto old = std::move(self->connection)) old->Close("it is replaced");
      self->attempt = std::make_shared<Attempt>(self->env);
      self->env.Spawn(Dial(self, self->attempt, left - margin));
    }
    auto attempt = self->attempt;
    const bool ended = co_await attempt->ended.WaitFor(left);
    if (!ended || *attempt->outcome) continue;
    const Error& error = attempt->outcome->error();
    // Another caller's shorter patience is not ours.
    if (error.code != Code::kDeadlineExceeded) co_return *attempt->outcome;
    cause = error.message.contains(self->to.ToString()) ? "" : " (" + error.message + ")";
    if (margin > 0ns) co_await self->env.Sleep(std::clamp<Nanos>(until - self->env.Now(), 0ns, margin));
  }
  co_return Status();
}

std::unique_ptr<PendingCall> Channel::State::Start(proto::Method method, std::string body, Payload payload,
                                                   Nanos timeout, ProgressReport progress) {
  auto call = std::unique_ptr<PendingCall>(new PendingCall(env));
  if (connection) {
    Connection::Send(connection, call.get(), method, std::move(body), std::move(payload), timeout, std::move(progress));
  } else {
    call->result_.Set(Fail(Code::kConnectionLost, "not connected to " + to.ToString()));
  }
  return call;
}

// ---- Channel ---------------------------------------------------------------------------------------

Channel::Channel(Env& env, Endpoint to, Peer peer) : state_(std::make_shared<State>(env, std::move(to), peer)) {}

Channel::~Channel() {
  state_->destroyed = true;
  state_->Disconnect("the channel was closed");
}

const Endpoint& Channel::endpoint() const { return state_->to; }
bool Channel::connected() const { return state_->connected(); }
bool Channel::local() const { return connected() && state_->connection->local(); }
bool Channel::on_local_socket() const { return connected() && state_->connection->on_local_socket(); }
void Channel::Disconnect() { state_->Disconnect("disconnected"); }

Task<Status> Channel::Connect(Nanos timeout) {
  state_->monitor->SetProbeTimeout(timeout);
  return State::Connect(state_, timeout, /*patient=*/true);
}

std::unique_ptr<PendingCall> Channel::Start(proto::Method method, std::string body, Payload payload, Nanos timeout,
                                            ProgressReport progress) {
  return state_->Start(method, std::move(body), std::move(payload), timeout, std::move(progress));
}

Task<Result<RpcReply>> Channel::Call(proto::Method method, std::string body, Payload payload, Nanos timeout,
                                     ProgressReport progress) {
  return CallOn(state_, method, std::move(body), std::move(payload), timeout, std::move(progress));
}

Task<Result<RpcReply>> Channel::CallOn(std::shared_ptr<State> state, proto::Method method, std::string body,
                                       Payload payload, Nanos timeout, ProgressReport progress) {
  Mono deadline = state->env.Now() + timeout;
  if (!state->connected()) {
    // The attempt to connect serves as the probe.
    const Nanos silence = LivenessMonitor::kProbeAfter + state->monitor->ProbeTimeout();
    const MethodRule rule = MethodRule::Of(method);
    const bool patient = rule.liveness != MethodRule::kTimed;
    const Nanos to_connect = rule.Has(MethodRule::kProbed) ? std::min(timeout, silence) : timeout;
    PICKET_CO_TRY(co_await State::Connect(state, to_connect, patient));
    if (patient) deadline = std::min(deadline + state->Allowance(), state->env.Now() + timeout);
  }
  const Nanos left = deadline - state->env.Now();
  const auto call = state->Start(method, std::move(body), std::move(payload), left, std::move(progress));
  co_return co_await call->result_.Wait();
}

Error Channel::DoesNotParse(const State& state) {
  return Error(Code::kCorrupt, "the response of " + state.to.ToString() + " does not parse");
}

// ---- PendingCall -----------------------------------------------------------------------------------

PendingCall::~PendingCall() {
  if (connection_) connection_->Forget(id_);
}

Task<Result<RpcReply>> PendingCall::Wait() { co_return co_await result_.Wait(); }

// ---- ChannelPool -----------------------------------------------------------------------------------

std::shared_ptr<Channel> ChannelPool::Get(const Endpoint& to, uint64_t stream) {
  // Hashed: the IDs of the chunks that one server leads may all have the same remainder.
  return Find({to, to.server, Rng(stream).Below(std::min(env_.io_threads(), kMaxChannelsPerPeer))});
}

void ChannelPool::Disconnect(const Endpoint& to) {
  for (size_t i = 0; i < kMaxChannelsPerPeer; ++i) {
    if (const auto it = channels_.find({to, to.server, i}); it != channels_.end()) it->second.channel->Disconnect();
  }
}

std::shared_ptr<Channel> ChannelPool::Find(const Key& key) {
  if (auto it = channels_.find(key); it != channels_.end()) {
    by_use_.splice(by_use_.end(), by_use_, it->second.place);
    return it->second.channel;
  }
  // Idle channels keep their connections, and must leave descriptors for everything else.
  constexpr size_t kMinChannels = 16;
  if (channels_.size() >= kMinChannels &&
      channels_.size() >= std::min<uint64_t>(OpenFileLimit(&env_.fs()) / 8, kMaxChannels)) {
    auto victim = std::find_if(by_use_.begin(), by_use_.end(),
                               [this](const Key& k) { return channels_.at(k).channel.use_count() == 1; });
    if (victim == by_use_.end()) victim = by_use_.begin();
    channels_.erase(*victim);
    by_use_.erase(victim);
  }
  auto channel = std::make_shared<Channel>(env_, std::get<Endpoint>(key), peer_);
  channels_.emplace(key, Entry{channel, by_use_.insert(by_use_.end(), key)});
  return channel;
}

}  // namespace picket
