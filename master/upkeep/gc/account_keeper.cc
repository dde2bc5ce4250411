#include "master/upkeep/gc/account_keeper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/writing/files/trash.h"

namespace picket {
namespace {

constexpr Nanos kCountRetry = 5s;
constexpr Nanos kRecountPause = 10ms;  // after each step, since nobody waits for it

}  // namespace

Task<> AccountKeeper::Run(BackgroundTasks::Reporter reporter) {
  env_.Spawn(RemoveIdleAccounts());
  while (MayRun()) {
    if (quotas_.wanted_accounts().empty()) {
      co_await quotas_.account_wanted().Wait();
    } else if (serving_.quiet()) {
      co_await env_.Sleep(kCountRetry);
    } else if (const Status advanced = co_await reporter.Step(AdvanceCounts()); !advanced) {
      PICKET_LOG(env_, kWarning, "counting a tree for its quota: {}", advanced.error().ToString());
      co_await env_.Sleep(kCountRetry);
    }
  }
}

Status AccountKeeper::CheckMayChange() const {
  PICKET_TRY(serving_.Check());
  return store_.CheckWritable();
}

Task<Status> AccountKeeper::AdvanceCounts() {
  for (const InodeId directory : quotas_.wanted_accounts()) {
    if (counts_.size() == kCountsAtOnce) break;
    counts_.try_emplace(directory, names_, directory);
  }
  for (auto count = counts_.begin(); count != counts_.end();) {
    const auto ended = Advance(count->first);
    if (!ended) co_return Fail(ended.error());
    if (*ended) quotas_.wanted_accounts().erase(count->first);
    count = *ended ? counts_.erase(count) : std::next(count);
    co_await env_.Sleep(0ns);
  }
  co_return Status();
}

Result<bool> AccountKeeper::Advance(InodeId directory) {
  PICKET_TRY(CheckMayChange());
  const auto entry = names_.Get(directory);
  if (!entry && entry.error().code != Code::kNotFound) return Fail(entry.error());
  if (!entry || quotas_.all().contains(directory)) return true;
  if (directory != kRootInode && Namespace::IsDetached(entry->inode)) return true;
  const auto below = counts_.at(directory).Step();
  if (!below) return Fail(below.error());
  if (!*below) return false;
  Batch batch;
  quotas_.Set(&batch, directory, entry->inode, **below, std::nullopt, std::nullopt);
  PICKET_TRY(store_.Stage(std::move(batch)));
  return true;
}

Task<> AccountKeeper::RemoveIdleAccounts() {
  while (MayRun()) {
    std::vector<InodeId> accounts;
    for (const auto& [directory, quota] : quotas_.all()) {
      if (!Quotas::HasLimits(quota)) accounts.push_back(directory);
    }
    co_await env_.Sleep(kKeptFor);
    for (const InodeId directory : accounts) {
      const Status removed = co_await RemoveIfIdle(directory);
      recount_.reset();
      if (removed) continue;
      PICKET_LOG(env_, kInfo, "unused quota accounts stay for now: {}", removed.error().ToString());
      break;
    }
  }
}

Result<bool> AccountKeeper::MayBeIdle(InodeId directory) const {
  const auto quota = quotas_.all().find(directory);
  if (quota == quotas_.all().end() || Quotas::HasLimits(quota->second) || quota->second.trash_names() > 0) return false;
  const auto path = names_.PathOf(directory);
  if (!path) return Fail(path.error());
  return *path && !Trash::Contains(**path);
}

Task<Status> AccountKeeper::RemoveIfIdle(InodeId directory) {
  TreeCount& count = recount_.emplace(names_, directory);
  Result<std::optional<Quotas::Tally>> below;
  while (!*below) {
    co_await env_.Sleep(kRecountPause);
    PICKET_CO_TRY(CheckMayChange());
    const auto idle = MayBeIdle(directory);
    if (!idle) co_return Fail(idle.error());
    if (!*idle || serving_.quiet()) co_return Status();
    below = count.Step();
    if (!below) co_return Fail(below.error());
  }
  Quotas::Tally entries = **below;
  entries.use += {.names = 1};
  if (entries != Quotas::TallyOf(quotas_.all().at(directory)) && !PICKET_MUTANT(account_in_use)) co_return Status();
  Batch batch;
  quotas_.RemoveAccount(&batch, directory);
  names_.retained().RequestRecount();
  PICKET_CO_TRY(store_.Stage(std::move(batch)));
  co_return Status();
}

}  // namespace picket
