// Has chunks that are being written go on without servers that are to go, or to be away: the master asks for a grant
// itself, as the writer would. The new set is made of what is in service, filled up with joiners; the writer's old
// token is refused, it asks for the grant and goes on from there. So also a writer that is idle holds nobody up.
// In the same way, a chunk that stays open with too few replicas, such as that of a log, gets new ones.
// The joiners first prefetch the chunk, so that the writer waits only for the bytes written since.
//
// 1. Nothing is begun while an attempt on the chunk is under way, or a recovery of its file.
// 2. Bounded in number; a chunk that failed is left alone for a while, because each attempt fences its writer.
// Runs on the master's executor.
#pragma once

#include <map>
#include <set>

#include "common/env/env.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/serving.h"
#include "master/writing/files/session_table.h"
#include "master/writing/leases/grant.h"
#include "master/writing/leases/standing_grant.h"

namespace picket {

class OpenMover {
 public:
  OpenMover(Env& env, ChunkTable& chunks, const SessionTable& sessions, const ServerTable& servers,
            StandingGrants& standing, Granter& granter, Orders& orders)
      : env_(env), chunks_(chunks), sessions_(sessions), servers_(servers), standing_(standing), granter_(granter),
        orders_(orders) {}

  // Begins to move that unsealed chunk, in the background, if it may be done now.
  void Move(ChunkId chunk);
  // Looks at all open chunks every kScanPeriod, and moves those that lacked replicas at the scan before too. Most chunks
  // are sealed sooner, and are then re-replicated without interrupting a writer.
  void AddTasks(TaskRunner* tasks);

  static constexpr Nanos kScanPeriod = 60s;
  static constexpr size_t kMaxInFlight = 8;
  static constexpr size_t kMaxRemembered = 10'000;
  static constexpr Nanos kRetryAfter = 15s;
  static constexpr Nanos kTime = 60s;  // for one grant

 private:
  // What to ask for, if it may be asked for now.
  std::optional<Granter::Ask> Plan(ChunkId chunk) const;
  // It has fewer live members than its replication factor, all of them are intact, and another server can join.
  bool CanGainReplica(const record::Chunk& record) const;
  // Chooses the servers that are to join, and returns those that have prefetched the chunk.
  Task<std::vector<ServerId>> PrepareJoiners(ChunkId chunk);
  // None if the members and `staying` are enough, or no other server is fit.
  ServerId NextJoiner(ChunkId chunk, std::vector<ServerId> staying, std::vector<ServerId> failed) const;
  // An error names the joiner or the source, or no server if there is no point in going on.
  Task<Status> Prefetch(ChunkId chunk, ServerId joiner);
  static Task<> Run(OpenMover* self, ChunkId chunk);
  StepResult Replenish(const TaskContext& task);

  Env& env_;
  ChunkTable& chunks_;
  const SessionTable& sessions_;
  const ServerTable& servers_;
  StandingGrants& standing_;
  Granter& granter_;
  Orders& orders_;
  std::set<ChunkId> under_replicated_;  // at the last scan
  std::set<ChunkId> in_flight_;
  std::map<ChunkId, Mono> not_before_;
};

}  // namespace picket
