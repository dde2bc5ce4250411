// Has replicas that count for nothing deleted, which is: put into quarantine, in the background and at a
// bounded rate (design §5, F13): stale ones, corrupt ones, and those of chunks that nobody has a record of.
//
// 1. Nothing is deleted on the first suspicion: a replica must have been so for `settle`, long enough for the
//    stragglers of a recovery to be finished (D8); one of an unknown chunk for `orphan_grace`, and its id must be
//    one that this history may have handed out, and neither reserved for a writer nor being made.
// 2. Goal first: enough replicas count without it, and each of them is reported by its server in its present
//    session (baidu/bfs#193). Of an unsealed chunk: every member is clean and live, and they are enough.
// 3. Never while an attempt may be under way (minted above current) or the file is in recovery; never a member;
//    never a replica that counts, or is between two sets; never one ahead of this history (D14).
// 4. Per chunk one victim at a time: while its order may be under way, only the same one is ordered again.
// 5. What was true is looked at again right before the order leaves.
// A replica that cannot go yet is left where it is, served to nobody.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/upkeep/gc/delete_orders.h"
#include "master/writing/files/session_table.h"
#include "master/writing/write/reserved_chunks.h"

namespace picket {

class StaleCollector {
 public:
  struct Options {
    Nanos interval = 10s;
    Nanos settle = 60s;
    Nanos orphan_grace = 1h;
  };
  StaleCollector(Env& env, ChunkTable& chunks, SessionTable& sessions, const ChunkView& view, LocationMap& locations,
                 const ReservedChunks& reserved, DeleteOrders& deletes, Options options)
      : env_(env),
        chunks_(chunks),
        sessions_(sessions),
        view_(view),
        locations_(locations),
        reserved_(reserved),
        deletes_(deletes),
        options_(options) {}

  void AddTasks(TaskRunner* tasks);
  // Looks at the orphans that repair has met, at the known suspects, at chunks whose replicas differ, and at all.
  // Each of these walks goes on from where it ended before, for at most kMaxPerPass chunks, or until steps that found
  // nothing have taken kFruitlessTime.
  Task<Status> Pass(const TaskContext& task);

  static constexpr size_t kStep = 256;             // chunks looked at between two turns
  static constexpr size_t kMaxPerPass = 100'000;
  static constexpr Nanos kFruitlessTime = 25ms;
  static constexpr size_t kMaxSuspects = 1'000'000;  // the walks find the others again
  static constexpr Nanos kStuckAfter = 1h;           // beyond its grace

 private:
  struct Suspect {
    InstanceId instance;
    Version version;
    Mono since;
    bool told = false;  // that it is corrupt, or ahead, and cannot go
  };
  using Suspects = std::map<std::pair<ChunkId, ServerId>, Suspect>;

  // What it would be worth if no order were under way.
  Worth Judge(ChunkId chunk, const record::Chunk* record, Replica replica) const;
  // `next` returns up to kStep chunks above the given one. `ordered`: the chunks that this pass has dealt with.
  Task<Status> Walk(const TaskContext& task, std::function<std::vector<ChunkId>(ChunkId)> next, ChunkId* after,
                    std::set<ChunkId>* ordered);
  std::vector<ChunkId> TakeOrphans();
  std::vector<ChunkId> NextSuspects(ChunkId after) const;
  // Suspects that cannot be deleted get only half of the table, so that they never keep the others out.
  bool HasPlace(bool known, bool stuck) const;
  // Notes the suspects of one chunk and adds the victim that is due.
  Status Look(ChunkId chunk, std::vector<Victim>* due);
  // Whether it may go, but for how long it has been suspect.
  bool MayGo(ChunkId chunk, const record::Chunk* record, const Replica& replica) const;
  bool EnoughWithout(ChunkId chunk, const record::Chunk& record) const;

  Env& env_;
  ChunkTable& chunks_;
  SessionTable& sessions_;
  const ChunkView& view_;
  LocationMap& locations_;
  const ReservedChunks& reserved_;
  DeleteOrders& deletes_;
  const Options options_;
  // Where the walks go on.
  ChunkId suspects_after_;
  ChunkId irregular_after_;
  ChunkId after_;
  Suspects suspects_;  // of what is reported, the part that counts for nothing
};

}  // namespace picket
