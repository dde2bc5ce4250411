#include "tests/sim/world/etcd.h"

#include <fmt/format.h>

#include <algorithm>

namespace picket::sim {
namespace {

// A call that waits for a leader asks so often, and is dropped after etcd's own time-out.
constexpr Nanos kLeaderPoll = 100ms;
constexpr Nanos kEtcdRequestTimeout = 7s;

}  // namespace

struct SimEtcd::Call {
  enum class Kind : uint8_t { kTxn, kCompact, kStatus, kMemberList };

  // In the caller's frame, and so null once the caller has its result or has died.
  using Waiter = OneShot<Result<KvTxnResult>>;
  void Finish(Result<KvTxnResult> result) {
    if (waiter != nullptr) waiter->Set(std::move(result));
  }

  Kind kind = Kind::kTxn;
  KvTxn txn;
  int64_t compact_revision = 0;
  Node* from = nullptr;
  size_t endpoint = 0;  // kEndpoints: no such endpoint
  Nanos timeout{};
  bool closed = false;  // its Kv is gone
  EtcdFault fault = EtcdFault::kNone;
  Nanos leader_wait{};
  uint64_t number = 0;  // the result of kStatus and kMemberList
  Waiter* waiter = nullptr;
};

class SimEtcd::Client final : public Kv {
 public:
  Client(SimEtcd& etcd, Node& node, size_t endpoint) : etcd_(etcd), node_(node), endpoint_(endpoint) {}
  ~Client() override {
    for (const auto& weak : calls_) {
      if (const auto call = weak.lock()) {
        call->closed = true;
        call->Finish(Closed());
      }
    }
  }

  Task<Result<KvTxnResult>> Txn(const KvTxn& txn, Nanos timeout) override {
    auto call = NewCall(Call::Kind::kTxn, timeout);
    call->txn = txn;
    return Run(&etcd_, std::move(call));
  }
  Task<Status> Compact(int64_t revision, Nanos timeout) override {
    auto call = NewCall(Call::Kind::kCompact, timeout);
    call->compact_revision = revision;
    return RunCompact(&etcd_, std::move(call));
  }
  Task<Result<uint64_t>> UsedBytes(Nanos timeout) override {
    return RunStatus(&etcd_, NewCall(Call::Kind::kStatus, timeout));
  }
  Task<Result<uint64_t>> MemberCount(Nanos timeout) override {
    return RunStatus(&etcd_, NewCall(Call::Kind::kMemberList, timeout));
  }

 private:
  static std::unexpected<Error> Closed() { return Fail(Code::kConnectionLost, "the etcd client was closed"); }

  std::shared_ptr<Call> NewCall(Call::Kind kind, Nanos timeout) {
    auto call = std::make_shared<Call>(Call{.kind = kind, .from = &node_, .endpoint = endpoint_, .timeout = timeout});
    std::erase_if(calls_, [](const auto& weak) { return weak.expired(); });
    calls_.push_back(call);
    return call;
  }

  static Task<Result<KvTxnResult>> Run(SimEtcd* etcd, std::shared_ptr<Call> call) {
    if (call->closed) co_return Closed();
    struct Registration {
      Call& call;
      ~Registration() { call.waiter = nullptr; }
    };
    Call::Waiter waiter(*call->from);
    const Registration registration{*call};
    call->waiter = &waiter;
    const ScopedTimer timer(*call->from, call->timeout,
                            [call] { call->Finish(Fail(Code::kDeadlineExceeded, "no response in time")); });
    if (!call->from->dying()) etcd->Send(call);
    co_return co_await waiter.Wait();
  }
  static Task<Status> RunCompact(SimEtcd* etcd, std::shared_ptr<Call> call) {
    PICKET_CO_TRY(co_await Run(etcd, std::move(call)));
    co_return Status();
  }
  static Task<Result<uint64_t>> RunStatus(SimEtcd* etcd, std::shared_ptr<Call> call) {
    PICKET_CO_TRY(co_await Run(etcd, call));
    co_return call->number;
  }

