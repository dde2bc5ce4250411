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

#include "common/obs/background_tasks.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/namespace/quota/tree_count.h"
#include "master/metadata/txn/serving.h"

namespace picket {

class AccountKeeper {
 public:
  AccountKeeper(Env& env, MetaStore& store, const Serving& serving, Namespace& names)
      : env_(env), store_(store), serving_(serving), names_(names), quotas_(names.quotas()) {}

  // Runs as long as the master may change the metadata.
  Task<> Run(BackgroundTasks::Reporter reporter = {});

  static constexpr Nanos kKeptFor = 10min;  // at least, so that a command that gave up waiting can be repeated
  static constexpr size_t kCountsAtOnce = 16;

 private:
  bool MayRun() const { return !store_.failed() && serving_.Check(); }
  Status CheckMayChange() const;
  Task<Status> AdvanceCounts();
  // True if the directory no longer waits.
  Result<bool> Advance(InodeId directory);
  Task<> RemoveIdleAccounts();
  Task<Status> RemoveIfIdle(InodeId directory);
  Result<bool> MayBeIdle(InodeId directory) const;

  Env& env_;
  MetaStore& store_;
  const Serving& serving_;
  Namespace& names_;
  Quotas& quotas_;
  std::map<InodeId, TreeCount> counts_;
  std::optional<TreeCount> recount_;
};

}  // namespace picket
