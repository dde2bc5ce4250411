// Finds the chunks that are not as their policy asks, and hands them to the ConversionPool.
//
// 1. A pass walks the tree of each directory in keys::kCodingPolicies in bounded steps. It leaves out the trash, and
//    subdirectories with a policy of their own, which have their own row.
// 2. That table may list more directories than have a policy. A pass removes the rows of deleted ones.
// 3. The pause after a pass grows with what it examined. No pass is made while nothing has changed and nothing waits.
// 4. A directory whose policy has just changed is walked at once, beside the pass.
// 5. Where the pauses are long, files that are closed or renamed meanwhile do not wait for the next pass.
// Nothing is stored about a pass: the next master begins its own. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "common/env/env.h"
#include "common/env/step_pacer.h"
#include "common/env/sync.h"
#include "master/chunks/servers/server_table.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/upkeep/coding/closed_files.h"
#include "master/upkeep/coding/coding_lacks.h"
#include "master/upkeep/coding/conversion.h"
#include "master/upkeep/coding/conversion_pool.h"
#include "master/upkeep/coding/conversion_status.h"
#include "master/upkeep/coding/data_changes.h"

namespace picket {

class PolicyWalker {
 public:
  static constexpr const char* kTaskName = "erasure coding conversion";

  // `interval`: the shortest pause between two passes.
  PolicyWalker(Env& env, MetaStore& store, const DataChanges& changes, const Namespace& names,
               const ServerTable& servers, const Conversion& conversion, ConversionPool& pool, ConversionStatus& status,
               Nanos interval)
      : env_(env),
        store_(store),
        names_(names),
        servers_(servers),
        conversion_(conversion),
        pool_(pool),
        status_(status),
        interval_(interval),
        changes_(changes),
        closed_(env, store),
        changed_(env) {}

  void AddTasks(TaskRunner* tasks);
  void OnPolicyChanged(InodeId directory);

  static constexpr size_t kStep = 256;  // entries and chunks between two yields
  static constexpr Nanos kYield = 5ms;
  static constexpr Nanos kPausePerRow = 1ms;
  static constexpr Nanos kLongestPause = 1h;
  static constexpr size_t kMaxChanged = 1024;  // further directories are left to the next pass

 private:
  struct Tally {
    explicit Tally(Env& env) : pacer(env, kStep) {}

    StepPacer pacer;
    uint64_t examined = 0;
    uint64_t waiting = 0;
    std::string lack;
    CodingLacks lacks;  // since the last yield
  };

  Task<Status> WalkClosed();
  // False if nothing is to be done for the file now. One that is only too young is queued again.
  Result<bool> IsDue(InodeId file, Tally* tally);
  Task<Status> Pass(const TaskContext& task, Tally* tally);
  Task<Status> WalkTree(InodeId directory, Tally* tally);
  // The directory, unless there is nothing to do in it.
  Result<std::optional<Resolved>> TopOf(InodeId directory, Tally* tally) const;
  Task<Status> WalkFile(InodeId file, Tally* tally);
  Task<> Pace(Tally* tally, size_t rows);
  Task<> ShowPause();
  StepResult Step(const TaskContext& task);
  Task<Status> PassIfChanged(const TaskContext& task);
  StepResult WalkChanged();

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  const ServerTable& servers_;
  const Conversion& conversion_;
  ConversionPool& pool_;
  ConversionStatus& status_;
  const Nanos interval_;
  const DataChanges& changes_;
  ClosedFiles closed_;
  std::set<InodeId> to_walk_;
  Signal changed_;
  std::optional<uint64_t> settled_at_;  // the count of changes at which a pass left nothing for later
  std::optional<Mono> next_pass_;       // if the last one was so large that it is followed by a longer pause
  Status passed_;                       // of the last pass
};

}  // namespace picket
