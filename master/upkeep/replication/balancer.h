// BALANCE: evens out what the replicas of servers take of their space, as long as somebody asks for it.
//
// 1. Each request keeps it going for kPatience: whoever asked and went away, or asked a master that is gone, leaves
//    nothing behind but replicas that count. Nothing of it is durable.
// 2. Chunks that lack replicas go first: nothing is moved while any waits, nor while the master may not repair or
//    delete. Moves take at most half of the copies that the cluster may have under way.
// 3. A move is a copy, judged like any other when it ends (repairer), and the removal of what is too many by the excess
//    remover: never below the goal (balance_plan.h).
// Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "common/env/env.h"
#include "common/rpc/server.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/serving.h"
#include "master/upkeep/replication/balance_plan.h"
#include "master/upkeep/replication/clone_orders.h"
#include "master/upkeep/replication/repair_view.h"
#include "master/upkeep/replication/repairer.h"
#include "proto/operations.pb.h"

namespace picket {

class Balancer {
 public:
  struct Options {
    Nanos tick = 500ms;
    size_t max_copies = 16;
    RepairRules rules;
  };
  Balancer(Env& env, MetaStore& store, const Serving& serving, const RepairView& view, const LocationMap& locations,
           const ServerTable& servers, const Repairer& repairer, CloneOrders& clones, Options options);

  // Before server->Start.
  void Register(RpcServer* server);
  void AddTasks(TaskRunner* tasks);

  static constexpr Nanos kPatience = 30s;
  static constexpr size_t kStep = 256;              // chunks looked at between two turns of the executor
  static constexpr size_t kMaxMoves = 10'000;       // that are not over yet
  static constexpr size_t kFollowedPerTick = 1024;  // of those

 private:
  struct Move {
    ServerId source;
    ServerId target;
    uint64_t length = 0;
    std::optional<Mono> copied;   // when it was seen
    std::optional<Mono> removed;  // from the source
    ChunkId owner;                // the chunk itself, or the one whose fragment it is
  };

  Task<Result<proto::BalanceResponse>> Serve(proto::BalanceRequest request);
  bool Wanted() const { return env_.Now() < wanted_until_; }
  // Why nothing may be moved now; empty: it may.
  std::string Obstacle() const;
  void FollowMoves();
  std::map<ServerId, int64_t> OnTheWay() const;
  size_t CopiesUnderWay() const;
  struct Look {
    RepairServers servers;
    std::map<ServerId, int64_t> on_the_way;
    BalanceWeights weights;
    size_t copies = 0;  // CopiesUnderWay
  };
  Look LookNow() const;
  // Makes it what LookNow would return, now that this move has begun.
  void AddTo(Look* look, const CloneFacts& copy) const;
  bool MayBegin(const Look& look) const;
  // Begins what may be begun; false: every chunk was looked at, and no move makes it better.
  Task<Result<bool>> BeginMoves();
  Result<bool> BeginMove(ChunkId id, ServerId source, const Look& look);
  StepResult Step();

  Env& env_;
  MetaStore& store_;
  const Serving& serving_;
  const RepairView& view_;
  const LocationMap& locations_;
  const ServerTable& servers_;
  const Repairer& repairer_;
  CloneOrders& clones_;
  const Options options_;
  Mono wanted_until_;
  double threshold_ = 0.1;
  uint64_t bytes_per_second_ = 0;
  std::map<ChunkId, Move> moves_;
  ChunkId follow_from_;
  std::map<ServerId, ChunkId> looked_at_;  // of each source, so far
  bool stuck_ = false;                     // the last whole look found no move
  uint64_t moved_ = 0;
  uint64_t moved_bytes_ = 0;
};

}  // namespace picket
