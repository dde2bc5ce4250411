// The simulated etcd: one EtcdStore behind three endpoints, without Raft. A call travels to its endpoint, takes effect
// in one atomic step, and travels back. Overlapping calls land in any order, also after their caller has timed out or
// died.
//
// The endpoints are not nodes of the world, so World::Cut and World::HealAll do not affect them. All draws come from
// the world's stream "etcd". Calls on their way refer to this object: do not run the world after destroying it.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "common/env/kv.h"
#include "tests/sim/world/etcd_store.h"
#include "tests/sim/world/node.h"

namespace picket::sim {

// What happens to one call.
enum class EtcdFault : uint8_t {
  kNone,
  kLostRequest,       // not applied; the caller times out
  kLostResponse,      // applied; the caller times out
  kLate,              // applied up to `late_max` later, whether or not the caller still waits
  kAppliedButFailed,  // applied; the caller gets kUnavailable or kConnectionLost
  kFailedThenLate,    // the caller gets such an error at once; applied up to `late_max` later
};

struct EtcdConfig {
  // Each way.
  Nanos latency_min = 100us;
  Nanos latency_max = 2ms;
  Nanos late_max = 5s;
  // The chance of each fault, for each call.
  double lost_request = 0;
  double lost_response = 0;
  double late = 0;
  double applied_but_failed = 0;
  double failed_then_late = 0;
  // The chance that a call finds the leader gone, for a time between these two.
  double leader_loss = 0;
  Nanos election_min = 1s;
  Nanos election_max = 7s;
};

class SimEtcd {
 public:
  static constexpr size_t kEndpoints = 3;
  static constexpr uint64_t kClusterId = 0xe7cd;

  explicit SimEtcd(World& world, const EtcdConfig& config = {});
  SimEtcd(const SimEtcd&) = delete;
  SimEtcd& operator=(const SimEtcd&) = delete;

  // "etcd-0:2379" and so on. Any other address refuses connections.
  static std::vector<Endpoint> endpoints();
  // The Env that is passed to it must be a Node of this world.
  KvFactory factory();

  EtcdConfig& config() { return config_; }
  // For checkers, and for the quota: store().set_quota_bytes(), store().set_alarm().
  EtcdStore& store() { return store_; }

  // Chooses the fault of each transaction as it is sent. With kNone the rates of the configuration apply.
  using Tap = std::function<EtcdFault(Node& from, const KvTxn& txn)>;
  void SetTap(Tap tap) { tap_ = std::move(tap); }
  // The next `count` transactions with a put that `from` sends get this fault. Replaces the tap.
  void FailNextWrites(const Node& from, EtcdFault fault, size_t count = 1);
  // Told of each transaction as the store executes it, whatever its caller will hear. `from` may have died since.
  using Observer = std::function<void(Node& from, const KvTxn& txn, const KvTxnResult& result)>;
  void AddObserver(Observer observer) { observers_.push_back(std::move(observer)); }

  // For this long, calls fail with "no leader", or wait and land after the election.
  void LoseLeader(Nanos duration);
  // An endpoint that is down refuses connections. With two down there is no quorum, and so no leader.
  void SetDown(size_t endpoint, bool down);
  // Requests and responses between the node and one endpoint, or all of them, are lost.
  void Cut(const Node& node, size_t endpoint);
  void Cut(const Node& node);
  void Heal(const Node& node);
  // Ends all of the above, zeroes the fault rates, removes the tap and disarms the quota alarm.
  void HealAll();

  // A restored or emptied etcd gives out the same revisions again. Calls on their way land in the new store.
  EtcdStore Snapshot() const { return store_; }
  void Restore(EtcdStore snapshot);
  void Empty() { Restore(EtcdStore()); }
  void SetClusterId(uint64_t id) { cluster_id_ = id; }
  // The endpoint becomes a cluster of one member, with a store of its own that observers do not see; and joins again.
  void Separate(size_t endpoint, EtcdStore store, uint64_t cluster_id);
  void Reunite(size_t endpoint);

 private:
  class Client;
  struct Call;
  struct Separated {
    EtcdStore store;
    uint64_t cluster_id = 0;
  };

  void Send(const std::shared_ptr<Call>& call);
  EtcdFault ChooseFault(const Call& call);
  void Arrive(const std::shared_ptr<Call>& call);
  void Land(const std::shared_ptr<Call>& call);
  void LandSeparately(const std::shared_ptr<Call>& call, Separated& cluster);
  void Respond(const std::shared_ptr<Call>& call, Result<KvTxnResult> result);
  bool HasLeader() const;
  Error UnknownOutcome();
  Nanos Between(Nanos low, Nanos high) { return Nanos(rng_.Range(low.count(), high.count())); }

  World& world_;
  EtcdConfig config_;
  Rng rng_;
  EtcdStore store_;
  Tap tap_;
  std::vector<Observer> observers_;
  Nanos leaderless_until_{};
  std::array<bool, kEndpoints> down_{};
  std::array<std::optional<Separated>, kEndpoints> separated_;
  uint64_t cluster_id_ = kClusterId;
  uint64_t raft_term_ = 1;
  std::set<std::pair<uint32_t, size_t>> cuts_;  // node and endpoint
};

}  // namespace picket::sim
