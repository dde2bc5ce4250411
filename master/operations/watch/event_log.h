// Table `j` as a whole: how far back it reaches, how large it is, and the removal of its oldest rows.
//
// Every event after compacted_revision() is in the table. That revision rises in the batch that removes rows.
// Runs on the master's executor.
#pragma once

#include <cstdint>

#include "common/env/env.h"
#include "master/metadata/store/meta_store.h"
#include "master/metadata/tasks/task_runner.h"

namespace picket {

class EventLog {
 public:
  struct Options {
    Nanos retention;
    uint64_t retention_bytes = 0;
  };
  EventLog(Env& env, MetaStore& store, Options options);

  // Right after the store's activation. For metadata of an earlier format, it stages that events begin now.
  Status Load(DutyHandle duty);
  // Removes the rows that are beyond the retention.
  void AddTasks(TaskRunner* tasks);

  uint64_t compacted_revision() const { return compacted_; }

  static constexpr size_t kRowsPerScan = 16;  // a row can have as many bytes as a commit group
  static Error DamagedRow(std::string_view key);

 private:
  Result<bool> ReadCounters();  // false if the metadata have none yet
  // Stages the removal of a bounded number of rows. True: more may be due.
  Result<bool> TrimSome(DutyHandle duty);
  StepResult Step(const TaskContext& task);

  Env& env_;
  MetaStore& store_;
  const Options options_;
  uint64_t compacted_ = 0;
  uint64_t bytes_ = 0;
  int64_t oldest_ns_ = 0;  // the time of the oldest row when it was last read
};

}  // namespace picket
