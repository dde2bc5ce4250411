#include "master/upkeep/gc/trash_trimmer.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "master/metadata/namespace/events.h"
#include "master/metadata/namespace/tree_rows.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr Nanos kTrimPause = 100ms;
constexpr Nanos kTrimRetry = 10s;
constexpr Nanos kLongestTrimDelay = 10s;
constexpr size_t kTreesPerSync = 256;

}  // namespace

void TrashTrimmer::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "trash trimming",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kTrashExpiry,
              .signal = &quotas_.trash_due(),
              .starts_at_once = true,
              .retry = kTrimRetry,
              .step = std::bind_front(&TrashTrimmer::Step, this)});
}

StepResult TrashTrimmer::Step(const TaskContext& task) {
  for (const InodeId quota : quotas_.TakeGrown()) grown_.try_emplace(quota, env_.Now());
  if (grown_.empty() && quotas_.unreleased().empty() && (scanned_ || quotas_.all().empty())) co_return NextStep::Idle();
  const Status passed = co_await Pass(task);
  with_trash_.clear();
  pacer_.Reset();
  if (passed) co_return NextStep::Pause(kTrimPause);
  scanned_ = false;
  co_return Fail(passed.error());
}

Task<Status> TrashTrimmer::Pass(const TaskContext& task) {
  if (!std::exchange(scanned_, true)) {
    PICKET_CO_TRY(co_await ReleaseAll(task, keys::kTrash));
    PICKET_CO_TRY(co_await ReleaseAll(task, keys::kOwnTrash));
  }
  for (const InodeId tree : std::set(quotas_.unreleased())) PICKET_CO_TRY(co_await Release(task, tree));
  // Inner quotas first: what they give up makes room in the outer ones too.
  std::multimap<size_t, InodeId, std::greater<>> by_depth;
  for (const auto& [quota, since] : grown_) {
    co_await pacer_.Pace();
    PICKET_CO_ASSIGN(covering, quotas_.Covering(quota));
    by_depth.emplace(covering.size(), quota);
  }
  for (const auto& [depth, quota] : by_depth) {
    co_await pacer_.Pace();
    PICKET_CO_TRY(co_await Trim(task, quota));
  }
  co_return co_await store_.ReadBarrier();
}

Task<Status> TrashTrimmer::ReleaseAll(const TaskContext& task, std::string_view index) {
  for (std::string after;;) {
    PICKET_CO_ASSIGN(rows, store_.Scan(index, after, kTreesPerSync));
    if (rows.empty()) co_return Status();
    for (const MetaRow& row : rows) PICKET_CO_TRY(co_await Release(task, InodeId(keys::LastNumber(row.key))));
    after = rows.back().key;
    PICKET_CO_TRY(co_await store_.ReadBarrier());
  }
}

Task<Status> TrashTrimmer::Release(const TaskContext& task, InodeId tree) {
  co_await env_.Sleep(Nanos(0));
  co_await store_.Preload([&] {
    const auto top = names_.Get(tree);
    if (!top || !top->is_directory() || top->inode.charged() == 0 || quotas_.all().contains(tree)) return;
    TouchTree(store_, tree, "", Quotas::kCountedAtOnce);
  });
  auto entry = names_.Get(tree);
  if (!entry) co_return entry.error().code == Code::kNotFound ? Status() : Fail(entry.error());
  PICKET_CO_TRY(quotas_.CanLeaveTrash(*entry));  // asks for the account long before a purge needs it
  if (!entry->inode.trashed() || entry->inode.released()) co_return Status();
  PICKET_CO_TRY(task.MayGoOn());
  const bool counts = entry->inode.charged() != 0 || quotas_.all().contains(kRootInode);
  if (counts && entry->is_directory() && !quotas_.all().contains(tree)) {
    PICKET_CO_ASSIGN(content, quotas_.BelowOrAsk(tree));
    if (!content) {
      quotas_.NoteUnreleased(tree);  // for a later pass
      co_return Status();
    }
  }
  Batch batch;
  entry->inode.set_released(true);
  names_.PutUnchanged(&batch, *entry);
  PICKET_CO_TRY(task.duty().Stage(std::move(batch)));
  co_return Status();
}

