#include "common/rpc/master_channel.h"

#include <algorithm>
#include <deque>

#include "common/base/mutation.h"
#include "common/base/release.h"
#include "common/rpc/error_proto.h"
#include "common/rpc/known_masters.h"
#include "common/rpc/release_rule.h"
#include "proto/group.pb.h"

namespace picket {
namespace {

constexpr Nanos kFirstSilence = 100ms;  // before any master was heard, the first address is only a guess
constexpr Nanos kAwaitActiveFor = 2s;
// Doubles with each time-out. Callers that all gave up after the same short time, and connected anew, would keep an
// overloaded master from ever finishing a handshake.
constexpr Nanos kAwaitActiveMargin = 1s;
constexpr Nanos kLongestAwaitActiveMargin = 8s;
constexpr Nanos kLongestRedial = 400ms;
constexpr Nanos kPauseAfterIgnored = 1s;
constexpr Nanos kLeastPause = 2ms;
constexpr Nanos kStrandedAfter = 3s;

}  // namespace

struct MasterChannel::State : std::enable_shared_from_this<State> {
  enum class Probed { kNotYet, kAnswers, kFails };
  struct Peer {
    Endpoint at;
    std::unique_ptr<Channel> probe;  // while a task asks it
    uint64_t nonce = 0;              // of the epoch in which it was last found active
    bool history_lost = false;       // it has refused a call with HISTORY_LOST in that epoch
    Probed probed = Probed::kNotYet;
    std::string denial = {};      // why it denied the last probe, if it did
    uint32_t release = kRelease;  // as it last said in HELLO
    bool configured = false;
    bool removed = false;  // from the group, so it is no longer asked
  };

  explicit State(Env& e) : env(e), changed(e), probe_ended(e) {}

  void Add(const Endpoint& at) {
    auto peer = std::ranges::find(peers, at, &Peer::at);
    if (peer != peers.end()) {
      peer->removed = false;
      return;
    }
    peer =
        std::ranges::find_if(peers, [this](const Peer& p) { return p.removed && !p.probe && &p != &peers[current]; });
    if (peer != peers.end()) {
      *peer = {at, nullptr};
    } else if (peers.size() < 2 * MasterList::kMax) {
      peers.push_back({at, nullptr});
    }
    in_group = in_group || peers.size() > 1;
  }
  template <class Addresses>
  void AddAll(const Addresses& addresses) {
    for (const std::string& address : addresses) {
      if (const auto at = ParseEndpoint(address)) Add(*at);
    }
  }
  bool Asks(size_t peer) const {
    if (peers[peer].removed && peer != current) return false;
    return !closed && in_group && (failed || (peer == current ? always && !timeline : always || silent));
  }
  bool Prefers(size_t peer, const proto::HelloResponse& hello) const;
  void SwitchTo(size_t peer) {
    current = peer;
    ++switches;
    channel = std::make_unique<Channel>(env, peers[peer].at, Channel::Peer::kMaster);
  }
  // Takes over what the process has learned since the last call. Returns whether there was anything.
  bool UseKnownMasters();
  void ReportMembers(size_t peer, const proto::HelloResponse& hello);
  bool IsForeign(size_t peer, const proto::HelloResponse& hello) const;
  // A master up to release 0.6.0 would serve any caller, so the caller applies the rule in its place.
  Status CheckReleaseFor(proto::Method method) const {
    return CheckRelease(method, kRelease, ServerKind::kMaster, peers[current].release);
  }
  void Search();
  void WatchSilence();
  bool Consider(size_t peer, const proto::HelloResponse& hello);
  static Task<Error> CheckDenial(std::shared_ptr<State> self, Error denial, Mono deadline);
  static Task<> Ask(std::shared_ptr<State> self, size_t peer);
  static Task<Result<RpcReply>> Call(std::shared_ptr<State> self, proto::Method method, std::string body,
                                     Payload payload, Nanos timeout);
  static Task<Result<proto::HelloResponse>> Hello(std::shared_ptr<State> self, Nanos timeout);

