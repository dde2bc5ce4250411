#include "master/upkeep/gc/reclaimer.h"

#include <algorithm>

#include "common/base/rows_touched.h"
#include "common/env/cache_misses.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {
constexpr Nanos kPauseAfterError = 10s;
constexpr Nanos kGraceOverdueAfter = 2min;
// Deletions that follow each other are taken apart together: a look at the queue passes all that was deleted from it
// lately, since LevelDB keeps that for a while, and each step is a sync.
constexpr Nanos kGatherFor = 200ms;

// In small pages, because the row of a file with many names is expensive to read.
Status ReadChildren(const Namespace& names, InodeId directory, std::string after, size_t limit,
                    std::vector<Entry>* children, size_t* cost) {
  constexpr size_t kFirstPage = 8;
  children->clear();
  *cost = 0;
  const bool preloaded = names.store().ReadsAreSlow();
  const uint64_t parked = cache_misses.parked;
  for (size_t size = std::min(kFirstPage, limit); size > 0; size = std::min(4 * size, limit - *cost)) {
    auto page = names.List(directory, after, size);
    if (!page) return Fail(page.error());
    for (Entry& child : *page) {
      if (*cost == limit) break;
      const auto other_names = static_cast<size_t>(child.inode.other_names_size());
      // Quotas walks a tree that leaves the trash.
      const bool walked = child.is_directory() && child.inode.released() && child.inode.charged() != 0;
      *cost = std::min(limit,
                       *cost + (walked ? Reclaimer::kMaxPartsPerStep / 2 : 1) + other_names / Reclaimer::kNamesPerPart);
      children->push_back(std::move(child));
    }
    if (page->size() < size) break;
    if (!preloaded && cache_misses.parked != parked) *cost = limit;  // the next step has its rows loaded first
    after = children->back().inode.name();
  }
  return {};
}

}  // namespace

void Reclaimer::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the purge of deleted files",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kPurge,
              .signal = &purge_.added(),
              .starts_at_once = true,
              .retry = kPauseAfterError,
              .step = std::bind_front(&Reclaimer::Advance, this),
              .backlog = [this] { return MeasureBacklog(); }});
}

StepResult Reclaimer::Advance(const TaskContext& task) {
  if (!std::exchange(started_, true)) {
    co_await store_.AwaitCompaction();  // as a standby, it has applied removals without waiting
    PICKET_CO_TRY(task.MayGoOn());
  }
  if (std::exchange(idle_, false)) co_return NextStep::Pause(kGatherFor);
  if (store_.ReadsAreSlow()) {
    co_await store_.ReadWithoutWaiting([this] { TouchRows(); });
    PICKET_CO_TRY(task.MayGoOn());
  }
  const auto next_expiry = QueueExpired(task);
  if (!next_expiry) co_return Fail(next_expiry.error());
  const auto stepped = co_await Step(task.duty());
  if (!stepped) co_return Fail(stepped.error());
  // Without the pause, each deletion that came during the commit would get a step of its own.
  if (*stepped) co_return caught_up_ ? NextStep::Pause(kGatherFor) : NextStep::More();
  idle_ = true;
  co_return *next_expiry ? NextStep::Idle(**next_expiry) : NextStep::Idle();
}