Result<bool> TrashTrimmer::IsOverfull(InodeId quota) const {
  const record::Quota& stored = quotas_.all().at(quota);
  PICKET_ASSIGN(usage, quotas_.UsageOf(quota));
  // A usage that is too high must not cost any trash.
  if (quotas_.restored().IsIncomplete()) return Fail(Code::kWaitingFor, "restored files are being counted");
  PICKET_ASSIGN(displaced, quotas_.displaced().Of(quota));
  PICKET_ASSIGN(restored, quotas_.restored().TrashOf(quota));
  if (!PICKET_MUTANT(trash_restored_spared)) displaced += restored;
  QuotaUse total = usage.use;
  if (!PICKET_MUTANT(trash_spared)) total -= usage.adjustments.unfinished;
  // Trash that a snapshot shows is in the usage already.
  total += {stored.trash_names() - std::min(stored.trash_names(), displaced.names),
            stored.trash_bytes() - std::min(stored.trash_bytes(), displaced.bytes)};
  return (stored.has_max_names() && total.names > stored.max_names() && stored.trash_names() > 0) ||
         (stored.has_max_bytes() && total.bytes > stored.max_bytes() && stored.trash_bytes() > 0);
}

Task<Status> TrashTrimmer::FindQuotasWithTrash() {
  for (InodeId after;;) {
    co_await pacer_.Pace();
    const auto next = quotas_.all().upper_bound(after);
    if (next == quotas_.all().end()) co_return Status();
    after = next->first;
    if (next->second.trash_names() == 0) continue;
    PICKET_CO_ASSIGN(chain, quotas_.ChainOf(after));
    for (const InodeId above : chain.use) with_trash_[above].push_back(after);
    for (const InodeId above : chain.trash) with_trash_[above].push_back(after);
  }
}

Task<Status> TrashTrimmer::FindOldest(InodeId quota, std::set<Oldest>* oldest) {
  if (with_trash_.empty()) PICKET_CO_TRY(co_await FindQuotasWithTrash());
  for (const InodeId charged : with_trash_[quota]) {
    co_await pacer_.Pace();
    PICKET_CO_TRY(AddOldest(charged, oldest));
  }
  co_return Status();
}

Status TrashTrimmer::AddOldest(InodeId charged, std::set<Oldest>* oldest) const {
  return store_.Scan(Quotas::TrashOf(charged), "", 1, [&](std::string_view key, std::string_view) {
    oldest->emplace(keys::NumberBeforeLast(key), InodeId(keys::LastNumber(key)), charged);
  });
}

Status TrashTrimmer::DeleteFirst(const TaskContext& task, InodeId quota, std::set<Oldest>* oldest) {
  const Oldest first = oldest->extract(oldest->begin()).value();
  const auto [trashed_at, tree, charged] = first;
  PICKET_ASSIGN(chain, quotas_.ChainOf(charged));
  if (std::ranges::count(chain.use, quota) + std::ranges::count(chain.trash, quota) == 0) return {};
  PICKET_TRY(AddOldest(charged, oldest));
  if (oldest->erase(first) == 0) return {};  // it was restored, or has expired
  PICKET_ASSIGN(entry, names_.Get(tree));
  PICKET_TRY(task.MayGoOn());
  PICKET_ASSIGN(ready, quotas_.CanLeaveTrash(entry));
  if (!ready) {
    oldest->clear();  // the next pass goes on
    return {};
  }
  Batch batch;
  PICKET_TRY(NoteEventOf(names_, &batch, EventKind::kDelete, entry));
  purge_.Add(&batch, std::move(entry), "it was deleted, and left the trash because its quota needed the room");
  PICKET_TRY(task.duty().Stage(std::move(batch)));
  return AddOldest(charged, oldest);
}

Task<Status> TrashTrimmer::Trim(const TaskContext& task, InodeId quota) {
  std::set<Oldest> oldest;
  for (size_t round = 0; quotas_.all().contains(quota) && !PICKET_MUTANT(trash_gives_way); ++round) {
    const auto overfull = IsOverfull(quota);
    if (!overfull) co_return overfull.error().code == Code::kWaitingFor ? Status() : Fail(overfull.error());
    if (!*overfull) break;
    PICKET_CO_ASSIGN(usage, quotas_.UsageOf(quota));
    const bool room_may_come = usage.shrinking && env_.Now() < grown_.at(quota) + kLongestTrimDelay;
    const bool used_up = round > kTreesPerSync || (round > 0 && oldest.empty());
    if (room_may_come || used_up) co_return Status();  // the next pass goes on
    if (round == 0) {
      // This may yield, so only the next round deletes, after its own look at the usage.
      PICKET_CO_TRY(co_await FindOldest(quota, &oldest));
      if (oldest.empty()) break;
      continue;
    }
    PICKET_CO_TRY(DeleteFirst(task, quota, &oldest));
    co_await env_.Sleep(Nanos(0));
  }
  grown_.erase(quota);
  co_return Status();
}

}  // namespace picket