  Env& env;
  std::deque<Peer> peers;
  size_t current = 0;
  std::unique_ptr<Channel> channel;  // to peers[current]
  uint64_t switches = 0;
  uint64_t known_version = 0;
  uint32_t epoch = 0;                // of the current master; 0: unknown
  std::optional<uint64_t> timeline;  // of that epoch
  std::string cluster;
  std::optional<Error> refusal;
  bool in_group = false;
  bool heard = false;
  bool failed = false;  // the last call was refused with NOT_ACTIVE, or lost its connection
  bool silent = false;
  bool always = false;
  bool closed = false;
  size_t calls = 0;
  Mono quiet_since{};  // while there are calls
  TimerId silence_timer = 0;
  uint64_t found = 0;
  Signal changed;
  Signal probe_ended;
  std::function<void()> on_found;
};

bool MasterChannel::State::UseKnownMasters() {
  const KnownMasters* const known = env.known_masters().get();
  if (known == nullptr || std::exchange(known_version, known->version()) == known->version()) return false;
  if (!cluster.empty() && cluster != known->set().cluster) return false;
  const std::vector<Endpoint>& masters = known->set().masters;
  for (Peer& peer : peers) {
    peer.removed = !peer.configured && std::ranges::count(masters, peer.at) == 0;
    if (peer.removed) peer.probed = Probed::kFails;
  }
  for (const Endpoint& at : masters) Add(at);
  return true;
}

// A chunkserver believes only the master that has proved the cluster secret at its registration.
void MasterChannel::State::ReportMembers(size_t peer, const proto::HelloResponse& hello) {
  if (always || env.known_masters() == nullptr) return;
  MasterSet listed{hello.cluster(), hello.timeline(), hello.epoch().number()};
  for (const std::string& address : hello.members()) {
    if (const auto at = ParseEndpoint(address)) listed.masters.push_back(*at);
  }
  env.known_masters()->Learn(std::move(listed), peers[peer].at);
}

// A stored address may belong to another cluster by now.
bool MasterChannel::State::IsForeign(size_t peer, const proto::HelloResponse& hello) const {
  if (!cluster.empty()) return hello.cluster() != cluster;
  return !peers[peer].configured && known_version != 0 && hello.cluster() != env.known_masters()->set().cluster &&
         !PICKET_MUTANT(stored_master_cluster);
}

void MasterChannel::State::Search() {
  UseKnownMasters();
  for (size_t peer = 0; peer < peers.size(); ++peer) {
    if (!Asks(peer) || peers[peer].probe != nullptr) continue;
    peers[peer].probe = std::make_unique<Channel>(env, peers[peer].at, Channel::Peer::kMaster);
    peers[peer].probed = Probed::kNotYet;
    env.Spawn(Ask(shared_from_this(), peer));
  }
}

void MasterChannel::State::WatchSilence() {
  silence_timer = 0;
  if (calls == 0 || closed) return;
  const Nanos patience = heard ? kSilence : kFirstSilence;
  if (env.Now() >= quiet_since + patience) {
    silent = true;
    quiet_since = env.Now();
    Search();
  }
  silence_timer = env.At(quiet_since + patience, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->WatchSilence();
  });
}

// Whether to leave the current master for another active one. Within one history only a higher epoch is news. After a
// restore two histories may have an active master, and their epochs say nothing.
bool MasterChannel::State::Prefers(size_t peer, const proto::HelloResponse& hello) const {
  const bool newer = hello.epoch().number() > epoch;
  if (PICKET_MUTANT(leave_lost_master)) return newer;
  if (peers[peer].history_lost) return false;
  if (peers[current].history_lost) return always || hello.timeline() > timeline.value_or(0);
  // A chunkserver shows its mark to a master of any other timeline: a later one needs it, and an earlier one stops.
  return newer || (always && timeline && hello.timeline() != *timeline);
}

// Returns false for a response that is of no use, and would be the same if it were asked for again at once.
bool MasterChannel::State::Consider(size_t peer, const proto::HelloResponse& hello) {
  if (hello.role() != "master") return false;
  if (IsForeign(peer, hello)) {
    // A chunkserver that has found no master of its own tries this one, which tells it that it is in the wrong cluster.
    if (always && failed && epoch == 0 && peer != current && !hello.has_not_active()) SwitchTo(peer);
    return false;
  }
  heard = true;
  peers[peer].release = ReleaseOf(hello.software()).value_or(kRelease);
  peers[peer].probed = Probed::kAnswers;
  AddAll(hello.members());
  if (!hello.members().empty()) cluster = hello.cluster();
  if (hello.has_not_active()) {
    refusal = FromProto(hello.not_active());
    in_group = true;
    failed = failed || peer == current;
    Search();
    return true;
  }
  if (std::exchange(peers[peer].nonce, hello.epoch().nonce()) != hello.epoch().nonce() && peer != current) {
    peers[peer].history_lost = false;
  }
  if (peer != current && !failed && !Prefers(peer, hello)) return false;
  epoch = hello.epoch().number();
  timeline = hello.timeline();
  ReportMembers(peer, hello);
  if (peer == current && !failed) return false;
  if (peer != current) SwitchTo(peer);
  failed = silent = false;
  refusal.reset();
  ++found;
  changed.NotifyAll();
  if (on_found) on_found();
  Search();
  return true;
}

