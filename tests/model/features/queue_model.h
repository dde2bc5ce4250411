// The queue of a lock (I693, I694): two readers and two writers that each want it once and may pause while they wait,
// and a master that forgets the queue in a fail-over. Timers are assumed to outlast the delays of running clients.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct QueueRules {
  int queue_order = 1;     // nobody passes an earlier waiter with which it conflicts
  int queue_regroups = 1;  // a new master lets the waiters return before it serves one
  int queue_expires = 1;   // a silent waiter loses its place
  int queue_asks = 1;      // the lock goes only to a waiter that asks again, and not to its long poll
};
inline constexpr Field<QueueRules> kQueueRules[] = {
    {"queue_order", &QueueRules::queue_order},
    {"queue_regroups", &QueueRules::queue_regroups},
    {"queue_expires", &QueueRules::queue_expires},
    {"queue_asks", &QueueRules::queue_asks},
};

struct QueueState {
  // kForgotten: by a fail-over. kExpired: by its own silence.
  enum class Phase : uint8_t { kNew, kQueued, kForgotten, kExpired, kHolds, kDone };
  struct Client {
    Phase phase = Phase::kNew;
    uint8_t position = 0;
    bool paused = false;
  };
  std::array<Client, 4> clients = {};  // the first two are readers
  uint8_t arrivals = 0;
  uint8_t arrivals_at_failover = 0;

  uint64_t Hash() const { return HashBytes(*this); }
};

class QueueModel {
 public:
  using State = QueueState;
  using Step = NamedStep<QueueState>;

  explicit QueueModel(QueueRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State&, const Step& step) const { return step.violation; }
  std::string CheckQuiet(const State& state) const;
  std::string Describe(const State& state) const;

 private:
  bool MayTake(const State& state, size_t client) const;
  // The steps that will happen in the end, even if paused clients never resume.
  void Progress(const State& state, size_t client, std::vector<Step>* out) const;

  const QueueRules rules_;
};

}  // namespace picket::model
