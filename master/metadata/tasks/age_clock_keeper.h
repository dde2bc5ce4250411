// Keeps the row of the AgeClock, from which the next master continues (I1076). The row goes along with other batches,
// so it is at most a second behind any stamp. An idle master saves it once a minute. Runs on the master's executor.
#pragma once

#include <optional>

#include "master/metadata/store/age_clock.h"
#include "master/metadata/tasks/task_runner.h"

namespace picket {

class AgeClockKeeper {
 public:
  AgeClockKeeper(Env& env, MetaStore& store, AgeClock::Options options);

  // After the store's activation, and before anything is stamped.
  Status Load();
  void AddTasks(TaskRunner* tasks);
  void Put(Batch* batch);

 private:
  // For metadata that have no row yet.
  record::AgeClock FirstRow() const;
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  const AgeClock::Options options_;
  const Nanos idle_period_;
  bool loaded_ = false;
  std::optional<Mono> saved_;
};

}  // namespace picket
