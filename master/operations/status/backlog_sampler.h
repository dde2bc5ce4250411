// Tells BackgroundTasks regularly how much work waits for the tasks that can fall behind without failing. It also
// keeps the census recent, from which some of the figures come. Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "common/obs/background_tasks.h"
#include "master/chunks/state/safe_mode.h"
#include "master/operations/health/chunk_census.h"
#include "master/upkeep/coding/conversion_status.h"
#include "master/upkeep/replication/departures.h"
#include "master/upkeep/replication/repairer.h"
#include "master/writing/files/session_table.h"

namespace picket {

class BacklogSampler {
 public:
  static constexpr Nanos kPeriod = 30s;
  static constexpr const char* kRepair = "repair";
  static constexpr const char* kDecommissioning = "decommissioning";
  static constexpr const char* kLeaseRecovery = "lease recovery";
  static constexpr const char* kGarbageCollection = "garbage collection";
  static constexpr const char* kConversion = "erasure coding conversion";

  struct Sources {
    const Serving& serving;
    const SafeMode& safe_mode;
    const ServerTable& servers;
    const SessionTable& sessions;
    const Repairer& repairer;
    const Departures& departures;
    const ConversionStatus& conversions;
    ChunkCensus& census;
  };
  BacklogSampler(Env& env, const Sources& sources, BackgroundTasks& tasks) : env_(env), in_(sources), tasks_(tasks) {}

  // For a task that measures its own backlog.
  using Measure = std::function<Result<BackgroundTasks::Backlog>()>;
  void Watch(const std::string& task, Measure measure) { measures_[task] = std::move(measure); }

  Task<> Run();

 private:
  void Sample();
  void Note(const std::string& task, BackgroundTasks::Backlog backlog);

  Env& env_;
  const Sources in_;
  BackgroundTasks& tasks_;
  std::map<std::string, Measure> measures_;
};

}  // namespace picket
