// Orders to copy a sealed replica to another server, a bounded number at a time (design §5, F14).
//
// 1. At most one per chunk; at most `max` at a time. How many a server takes part in is the plan's matter.
// 2. Each has a deadline, from the bytes to copy and the rate that a copy must make; the server is told to end what
//    is late or not wanted any more, and the late answer finds nobody: answers are matched by attempt.
// 3. An order names version, length and digest of the record. The copy bears that version, whatever its source has
//    by then.
// 4. A fragment is copied or rebuilt under the entry of its chunk. A rebuild counts as a copy from each of its inputs.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "common/env/env.h"
#include "master/chunks/servers/orders.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/upkeep/replication/repair_plan.h"

namespace picket {

struct Clone {
  ChunkId chunk;
  AttemptId attempt;
  CloneFacts facts;
  bool in_place = false;
  Mono begun;

  // The ID of the replica that it makes.
  ChunkId output() const { return facts.fragment ? facts.fragment : chunk; }
};

class CloneOrders {
 public:
  struct Options {
    size_t max = 32;                       // in the cluster; 0: nothing is copied
    uint64_t bytes_per_second = 64 << 20;  // of one copy; 0: no limit
  };
  using Ended = std::function<void(const Clone& clone, Result<proto::CloneReplicaResponse> answer)>;

  CloneOrders(Env& env, ServerTable& servers, Orders& orders, Options options)
      : env_(env), servers_(servers), orders_(orders), options_(options) {}

  // Is called once for every order that was not cancelled, when it has ended. Before the first Start.
  void OnEnd(Ended ended) { ended_ = std::move(ended); }

  bool full() const { return under_way_.size() >= options_.max; }
  // False: one of the servers has gone, or a copy of the chunk is under way.
  bool Start(const ChunkView& view, ChunkId chunk, const record::Chunk& record, const RepairPlan& plan);
  // Forgets it, and has its target end it.
  void Cancel(ChunkId chunk);
  // Orders::CheckCopy.
  Result<const Server*> Check(const Clone& clone, const proto::CloneReplicaResponse& answer) const {
    return orders_.CheckCopy(clone.facts.target, answer, {clone.facts.version, clone.facts.length, clone.facts.digest});
  }
  const std::map<ChunkId, Clone>& under_way() const { return under_way_; }
  const Clone* Find(ChunkId chunk) const;
  // Sets copies_out and copies_in of every server.
  void CountInto(RepairServers* servers) const;
  // Adds one copy to those counts.
  static void CountInto(RepairServers* servers, const CloneFacts& copy);

 private:
  template <class Request>
  static Task<> Run(CloneOrders* self, Clone clone, proto::Method method, Request request, Nanos timeout);
  void End(const Clone& clone);

  Env& env_;
  ServerTable& servers_;
  Orders& orders_;
  const Options options_;
  Ended ended_;
  std::map<ChunkId, Clone> under_way_;
};

}  // namespace picket