Task<> MasterChannel::State::Ask(std::shared_ptr<State> self, size_t peer) {
  proto::AwaitActiveRequest request;
  Nanos margin = kAwaitActiveMargin;
  Mono had_master = self->env.Now();
  for (int failures = 0; self->Asks(peer);) {
    const bool lacks_master = self->failed || (self->silent && !self->channel->connected());
    if (!lacks_master || self->peers[peer].probed != Probed::kAnswers) had_master = self->env.Now();
    request.set_stranded(self->always ? proto::AwaitActiveRequest::CHUNKSERVER : proto::AwaitActiveRequest::CLIENT);
    if (self->env.Now() - had_master < kStrandedAfter) request.clear_stranded();
    const Nanos timeout = std::chrono::milliseconds(request.wait_ms()) + margin;
    auto hello = co_await self->peers[peer].probe->Call<proto::HelloResponse>(proto::AWAIT_ACTIVE, request, timeout);
    if (self->closed) co_return;
    // While the current master is down, this is the only word of why no other will serve this client.
    if (!hello && hello.error().code == Code::kPermissionDenied && !self->refusal) self->refusal = hello.error();
    self->peers[peer].denial = !hello && hello.error().code == Code::kPermissionDenied ? hello.error().message : "";
    request.set_wait_ms(hello ? static_cast<uint32_t>(kAwaitActiveFor / 1ms) : 0);
    const bool timed_out = !hello && hello.error().code == Code::kDeadlineExceeded;
    margin = timed_out ? std::min(2 * margin, kLongestAwaitActiveMargin) : kAwaitActiveMargin;
    failures = hello ? 0 : std::min(failures + 1, 10);
    if (failures != 1) self->peers[peer].probed = Probed::kFails;  // unless Consider finds a master of this cluster
    const bool ignored = hello && !self->Consider(peer, *hello);
    self->probe_ended.NotifyAll();
    // A standby closes its connections when it takes over, so the first failure is tried again at once.
    if (failures > 1) co_await self->env.Sleep(std::min<Nanos>(5ms * (1 << failures), kLongestRedial));
    if (ignored) {
      for (const Mono end = self->env.Now() + kPauseAfterIgnored; self->Asks(peer) && self->env.Now() < end;) {
        const bool failed_before = self->failed;
        co_await self->env.Sleep(kFirstSilence);
        if (self->failed && !failed_before) break;
      }
    }
  }
  self->peers[peer].probe.reset();
}

// A member with an outdated CA, or none, denies everybody. If the other members accept this caller, the denial becomes
// NOT_ACTIVE, so that the call is repeated.
Task<Error> MasterChannel::State::CheckDenial(std::shared_ptr<State> self, Error denial, Mono deadline) {
  State& s = *self;
  const size_t denier = s.current;
  const auto any = [&s](Probed probed) { return std::ranges::count(s.peers, probed, &Peer::probed) > 0; };
  s.failed = true;
  s.Search();
  while (!s.closed && s.failed && any(Probed::kNotYet) && s.env.Now() < deadline) {
    (void)co_await s.probe_ended.WaitFor(std::min<Nanos>(deadline - s.env.Now(), kSilence));
  }
  if (s.closed) co_return denial;
  if (s.current == denier && s.failed && !any(Probed::kAnswers)) {
    // The denier may be faulty as well, which would hide why the others deny this caller.
    for (size_t peer = 0; peer < s.peers.size(); ++peer) {
      const std::string& cause = s.peers[peer].denial;
      if (peer == denier || cause.empty() || denial.message.contains(cause.substr(cause.rfind(':') + 1))) continue;
      denial.message += "; " + cause;
    }
    co_return denial;
  }
  if (s.current == denier) {
    if (!s.failed || !s.refusal || s.peers[denier].probed == Probed::kAnswers) co_return denial;
    // The active master knows of a revocation before the standbys do.
    if (s.channel->connected() && s.refusal->holder == s.peers[denier].at.ToString()) co_return denial;
    denial.message += "; " + s.refusal->message;
  }
  co_return Error(Code::kNotActive, std::move(denial.message));
}

