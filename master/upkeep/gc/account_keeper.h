// Gives an account (quotas.h) to each large tree that waits for one, and removes the accounts that are no longer
// needed.
//
// 1. An account is staged in the turn in which its count ends (I460).
// 2. It is removed only if a new count of its entries equals it. Then nothing else is charged to it (I461).
// 3. Accounts in the trash stay, because their trees must leave it in one step.
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/quota/tree_count.h"
#include "master/metadata/tasks/task_runner.h"

namespace picket {

class AccountKeeper {
 public:
  AccountKeeper(Env& env, Namespace& names) : env_(env), names_(names), quotas_(names.quotas()) {}

  void AddTasks(TaskRunner* tasks);

  static constexpr Nanos kKeptFor = 10min;  // at least, so that a command that gave up waiting can be repeated
  static constexpr size_t kCountsAtOnce = 16;

 private:
  Task<Status> AdvanceCounts(const TaskContext& task);
  // True if the directory no longer waits.
  Result<bool> Advance(const TaskContext& task, InodeId directory);
  Task<Status> RemoveIfIdle(const TaskContext& task, InodeId directory);
  Result<bool> MayBeIdle(InodeId directory) const;
  StepResult Count(const TaskContext& task);
  StepResult RemoveIdleAccounts(const TaskContext& task);

  Env& env_;
  Namespace& names_;
  Quotas& quotas_;
  std::map<InodeId, TreeCount> counts_;
  std::optional<TreeCount> recount_;
  std::vector<InodeId> without_limits_;  // the accounts that existed kKeptFor ago
};

}  // namespace picket