Result<std::optional<Nanos>> Reclaimer::QueueExpired(const TaskContext& task) {
  const bool all = purge_.TakeGraceEnded();
  // Until then, no report of a reader could prolong a grace.
  if (const Nanos left = task.resumed() + purge_.report_wait() - env_.Now(); left > 0s && !all) return left;
  auto rows = store_.Scan(keys::kGrace, grace_after_, kMaxPartsPerStep);
  if (rows && rows->empty() && !std::exchange(grace_after_, "").empty()) rows = store_.Scan(keys::kGrace, "", kMaxPartsPerStep);
  if (!rows) return Fail(rows.error());
  std::optional<Nanos> next;
  Batch batch;
  std::vector<Entry> expired;
  const int64_t now_ns = store_.age_clock().running_ns();
  // A grace with far more than this left is from a wrong clock in format 8, or from another setting. It begins again.
  const Nanos longest = std::max(purge_.read_grace(), ReadGrace::kProlongedTo);
  for (const MetaRow& row : *rows) {
    const Nanos left(static_cast<int64_t>(keys::NumberBeforeLast(row.key)) - now_ns);
    const bool too_late = left / 2 > longest;
    if (left > 0s && !too_late && !all) {
      next = std::min(left, next.value_or(left));
      break;
    }
    auto file = names_.Get(InodeId(keys::LastNumber(row.key)));
    if (!file && file.error().code != Code::kNotFound) return Fail(file.error());
    batch.Remove(row.key);
    if (file && too_late && !all) {
      file->inode.set_readable_until_ns(now_ns + longest.count());
      names_.PutUnchanged(&batch, *file);
    }
    if (file && !all && file->inode.readable_until_ns() > now_ns) {  // it has been prolonged
      batch.Put(ReadGrace::RowOf(*file), std::string());
      next = 0s;
    } else if (file) {
      expired.push_back(std::move(*file));
    }
  }
  // Only a full step leaves a hint, so that no row of a shorter grace stays behind it.
  grace_after_ = expired.size() == kMaxPartsPerStep ? rows->back().key : "";
  for (Entry& file : expired) purge_.AddUnreadable(&batch, std::move(file));
  if (!batch.empty()) PICKET_TRY(task.duty().Stage(std::move(batch)));
  return next;
}

