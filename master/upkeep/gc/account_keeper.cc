#include "master/upkeep/gc/account_keeper.h"

#include <utility>

#include "common/base/mutation.h"
#include "master/writing/files/trash.h"

namespace picket {
namespace {

constexpr Nanos kCountRetry = 5s;
constexpr Nanos kRecountPause = 10ms;  // after each step, since nobody waits for it

}  // namespace

void AccountKeeper::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the counting for quotas",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kAccounting,
              .signal = &quotas_.account_wanted(),
              .starts_at_once = true,
              .retry = kCountRetry,
              .step = std::bind_front(&AccountKeeper::Count, this)});
  tasks->Add({.name = "the removal of unused quota accounts",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kAccounting,
              .interval = kKeptFor,
              .starts_at_once = true,
              .long_steps = true,
              .step = std::bind_front(&AccountKeeper::RemoveIdleAccounts, this)});
}

StepResult AccountKeeper::Count(const TaskContext& task) {
  if (quotas_.wanted_accounts().empty()) co_return NextStep::Idle();
  PICKET_CO_TRY(co_await AdvanceCounts(task));
  co_return NextStep::More();
}

StepResult AccountKeeper::RemoveIdleAccounts(const TaskContext& task) {
  for (const InodeId directory : without_limits_) {
    const Status removed = co_await RemoveIfIdle(task, directory);
    recount_.reset();
    PICKET_CO_TRY(removed);
  }
  without_limits_.clear();
  for (const auto& [directory, quota] : quotas_.all()) {
    if (Quotas::IsAccount(quota)) without_limits_.push_back(directory);
  }
  co_return NextStep::Idle();
}

Task<Status> AccountKeeper::AdvanceCounts(const TaskContext& task) {
  for (const InodeId directory : quotas_.wanted_accounts()) {
    if (counts_.size() == kCountsAtOnce) break;
    counts_.try_emplace(directory, names_, directory);
  }
  for (auto count = counts_.begin(); count != counts_.end();) {
    co_await count->second.Preload();
    PICKET_CO_ASSIGN(ended, Advance(task, count->first));
    if (ended) quotas_.wanted_accounts().erase(count->first);
    count = ended ? counts_.erase(count) : std::next(count);
    co_await env_.Sleep(0ns);
  }
  co_return Status();
}

Result<bool> AccountKeeper::Advance(const TaskContext& task, InodeId directory) {
  PICKET_TRY(task.MayGoOn());
  PICKET_ASSIGN(entry, names_.Find(directory));
  if (!entry || quotas_.all().contains(directory)) return true;
  if (directory != kRootInode && Namespace::IsDetached(entry->inode)) return true;
  PICKET_ASSIGN(below, counts_.at(directory).Step());
  if (!below) return false;
  Batch batch;
  quotas_.Set(&batch, directory, entry->inode, *below, std::nullopt, std::nullopt);
  PICKET_TRY(task.duty().Stage(std::move(batch)));
  return true;
}

Result<bool> AccountKeeper::MayBeIdle(InodeId directory) const {
  const auto quota = quotas_.all().find(directory);
  if (quota == quotas_.all().end() || !Quotas::IsAccount(quota->second) || quota->second.trash_names() > 0)
    return false;
  PICKET_ASSIGN(path, names_.PathOf(directory));
  return path && !Trash::Contains(*path);
}

Task<Status> AccountKeeper::RemoveIfIdle(const TaskContext& task, InodeId directory) {
  TreeCount& count = recount_.emplace(names_, directory);
  Result<std::optional<Quotas::Tally>> below;
  while (!*below) {
    co_await env_.Sleep(kRecountPause);
    co_await count.Preload();
    PICKET_CO_TRY(task.MayGoOn());
    PICKET_CO_ASSIGN(idle, MayBeIdle(directory));
    if (!idle) co_return Status();
    below = count.Step();
    if (!below) co_return Fail(below.error());
  }
  Quotas::Tally entries = **below;
  entries.use += {.names = 1};
  if (entries != Quotas::TallyOf(quotas_.all().at(directory)) && !PICKET_MUTANT(account_in_use)) co_return Status();
  Batch batch;
  quotas_.RemoveAccount(&batch, directory);
  names_.retained().RequestRecount();
  PICKET_CO_TRY(task.duty().Stage(std::move(batch)));
  co_return Status();
}

}  // namespace picket