  SimEtcd& etcd_;
  Node& node_;
  const size_t endpoint_;
  std::vector<std::weak_ptr<Call>> calls_;
};

SimEtcd::SimEtcd(World& world, const EtcdConfig& config) : world_(world), config_(config), rng_(world.Stream("etcd")) {}

std::vector<Endpoint> SimEtcd::endpoints() { return {{"etcd-0", 2379}, {"etcd-1", 2379}, {"etcd-2", 2379}}; }

KvFactory SimEtcd::factory() {
  return [this](Env& env, const Endpoint& at) -> std::unique_ptr<Kv> {
    const std::vector<Endpoint> all = endpoints();
    const auto index = static_cast<size_t>(std::ranges::find(all, at) - all.begin());
    return std::make_unique<Client>(*this, dynamic_cast<Node&>(env), index);
  };
}

void SimEtcd::Send(const std::shared_ptr<Call>& call) {
  call->fault = ChooseFault(*call);
  if (call->fault == EtcdFault::kLostRequest) return;
  world_.After(Between(config_.latency_min, config_.latency_max), [this, call] { Arrive(call); });
}

EtcdFault SimEtcd::ChooseFault(const Call& call) {
  if (tap_ && call.kind == Call::Kind::kTxn) {
    if (const EtcdFault chosen = tap_(*call.from, call.txn); chosen != EtcdFault::kNone) return chosen;
  }
  if (rng_.Chance(config_.lost_request)) return EtcdFault::kLostRequest;
  if (rng_.Chance(config_.lost_response)) return EtcdFault::kLostResponse;
  if (rng_.Chance(config_.late)) return EtcdFault::kLate;
  if (rng_.Chance(config_.applied_but_failed)) return EtcdFault::kAppliedButFailed;
  if (rng_.Chance(config_.failed_then_late)) return EtcdFault::kFailedThenLate;
  return EtcdFault::kNone;
}

void SimEtcd::Arrive(const std::shared_ptr<Call>& call) {
  if (cuts_.contains({call->from->index(), call->endpoint})) return;
  if (call->endpoint == kEndpoints || down_[call->endpoint]) {
    return Respond(call, Fail(Code::kUnavailable, "cannot connect: Connection refused"));
  }
  if (auto& cluster = separated_[call->endpoint]) return LandSeparately(call, *cluster);
  if (HasLeader() && rng_.Chance(config_.leader_loss)) LoseLeader(Between(config_.election_min, config_.election_max));
  // A member refuses calls only once it has noticed that the leader is gone.
  if (!HasLeader() && rng_.Chance(0.5)) return Respond(call, Fail(Code::kUnavailable, "etcdserver: no leader"));
  if (call->fault != EtcdFault::kLate && call->fault != EtcdFault::kFailedThenLate) return Land(call);
  if (call->fault == EtcdFault::kFailedThenLate) Respond(call, Fail(UnknownOutcome()));
  world_.After(Between(0s, config_.late_max), [this, call] { Land(call); });
}

void SimEtcd::Land(const std::shared_ptr<Call>& call) {
  if (!HasLeader()) {
    call->leader_wait += kLeaderPoll;
    if (call->leader_wait > kEtcdRequestTimeout) return Respond(call, Fail(UnknownOutcome()));
    return world_.After(Between(kLeaderPoll / 2, kLeaderPoll * 3 / 2), [this, call] { Land(call); });
  }
  Result<KvTxnResult> result;
  if (call->kind == Call::Kind::kTxn) {
    const bool alarm = store_.alarm();
    result = store_.Txn(call->txn, /*late_quota_check=*/rng_.Chance(0.5));
    if (result) {
      result->cluster_id = cluster_id_;
      result->raft_term = raft_term_;
      for (const Observer& observer : observers_) observer(*call->from, call->txn, *result);
    }
    if (!alarm && store_.alarm()) result = Fail(EtcdStore::NoSpace());
  } else if (call->kind == Call::Kind::kCompact) {
    if (const Status compacted = store_.Compact(call->compact_revision); !compacted) result = Fail(compacted.error());
  } else {
    call->number = call->kind == Call::Kind::kStatus ? store_.used_bytes() : kEndpoints;
  }
  world_.Mix(static_cast<uint64_t>(store_.revision()));
  if (call->fault == EtcdFault::kLostResponse || call->fault == EtcdFault::kFailedThenLate) return;
  if (call->fault == EtcdFault::kAppliedButFailed || down_[call->endpoint]) result = Fail(UnknownOutcome());
  Respond(call, std::move(result));
}

void SimEtcd::LandSeparately(const std::shared_ptr<Call>& call, Separated& cluster) {
  call->number = call->kind == Call::Kind::kStatus ? cluster.store.used_bytes() : 1;
  auto result = cluster.store.Txn(call->txn, /*late_quota_check=*/false);
  if (result) {
    result->cluster_id = cluster.cluster_id;
    result->raft_term = raft_term_;
  }
  Respond(call, std::move(result));
}

void SimEtcd::Respond(const std::shared_ptr<Call>& call, Result<KvTxnResult> result) {
  world_.After(Between(config_.latency_min, config_.latency_max), [this, call, result = std::move(result)]() mutable {
    if (!cuts_.contains({call->from->index(), call->endpoint})) call->Finish(std::move(result));
  });
}

bool SimEtcd::HasLeader() const {
  size_t missing = 0;
  for (size_t i = 0; i < kEndpoints; ++i) missing += down_[i] || separated_[i] ? 1 : 0;
  return world_.now() >= leaderless_until_ && missing < 2;
}

Error SimEtcd::UnknownOutcome() {
  if (rng_.Chance(0.5)) return {Code::kUnavailable, "etcdserver: request timed out"};
  return {Code::kConnectionLost, "connection lost: closed by the peer"};
}

void SimEtcd::FailNextWrites(const Node& from, EtcdFault fault, size_t count) {
  tap_ = [&from, fault, count](Node& sender, const KvTxn& txn) mutable {
    if (&sender != &from || txn.puts.empty() || count == 0) return EtcdFault::kNone;
    --count;
    return fault;
  };
}

void SimEtcd::LoseLeader(Nanos duration) {
  world_.Note(nullptr, LogLevel::kInfo, fmt::format("etcd has no leader for {} ms", duration / 1ms));
  ++raft_term_;
  leaderless_until_ = std::max(leaderless_until_, world_.now() + duration);
}

void SimEtcd::SetDown(size_t endpoint, bool down) {
  world_.Note(nullptr, LogLevel::kInfo, fmt::format("etcd-{} is {}", endpoint, down ? "down" : "up"));
  down_.at(endpoint) = down;
}

void SimEtcd::Cut(const Node& node, size_t endpoint) {
  world_.Note(&node, LogLevel::kInfo, fmt::format("is cut off from etcd-{}", endpoint));
  cuts_.insert({node.index(), endpoint});
}

void SimEtcd::Cut(const Node& node) {
  for (size_t endpoint = 0; endpoint < kEndpoints; ++endpoint) Cut(node, endpoint);
}

void SimEtcd::Heal(const Node& node) {
  world_.Note(&node, LogLevel::kInfo, "reaches etcd again");
  for (size_t endpoint = 0; endpoint < kEndpoints; ++endpoint) cuts_.erase({node.index(), endpoint});
}

void SimEtcd::HealAll() {
  world_.Note(nullptr, LogLevel::kInfo, "etcd's faults end");
  config_.lost_request = config_.lost_response = config_.late = 0;
  config_.applied_but_failed = config_.failed_then_late = config_.leader_loss = 0;
  tap_ = nullptr;
  leaderless_until_ = 0s;
  down_ = {};
  cuts_.clear();
  store_.set_alarm(false);
}

void SimEtcd::Separate(size_t endpoint, EtcdStore store, uint64_t cluster_id) {
  world_.Note(nullptr, LogLevel::kInfo, fmt::format("etcd-{} runs on its own", endpoint));
  separated_.at(endpoint) = Separated{std::move(store), cluster_id};
  ++raft_term_;
}

void SimEtcd::Reunite(size_t endpoint) {
  world_.Note(nullptr, LogLevel::kInfo, fmt::format("etcd-{} joins the others again", endpoint));
  separated_.at(endpoint).reset();
}

void SimEtcd::Restore(EtcdStore snapshot) {
  world_.Note(nullptr, LogLevel::kInfo,
              fmt::format("etcd goes from revision {} to {}", store_.revision(), snapshot.revision()));
  store_ = std::move(snapshot);
}

}  // namespace picket::sim