Task<Result<bool>> Reclaimer::Step(DutyHandle duty) {
  auto queued = store_.Scan(keys::kPurge, queue_after_, kMaxPartsPerStep);
  if (queued && queued->size() < kMaxPartsPerStep && !queue_after_.empty()) {
    queue_after_.clear();
    queued = store_.Scan(keys::kPurge, "", kMaxPartsPerStep);
  }
  if (!queued) co_return Fail(queued.error());
  if (queued->empty()) co_return false;
  Batch batch;
  std::vector<Part> parts;
  uint64_t link_rows = 0;
  const RowBudget rows;
  names_.snapshots().PrepareChange(InodeId(keys::LastNumber(queued->front().key)));
  size_t left = names_.snapshots().StepSize(kMaxPartsPerStep);
  const uint64_t parked = cache_misses.parked;
  for (const MetaRow& row : *queued) {
    if (cache_misses.parked != parked) left = 0;
    if (left == 0) break;
    auto entry = names_.Get(InodeId(keys::LastNumber(row.key)));
    if (!entry) {
      if (entry.error().code != Code::kNotFound) co_return Fail(entry.error());
      batch.Remove(row.key);
      continue;
    }
    auto part = Read(std::move(*entry), left);
    if (!part) co_return Fail(part.error());
    const auto is_prepared = [&](const Entry& child) {
      if (child.inode.other_names_size() < LinkPaths::kFewNames) return true;
      if (link_rows >= RowBudget::kRows / 2) return false;
      const uint64_t before = rows_touched;
      const bool prepared = names_.link_paths().PrepareSomeSnapshots(child.inode);
      link_rows += rows_touched - before;
      return prepared;
    };
    if (!std::ranges::all_of(part->children, is_prepared)) {
      // Only this directory waits for the next round.
      queue_after_ = row.key;
      if (rows.spent()) left = 0;
      continue;
    }
    left -= part->cost + (part->last ? 1 : 0);
    if (part->last) queue_after_ = row.key;
    MoveHints(*part);
    parts.push_back(std::move(*part));
  }
  caught_up_ = link_rows == 0 && left > 0 && queued->size() < kMaxPartsPerStep &&
               std::ranges::all_of(parts, [](const Part& part) { return part.children.empty(); });
  for (Part& part : parts) Take(&batch, std::move(part));
  auto committed = co_await duty.CommitPaced(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  ++steps_;
  co_return true;
}

void Reclaimer::TouchRows() const {
  auto queued = store_.Scan(keys::kPurge, queue_after_, kMaxPartsPerStep);
  if (queued && queued->size() < kMaxPartsPerStep) queued = store_.Scan(keys::kPurge, "", kMaxPartsPerStep);
  if (!queued) return;
  size_t left = kMaxPartsPerStep;
  const RowBudget budget;
  for (auto row = queued->begin(); row != queued->end() && left > 0 && !budget.spent(); ++row) {
    const auto entry = names_.Get(InodeId(keys::LastNumber(row->key)));
    if (!entry) continue;
    const auto part = Read(*entry, left);
    left -= std::min<size_t>(left, 1 + std::max<size_t>(part ? part->cost : 0, entry->inode.chunk_count()));
  }
}

void Reclaimer::MoveHints(const Part& part) {
  if (!part.children.empty()) {
    directory_ = part.entry.id;
    child_after_ = part.children.back().inode.name();
  } else if (!part.last && !part.chunks.empty()) {
    file_ = part.entry.id;
    next_index_ = part.chunks.back().record.index() + 1;
  }
}

Result<BackgroundTasks::Backlog> Reclaimer::MeasureBacklog() const {
  const int64_t overdue_ns = store_.age_clock().running_ns() - kGraceOverdueAfter.count();
  uint64_t left = 0;
  const MetaStore::Visitor count_queued = [&left](std::string_view, std::string_view) { ++left; };
  const MetaStore::Visitor count_overdue = [&left, overdue_ns](std::string_view key, std::string_view) {
    if (static_cast<int64_t>(keys::NumberBeforeLast(key)) < overdue_ns) ++left;
  };
  PICKET_TRY(store_.Scan(keys::kPurge, queue_after_, kMaxPartsPerStep, count_queued));
  PICKET_TRY(store_.Scan(keys::kGrace, grace_after_, kMaxPartsPerStep, count_overdue));
  return BackgroundTasks::Backlog{left, "files and directories", steps_, env_.Now(), "", left >= kMaxPartsPerStep};
}

Result<Reclaimer::Part> Reclaimer::Read(Entry entry, size_t limit) const {
  Part part;
  if (entry.is_directory()) {
    const bool begun = entry.id == directory_;
    PICKET_TRY(ReadChildren(names_, entry.id, begun ? child_after_ : "", limit, &part.children, &part.cost));
    if (part.cost < limit && begun) PICKET_TRY(ReadChildren(names_, entry.id, "", limit, &part.children, &part.cost));
  } else {
    const bool begun = entry.id == file_;
    auto chunks = chunks_.OfFile(entry.id, begun ? next_index_ : 0, limit);
    if (chunks && chunks->size() < limit && begun) chunks = chunks_.OfFile(entry.id, 0, limit);
    if (!chunks) return Fail(chunks.error());
    part.chunks = std::move(*chunks);
    part.cost = part.chunks.size();
  }
  part.last = part.cost < limit;
  part.entry = std::move(entry);
  return part;
}

void Reclaimer::Take(Batch* batch, Part part) {
  for (Entry& child : part.children) purge_.AddChild(batch, std::move(child), part.entry);
  for (ChunkRow& chunk : part.chunks) chunks_.TurnToGarbage(batch, chunk.id, std::move(chunk.record));
  if (!part.last) {
    sessions_.Drop(batch, part.entry.id);
    return;
  }
  sessions_.Forget(batch, part.entry.id);
  if (part.entry.inode.has_xattrs()) batch->Remove(keys::Xattrs(part.entry.id));
  if (part.entry.inode.has_bucket_settings()) batch->Remove(keys::Bucket(part.entry.id));
  if (part.entry.inode.has_dormancy()) EndDormancy(batch, &part.entry);
  names_.RemoveInode(batch, part.entry.id);
  batch->Remove(keys::Purge(part.entry.id));
}

}  // namespace picket
