// Tells the runner regularly how much work waits for the tasks that can fall behind without failing. It also
// keeps the census recent, from which some of the figures come. Runs on the master's executor.
#pragma once

#include "master/metadata/tasks/task_runner.h"
#include "master/operations/health/chunk_census.h"
#include "master/upkeep/coding/conversion_status.h"
#include "master/upkeep/replication/departures.h"
#include "master/upkeep/replication/repairer.h"
#include "master/writing/files/session_table.h"

namespace picket {

class BacklogSampler {
 public:
  static constexpr Nanos kPeriod = 30s;

  struct Sources {
    const ServerTable& servers;
    const SessionTable& sessions;
    const Repairer& repairer;
    const Departures& departures;
    const ConversionStatus& conversions;
    ChunkCensus& census;
  };
  BacklogSampler(Env& env, const Sources& sources) : env_(env), in_(sources) {}

  void AddTasks(TaskRunner* tasks);

 private:
  void Sample(TaskRunner* tasks);
  StepResult Step(TaskRunner* tasks);

  Env& env_;
  const Sources in_;
};

}  // namespace picket
