// Sees servers off that operators have taken out of service: counts what needs them still, has open chunks go on
// without them, and says when one may be stopped. Sealed chunks are the repairer's work, which counts no replica of a
// server that leaves.
//
// 1. "Decommissioned" is said, durably, only after a whole walk over what the server has, or may have, found nothing
//    that needs it (departure_plan.h), in one session of it; and while, in the very turn in which it is said, no open
//    chunk has it as a member.
// 2. From the moment a server is not in service it joins no set and gets no new chunk, also by what was under way
//    (MayBeMember): so what a walk has passed does not come to need the server behind its back.
// 3. Maintenance that has lasted its time is ended here.
// Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "common/env/sync.h"
#include "master/chunks/servers/server_duties.h"
#include "master/chunks/state/location_map.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/upkeep/replication/open_mover.h"
#include "master/upkeep/replication/repair_view.h"

namespace picket {

class Departures {
 public:
  static constexpr const char* kTaskName = "decommissioning";

  struct Options {
    Nanos tick = 500ms;
    RepairRules rules;
  };
  struct Held {
    ChunkId chunk;
    std::string reason;
  };
  // What one walk found that needs the server.
  struct Progress {
    uint64_t chunks = 0;
    uint64_t bytes = 0;
    uint64_t open = 0;                  // of them, unsealed
    uint32_t highest_goal = 0;          // of the sealed ones that are replicated
    uint32_t most_fragments = 0;        // of the coded ones
    std::vector<Held> held;             // the first kMaxHeld
    size_t without_room = 0;            // of those, the ones whose copy no server has room for
    std::optional<Mono> no_room_since;  // that has been true of all, and none has been copied
    uint64_t session = 0;               // of the server, at the begin; 0: not registered
    int64_t duty_since = 0;             // the duty that it was counted for
  };

  Departures(Env& env, MetaStore& store, const RepairView& view, const LocationMap& locations,
             const ServerTable& servers, const SessionTable& sessions, ServerDuties& duties, OpenMover& mover,
             Options options);

  void AddTasks(TaskRunner* tasks);
  // Somebody changed a duty.
  void Wake() { wake_.NotifyAll(); }
  // Of the last whole walk for its present duty; null: there is none yet.
  const Progress* ProgressOf(ServerId server) const;

  static constexpr size_t kStep = 256;  // chunks looked at between two turns of the executor
  static constexpr size_t kMaxHeld = 100;
  static constexpr int kPauses = 4;  // between two walks, as long as the last took, that many times
  // After walks that counted the same as the ones before, the pause is at least this for each chunk that they read.
  static constexpr Nanos kRestPerChunk = 500us;
  static constexpr Nanos kLongestRest = 30min;

 private:
  Task<Status> Tick(const TaskContext& task);
  Nanos PauseAfter(Nanos walk) const;
  Task<Status> EndMaintenance(const TaskContext& task);
  Task<Result<Progress>> Count(ServerId server);
  void Look(ServerId server, ChunkId chunk, const std::optional<record::Chunk>& found, const RepairServers& servers,
            Progress* progress) const;
  // In steps, until `visit` returns false.
  Task<> VisitOpenChunks(std::function<bool(ChunkId)> visit);
  // False only if no unsealed chunk has it as a member in the step in which this returns. A writer may reopen a chunk
  // behind the walk and keep the server as a member, so every batch that is staged meanwhile is observed too.
  Task<Result<bool>> IsWrittenTo(ServerId server);
  void Observe(const Batch& batch);
  Task<Status> LetGo(const TaskContext& task, ServerId server, Progress progress);
  uint64_t SessionOf(ServerId server) const;
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  const RepairView& view_;
  const LocationMap& locations_;
  const ServerTable& servers_;
  const SessionTable& sessions_;
  ServerDuties& duties_;
  OpenMover& mover_;
  const Options options_;
  std::map<ServerId, Progress> progress_;
  ServerId unwritten_;    // the server that IsWrittenTo is asked about, until an open chunk is seen on it
  size_t looked_at_ = 0;  // chunks, in this tick
  bool changed_ = false;  // a count of this tick differs from the one before
  Signal wake_;
};

}  // namespace picket