Task<Result<RpcReply>> MasterChannel::State::Call(std::shared_ptr<State> self, proto::Method method, std::string body,
                                                  Payload payload, Nanos timeout) {
  State& s = *self;
  if (s.closed) co_return Fail(Code::kConnectionLost, "the channel to the master was closed");
  if (s.UseKnownMasters()) s.Search();
  if (!s.CheckReleaseFor(method)) {  // it may have been upgraded or replaced since
    PICKET_CO_ASSIGN(hello, co_await Hello(self, timeout));
    if (s.closed) co_return Fail(Code::kConnectionLost, "the channel to the master was closed");
    if (hello.has_not_active()) co_return Fail(FromProto(hello.not_active()));
    PICKET_CO_TRY(s.CheckReleaseFor(method));
  }
  const uint64_t switches = s.switches;
  const Mono deadline = s.env.Now() + timeout;
  const bool known_active = s.channel->connected() && !s.failed && s.epoch != 0;
  if (s.calls++ == 0 && s.in_group) s.quiet_since = s.env.Now();
  if (s.in_group && s.silence_timer == 0) s.WatchSilence();
  auto reply = co_await s.channel->Call(method, std::move(body), std::move(payload), timeout);
  --s.calls;
  if (s.closed) co_return reply;
  const Code code = reply ? Code::kOk : reply.error().code;
  if (code == Code::kPermissionDenied && !known_active && s.peers.size() > 1) {
    if (s.switches != switches) co_return Fail(Code::kNotActive, reply.error().message);
    Error checked = co_await CheckDenial(self, std::move(reply).error(), deadline);
    co_return Fail(std::move(checked));
  }
  if (s.switches != switches) co_return reply;
  s.in_group = s.in_group || code == Code::kNotActive;
  if (!s.in_group) co_return reply;
  const bool lost = code == Code::kHistoryLost && method != proto::WATCH;  // there it is about the cursor
  if (code == Code::kNotActive || !s.channel->connected()) {
    s.failed = true;
    s.Search();
  } else if (code != Code::kDeadlineExceeded) {
    s.quiet_since = s.env.Now();
    s.silent = false;
    if (method != proto::HELLO) {
      s.failed = false;
      s.refusal.reset();
      s.peers[s.current].history_lost = lost;
    }
  }
  if (lost && s.peers.size() > 1) {  // the master that has replaced this one may be among the others
    s.silent = true;
    s.Search();
    (void)co_await s.changed.WaitFor(kSilence);
    if (s.switches != switches) reply.error().code = Code::kNotActive;
  }
  co_return reply;
}

Task<Result<proto::HelloResponse>> MasterChannel::State::Hello(std::shared_ptr<State> self, Nanos timeout) {
  const size_t peer = self->current;
  auto hello =
      co_await Parsed<proto::HelloResponse>(Call(self, proto::HELLO, "", Payload(), timeout), self->peers[peer].at);
  if (hello && !self->closed) self->Consider(peer, *hello);
  co_return hello;
}

MasterChannel::MasterChannel(Env& env, const MasterList& masters) : state_(std::make_shared<State>(env)) {
  for (const Endpoint& at : masters.all()) state_->Add(at);
  for (State::Peer& peer : state_->peers) peer.configured = true;
  state_->channel = std::make_unique<Channel>(env, state_->peers.front().at, Channel::Peer::kMaster);
}

MasterChannel::~MasterChannel() {
  state_->closed = true;
  if (state_->silence_timer != 0) state_->env.Cancel(state_->silence_timer);
  state_->channel.reset();
  for (State::Peer& peer : state_->peers) peer.probe.reset();
}

const Endpoint& MasterChannel::endpoint() const { return state_->peers[state_->current].at; }
bool MasterChannel::connected() const { return state_->channel->connected(); }
bool MasterChannel::heard() const { return state_->heard; }
const Error* MasterChannel::last_refusal() const { return state_->refusal ? &*state_->refusal : nullptr; }
uint64_t MasterChannel::found() const { return state_->found; }

std::string MasterChannel::Describe() const {
  std::string text;
  for (const State::Peer& peer : state_->peers) {
    if (!peer.removed) text += (text.empty() ? "" : ",") + peer.at.ToString();
  }
  return text;
}

Error MasterChannel::Garbled(const Endpoint& from) {
  return {Code::kCorrupt, "the response of " + from.ToString() + " does not parse"};
}

Task<Result<RpcReply>> MasterChannel::Call(proto::Method method, std::string body, Payload payload, Nanos timeout) {
  return State::Call(state_, method, std::move(body), std::move(payload), timeout);
}

Task<Result<proto::HelloResponse>> MasterChannel::Hello(Nanos timeout) { return State::Hello(state_, timeout); }

void MasterChannel::Learn(const std::vector<std::string>& members, uint32_t epoch) {
  state_->heard = true;
  if (std::exchange(state_->epoch, epoch) != epoch) state_->timeline.reset();
  state_->AddAll(members);
  state_->Search();
}

Task<> MasterChannel::Pause(Nanos delay, uint64_t since) {
  const std::shared_ptr<State> state = state_;
  if (state->in_group && state->found == since) {
    (void)co_await state->changed.WaitFor(delay);
  } else {
    co_await state->env.Sleep(state->in_group ? kLeastPause : delay);
  }
}

void MasterChannel::WatchAlways(std::string cluster, std::function<void()> on_found) {
  state_->always = true;
  state_->cluster = std::move(cluster);
  state_->on_found = std::move(on_found);
}

}  // namespace picket
