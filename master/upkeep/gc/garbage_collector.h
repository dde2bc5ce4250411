// Has the replicas of garbage chunks deleted, in the background (delete_orders), and forgets the chunks.
//
// 1. The record goes when no server is known to have a replica, and every live server has reported and
//    was heard from since the chunk was seen as garbage for long enough that a late create shows.
//    It does not wait for a server that repair has given up, unless that is in maintenance. If the server returns,
//    it reports all its replicas again, and those of forgotten chunks are orphans.
//    The fragments of a coded chunk become garbage only then (ChunkTable::Forget).
// 2. In safe mode nothing is ordered, and no record goes.
// 3. Replicas of other chunks, and of none, are the stale collector's.
// Runs on the master's executor.
#pragma once

#include <map>
#include <vector>

#include "common/env/env.h"
#include "master/chunks/servers/server_table.h"
#include "master/chunks/state/chunk_table.h"
#include "master/chunks/state/chunk_view.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/upkeep/gc/delete_orders.h"

namespace picket {

class GarbageCollector {
 public:
  static constexpr const char* kTaskName = "garbage collection";

  struct Options {
    Nanos interval = 2s;
    // A chunk is garbage for at least that long before its record goes: more than a create order and two
    // heartbeats take.
    Nanos settle = 20s;
    // After an activation no record goes for that long: servers that were away come back with replicas.
    Nanos dead_after = 60s;
  };
  GarbageCollector(Env& env, ChunkTable& chunks, ServerTable& servers, LocationMap& locations,
                   const ChunkView& view, DeleteOrders& deletes, Options options)
      : env_(env),
        activated_(env.Now()),
        chunks_(chunks),
        servers_(servers),
        locations_(locations),
        view_(view),
        deletes_(deletes),
        options_(options) {}

  void AddTasks(TaskRunner* tasks);
  // One pass over the garbage: orders what is due, forgets what is gone.
  StepResult Pass(const TaskContext& task);

  static constexpr size_t kStep = 256;               // garbage chunks looked at between two turns
  static constexpr size_t kMaxRemembered = 500'000;  // the settle time of others begins when there is room

 private:
  using FirstSeen = std::map<ChunkId, Mono>;

  // What is due of one chunk; true when its record may go. Otherwise it is added to `still`, if there is room.
  // `heard`: EveryoneHeardAt.
  bool Look(const ChunkRow& garbage, Mono heard, std::vector<Victim>* due, FirstSeen* still) const;
  bool IsGivenUp(ServerId server, const record::Chunk& garbage) const;
  // The oldest last contact with a server that is not dead. Mono::min() if one has not reported, or none is registered.
  Mono EveryoneHeardAt() const;
  Task<Status> Forget(const TaskContext& task, std::vector<ChunkId> gone);

  Env& env_;
  const Mono activated_;
  ChunkTable& chunks_;
  ServerTable& servers_;
  LocationMap& locations_;
  const ChunkView& view_;
  DeleteOrders& deletes_;
  const Options options_;
  FirstSeen first_seen_;  // of the garbage there is
  Mono resumed_;          // after the last pause: what was seen before counts as not seen
};

}  // namespace picket
