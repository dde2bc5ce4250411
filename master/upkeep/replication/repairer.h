// Brings every sealed chunk back to its goal (design §5, GFS §4.3): finds what lacks replicas, has the most urgent
// copied first, gives up what is not wanted any more, and plans anew when a source or target is lost.
//
// 1. A chunk is looked at when something is noticed of it (attention.h), when a server of it has been dead for the
//    grace or has reported in a new session, and by a pass over all records in bounded steps, which misses nothing.
//    A pass runs at full speed when it is the only way to find something: the first one, for servers that were gone
//    before the start, and the one after the queue has overflowed.
// 2. Nothing is copied while the master may not repair (safe mode, history lost), nor before servers had the time
//    to register in which a silent one would have been given up.
// 3. What was true is looked at again right before an order leaves, regularly while it is under way, and when
//    its answer comes: a copy counts only if the record is still the one that was copied (F14).
// 4. Copies are bounded in the cluster, from and to each server, and in time; failures are tried again later and
//    later, elsewhere if there is an elsewhere.
// 5. A fragment is looked at as a part of its chunk, which has the entry in the queue.
// Excess replicas are the excess remover's.
// Runs on the master's executor.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <span>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/serving.h"
#include "master/upkeep/replication/clone_orders.h"
#include "master/upkeep/replication/excess_remover.h"
#include "master/upkeep/replication/failed_salvages.h"
#include "master/upkeep/replication/repair_queue.h"
#include "master/upkeep/replication/repair_view.h"

namespace picket {

class Repairer {
 public:
  static constexpr const char* kTaskName = "repair";

  struct Options {
    Nanos tick = 1s;
    Nanos pass_pause = 10s;   // between two passes over all records
    Nanos first_after = 90s;  // since the start: a server not seen by then counts as missed
    RepairRules rules;
  };
  struct Counts {
    uint64_t done = 0;
    uint64_t failed = 0;
    uint64_t cancelled = 0;
    uint64_t bytes = 0;
    uint64_t rebuilt = 0;  // the fragments among `done` that were not copied but computed
    uint64_t rebuilt_bytes = 0;
  };

  Repairer(Env& env, MetaStore& store, const Serving& serving, RepairView& view, LocationMap& locations,
           ServerTable& servers, CloneOrders& clones, ExcessRemover& excess, Options options);

  void AddTasks(TaskRunner* tasks);

  const RepairQueue& queue() const { return queue_; }
  const Counts& counts() const { return counts_; }
  // A salvage has read all copies of the chunk that are there now, and some block is intact in none of them.
  bool IsBeyondSalvage(ChunkId chunk) const { return failed_salvages_.Contains(chunk); }
  // "running", or what keeps it from it.
  std::string State() const;
  // What is left of the time that servers have to register, during which nothing is copied.
  Nanos StartsIn() const;

  static constexpr size_t kStep = 256;  // chunks looked at between two turns of the executor
  static constexpr size_t kMaxPassPerTick = 4096;
  static constexpr size_t kIdlePassPerTick = 1024;  // while all that is queued is blocked
  static constexpr size_t kMaxWalkPerTick = 65'536;
  static constexpr size_t kMaxTriedPerTick = 256;
  static constexpr size_t kCheckedPerPeriod = 1024;  // copies under way, in a quarter of a tick
  static constexpr Nanos kLookBehindEvery = 20ms;    // at most, at as many more of the queue
  static constexpr Nanos kBlockedRetry = 10s;
  static constexpr Nanos kFirstBackoff = 1s;
  static constexpr Nanos kMaxBackoff = 60s;

 private:
  static constexpr TaskEffect kEffect = TaskEffect::kCopiesReplicas;

  // As a server was at the last tick.
  struct Known {
    uint64_t session = 0;
    bool reported = false;
    bool missed = false;
    Duty duty = Duty::kInService;
  };
  struct Walk {
    ServerId server;
    ChunkId after;
  };
  struct FastPass {
    Mono begun;
    uint64_t chunks = 0;
  };

  bool MayRepair() const;
  Task<Status> Tick();
  // Begins walks over the chunks of servers that went, that came back with a new report, or whose duty changed.
  void WatchServers(const RepairServers& now);
  // Judges up to kStep copies above `*after`, which moves on. True: that was all.
  bool CheckClones(ChunkId* after);
  Task<Status> LookAtHints();
  Task<Status> WalkOn();
  Task<Status> PassOn();
  void BeginFastPass();
  Status Look(ChunkId chunk, const RepairServers& servers, bool blocks_client = false);
  void LookAt(ChunkId chunk, const record::Chunk& record, const RepairServers& servers, bool blocks_client = false);
  RepairRules RulesFor(ChunkId chunk) const;
  Task<Status> StartCopies();
  Status StartCopiesOf(std::span<const ChunkId> candidates);
  void OnEnd(const Clone& clone, Result<proto::CloneReplicaResponse> answer);
  // kSuperseded: it does not count. From here no wait.
  Status Complete(const Clone& clone, const proto::CloneReplicaResponse& answer);
  void GiveUp(ChunkId chunk, const std::string& why);
  Task<> CancelCopies();
  StepResult Step();

  Env& env_;
  MetaStore& store_;
  const Serving& serving_;
  RepairView& view_;
  LocationMap& locations_;
  ServerTable& servers_;
  CloneOrders& clones_;
  ExcessRemover& excess_;
  const Options options_;
  const Mono started_;
  RepairQueue queue_;
  FailedSalvages failed_salvages_;
  Counts counts_;
  std::map<ServerId, Known> known_;  // at most ServerTable::kMaxServers
  std::deque<Walk> walks_;           // one per server at most
  Mono check_clones_at_;
  ChunkId pass_after_;
  Mono next_pass_;
  Mono look_behind_at_;
  bool passed_once_ = false;
  std::optional<FastPass> fast_pass_;
  Signal wake_;  // a copy has ended
};

}  // namespace picket
