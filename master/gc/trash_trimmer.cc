#include "master/gc/trash_trimmer.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/namespace/events.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr Nanos kTrimPause = 100ms;
constexpr Nanos kTrimRetry = 10s;
constexpr Nanos kLongestTrimDelay = 10s;
constexpr size_t kTreesPerSync = 256;

}  // namespace

Task<> TrashTrimmer::Run(BackgroundTasks::Reporter reporter) {
  while (!store_.failed() && serving_.Check()) {
    for (const InodeId quota : quotas_.TakeGrown()) grown_.try_emplace(quota, env_.Now());
    if (grown_.empty() && quotas_.unreleased().empty() && (scanned_ || quotas_.all().empty())) {
      reporter.End(nullptr);
      co_await quotas_.trash_due().Wait();
      continue;
    }
    const Status passed = serving_.quiet() ? Status() : co_await reporter.Step(Pass());
    if (!passed) {
      PICKET_LOG(env_, kWarning, "trimming the trash: {}", passed.error().ToString());
      scanned_ = false;
    }
    co_await env_.Sleep(passed ? kTrimPause : kTrimRetry);
  }
}

Status TrashTrimmer::CheckMayChange() const {
  PICKET_TRY(serving_.Check());
  if (serving_.quiet()) return Fail(Code::kUnavailable, "the master has paused its background work");
  return store_.CheckWritable();
}

Task<Status> TrashTrimmer::Pass() {
  if (!std::exchange(scanned_, true)) {
    PICKET_CO_TRY(co_await ReleaseAll(keys::kTrash));
    PICKET_CO_TRY(co_await ReleaseAll(keys::kOwnTrash));
  }
  for (const InodeId tree : std::set(quotas_.unreleased())) PICKET_CO_TRY(co_await Release(tree));
  // Inner quotas first: what they give up makes room in the outer ones too.
  std::multimap<size_t, InodeId, std::greater<>> by_depth;
  for (const auto& [quota, since] : grown_) {
    const auto covering = quotas_.Covering(quota);
    if (!covering) co_return Fail(covering.error());
    by_depth.emplace(covering->size(), quota);
  }
  for (const auto& [depth, quota] : by_depth) PICKET_CO_TRY(co_await Trim(quota));
  co_return co_await store_.ReadBarrier();
}

Task<Status> TrashTrimmer::ReleaseAll(std::string_view index) {
  for (std::string after;;) {
    const auto rows = store_.Scan(index, after, kTreesPerSync);
    if (!rows) co_return Fail(rows.error());
    if (rows->empty()) co_return Status();
    for (const MetaRow& row : *rows) PICKET_CO_TRY(co_await Release(InodeId(keys::LastNumber(row.key))));
    after = rows->back().key;
    PICKET_CO_TRY(co_await store_.ReadBarrier());
  }
}

Task<Status> TrashTrimmer::Release(InodeId tree) {
  co_await env_.Sleep(Nanos(0));
  auto entry = names_.Get(tree);
  if (!entry) co_return entry.error().code == Code::kNotFound ? Status() : Fail(entry.error());
  if (!entry->inode.trashed() || entry->inode.released()) co_return Status();
  PICKET_CO_TRY(CheckMayChange());
  const bool counts = entry->inode.charged() != 0 || quotas_.all().contains(kRootInode);
  if (counts && entry->is_directory() && !quotas_.all().contains(tree)) {
    const auto content = quotas_.BelowOrAsk(tree);
    if (!content) co_return Fail(content.error());
    if (!*content) {
      quotas_.NoteUnreleased(tree);  // for a later pass
      co_return Status();
    }
  }
  Batch batch;
  entry->inode.set_released(true);
  names_.PutUnchanged(&batch, *entry);
  PICKET_CO_TRY(store_.Stage(std::move(batch)));
  co_return Status();
}

Result<bool> TrashTrimmer::IsOverfull(InodeId quota) const {
  const record::Quota& stored = quotas_.all().at(quota);
  const auto usage = quotas_.UsageOf(quota);
  if (!usage) return Fail(usage.error());
  const auto displaced = quotas_.displaced().Of(quota);
  if (!displaced) return Fail(displaced.error());
  QuotaUse total = usage->use;
  if (!PICKET_MUTANT(trash_spared)) total -= usage->adjustments.unfinished;
  // Trash that a snapshot shows is in the usage already.
  total += {stored.trash_names() - std::min(stored.trash_names(), displaced->names),
            stored.trash_bytes() - std::min(stored.trash_bytes(), displaced->bytes)};
  return (stored.has_max_names() && total.names > stored.max_names() && stored.trash_names() > 0) ||
         (stored.has_max_bytes() && total.bytes > stored.max_bytes() && stored.trash_bytes() > 0);
}

Result<InodeId> TrashTrimmer::OldestTrash(InodeId quota) const {
  std::pair<uint64_t, uint64_t> oldest(UINT64_MAX, 0);  // time and inode
  for (const auto& [id, stored] : quotas_.all()) {
    if (stored.trash_names() == 0) continue;
    const auto chain = quotas_.ChainOf(id);
    if (!chain) return Fail(chain.error());
    if (std::ranges::count(chain->use, quota) + std::ranges::count(chain->trash, quota) == 0) continue;
    PICKET_TRY(store_.Scan(Quotas::TrashOf(id), "", 1, [&](std::string_view key, std::string_view) {
      oldest = std::min(oldest, {keys::NumberBeforeLast(key), keys::LastNumber(key)});
    }));
  }
  return InodeId(oldest.second);
}

Task<Status> TrashTrimmer::Trim(InodeId quota) {
  for (size_t deleted = 0; quotas_.all().contains(quota) && !PICKET_MUTANT(trash_gives_way); ++deleted) {
    const auto overfull = IsOverfull(quota);
    if (!overfull) co_return Fail(overfull.error());
    if (!*overfull) break;
    const auto usage = quotas_.UsageOf(quota);
    if (!usage) co_return Fail(usage.error());
    const bool room_may_come = usage->shrinking && env_.Now() < grown_.at(quota) + kLongestTrimDelay;
    if (room_may_come || deleted == kTreesPerSync) co_return Status();  // the next pass goes on
    const auto oldest = OldestTrash(quota);
    if (!oldest) co_return Fail(oldest.error());
    if (!*oldest) break;
    auto entry = names_.Get(*oldest);
    if (!entry) co_return Fail(entry.error());
    PICKET_CO_TRY(CheckMayChange());
    Batch batch;
    PICKET_CO_TRY(NoteEventOf(names_, &batch, EventKind::kDelete, *entry));
    purge_.Add(&batch, std::move(*entry), "it was deleted, and left the trash because its quota needed the room");
    PICKET_CO_TRY(store_.Stage(std::move(batch)));
    co_await env_.Sleep(Nanos(0));
  }
  grown_.erase(quota);
  co_return Status();
}

}  // namespace picket
