// Takes away replicas that a chunk has beyond its goal: its server came back after others were copied, or its goal
// was lowered (design §5).
//
// 1. A chunk must have had too many for `settle`: servers come and go. That wait ends for a copy that keeps a
//    lacking fragment from its only target, and for all while a repair lacks room (I1044).
// 2. Right before the order leaves the plan is made again, from what is true then: the goal is met without the
//    victim by replicas whose live servers reported them in their present session, no attempt is under way, and no
//    other replica of the chunk is being deleted.
//    The whole replicas of a coded chunk wait only for kSettleWhole, and go together, each after its own check.
// 3. Never while the master may not delete: in safe mode, or when its history is lost.
// 4. If fewer than three replicas are to stay, one of them is read in full first: the victim may be the only intact
// one. Which one goes is the plan's matter (repair_plan.h). Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>

#include "common/env/env.h"
#include "master/chunks/servers/verify_order.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/upkeep/gc/delete_orders.h"
#include "master/upkeep/replication/repair_view.h"

namespace picket {

class ExcessRemover {
 public:
  struct Options {
    Nanos tick = 1s;
    Nanos settle = 60s;
    RepairRules rules;
  };
  ExcessRemover(Env& env, const RepairView& view, const LocationMap& locations, DeleteOrders& deletes, Orders& orders,
                const ServerTable& servers, Options options)
      : env_(env),
        view_(view),
        locations_(locations),
        deletes_(deletes),
        orders_(orders),
        servers_(servers),
        options_(std::move(options)),
        verified_(env) {}

  // A look at the chunk found one too many; or found none.
  void Note(ChunkId chunk, bool whole_of_coded = false);
  void Forget(ChunkId chunk) { due_.erase(chunk); }
  // The chunk's removal is due now.
  void Hurry(ChunkId chunk);
  // All removals are due, in the next pass.
  void HurryAll();
  void AddTasks(TaskRunner* tasks);

  // The chunks whose removal is due, among the first kStep.
  BackgroundTasks::Backlog MeasureBacklog() const;
  uint64_t removed() const { return removed_; }

  static constexpr size_t kMaxNoted = 100'000;  // the pass finds the others again
  static constexpr size_t kStep = 256;
  static constexpr size_t kMaxAtOnce = 8;         // whole replicas of one chunk
  static constexpr uint32_t kUnverifiedFrom = 3;  // the replication factor: a salvage repairs scattered damage
  static constexpr size_t kMaxVerified = 8;       // chunks at once
  // Longer than a heartbeat, in which a server would report a new fragment that it has lost already.
  static constexpr Nanos kSettleWhole = 5s;

 private:
  struct Choice {
    Victim victim;
    bool whole_of_coded = false;
    std::vector<SealedReplica> to_verify = {};  // one of these must be intact; empty: none has to be read
  };
  // The victim that is due, as the tables show it now.
  std::optional<Choice> Choose(ChunkId chunk) const;
  // True: the next victim need not wait.
  Task<bool> Remove(const TaskContext& task, ChunkId chunk, std::set<ServerId> intact = {});
  Task<> VerifyAndRemove(const TaskContext& task, SealedReplica survivor, std::set<ServerId> intact);
  StepResult Pass(const TaskContext& task);

  Env& env_;
  const RepairView& view_;
  const LocationMap& locations_;
  DeleteOrders& deletes_;
  Orders& orders_;
  const ServerTable& servers_;
  const Options options_;
  std::multiset<ChunkId> verifying_;
  Signal verified_;
  std::map<ChunkId, Mono> due_;  // when each has had too many for long enough
  uint64_t removed_ = 0;
  bool hurry_all_ = false;
  uint64_t looked_at_ = 0;  // chunks that were due
};

}  // namespace picket
