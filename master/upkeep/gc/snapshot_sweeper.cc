#include "master/upkeep/gc/snapshot_sweeper.h"

#include "common/base/mutation.h"
#include "common/base/rows_touched.h"
#include "common/env/cache_misses.h"
#include "common/obs/log.h"
#include "master/metadata/namespace/snapshots/snapshot_replication.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr Nanos kPauseAfterError = 10s;
constexpr Nanos kLongSweep = 1min;
constexpr int kMaxStepsForLinks = 2 * kMaxNamesOfFile;  // each prepares a name at least

}  // namespace

void SnapshotSweeper::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = kTaskName,
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kSnapshots,
              .signal = &snapshots_.sweep_due(),
              .starts_at_once = true,
              .retry = kPauseAfterError,
              .step = std::bind_front(&SnapshotSweeper::Advance, this),
              .backlog = [this] { return MeasureBacklog(); }});
}

StepResult SnapshotSweeper::Advance(const TaskContext& task) {
  const auto swept = co_await Sweep(task);
  if (!swept) co_return Fail(swept.error());
  if (displaced_.busy() || restored_.busy()) co_return NextStep::Pause(0ns);
  co_return *swept ? NextStep::More() : NextStep::Idle();
}

Task<Result<bool>> SnapshotSweeper::Sweep(const TaskContext& task) {
  if (displaced_.busy()) co_await store_.Preload([this] { displaced_.TouchRows(); });
  PICKET_CO_TRY(displaced_.Step());
  if (restored_.busy()) {
    co_await env_.Sleep(0ns);  // each has a whole step's rows
    PICKET_CO_TRY(restored_.Step());
  }
  const std::string mark = keys::Counter(keys::kSnapshotSweep);
  auto asked = store_.Get(mark);
  if (!asked) co_return Fail(asked.error());
  if (!*asked && !retained_.recount_due()) co_return false;
  retained_.BeginRecount();
  pass_began_ = env_.Now();
  if (restored_.copies().any()) PICKET_CO_TRY(co_await RecountRestored(task));
  std::string after;
  int steps_in_place = 0;
  for (bool more = true; more;) {
    // TouchRows and Step each have a whole step's rows.
    if (store_.ReadsAreSlow()) {
      co_await store_.ReadWithoutWaiting([&] { TouchRows(after); });
      co_await env_.Sleep(0ns);
    }
    // A pause keeps the cursor, or a large sweep might never end.
    for (; !task.MayGoOn(); task.NoteProgress()) co_await env_.Sleep(TaskRunner::kRecheckInterval);
    if (steps_in_place > kMaxStepsForLinks) {  // new snapshots keep undoing the work, so it is done in one step
      const auto next = store_.Scan(keys::kImages, after, 1).value_or(std::vector<MetaRow>());
      while (steps_in_place > 0 && !next.empty() && !PrepareLinks(next.front())) --steps_in_place;
    }
    const std::string before = after;
    auto stepped = co_await Step(task, &after);
    steps_in_place = after == before ? steps_in_place + 1 : 0;
    if (!stepped) co_return Fail(stepped.error());
    more = *stepped;
    ++steps_;
    task.NoteProgress();
    PICKET_CO_TRY(displaced_.Step());
    co_await env_.Sleep(Nanos(0));
    if (!restored_.busy()) continue;
    PICKET_CO_TRY(restored_.Step());
    co_await env_.Sleep(Nanos(0));
  }
  if (!*asked) co_return true;
  auto now = store_.Get(mark);
  if (!now) co_return Fail(now.error());
  if (*now != *asked) co_return true;  // another one has been removed since: once more
  Batch batch;
  batch.Remove(mark);
  auto committed = co_await task.duty().Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  co_return true;
}

Task<Status> SnapshotSweeper::RecountRestored(const TaskContext& task) {
  for (bool more = true; more; co_await env_.Sleep(0ns)) {
    if (store_.ReadsAreSlow()) co_await store_.ReadWithoutWaiting([this] { restored_.TouchRows(); });
    co_await env_.Sleep(0ns);
    for (; !task.MayGoOn(); task.NoteProgress()) co_await env_.Sleep(TaskRunner::kRecheckInterval);
    Batch batch;
    const auto stepped = restored_.Recount(&batch);
    if (!stepped) co_return Fail(stepped.error());
    more = *stepped;
    if (!batch.empty()) PICKET_CO_TRY(co_await task.duty().CommitPaced(std::move(batch)));
    ++steps_;
    task.NoteProgress();
    co_await env_.Sleep(0ns);
    PICKET_CO_TRY(displaced_.Step());
  }
  co_return Status();
}

Result<BackgroundTasks::Backlog> SnapshotSweeper::MeasureBacklog() const {
  const auto asked = store_.Get(keys::Counter(keys::kSnapshotSweep));
  if (!asked) return Fail(asked.error());
  const bool due = asked->has_value() || retained_.recount_due();
  const bool behind = due && env_.Now() - pass_began_ >= kLongSweep;
  return BackgroundTasks::Backlog{due ? 1U : 0U, "passes", steps_, env_.Now(), "", behind};
}

Status SnapshotSweeper::ReviewFile(Batch* batch, InodeId file, const record::Row& image) {
  record::Inode then;
  if (!then.ParseFromString(image.value()) || then.type() != kFileInode) return {};
  const auto now = store_.GetAs<record::Inode>(keys::Inode(file));
  if (!now) return Fail(now.error());
  if (*now && (*now)->replication() < then.replication()) goals_.Add(batch, file);
  return {};
}

Status SnapshotSweeper::ReviewKeptChunk(Batch* batch, std::string_view image_key, ChunkId id, uint64_t from) {
  auto chunk = chunks_.Get(id);
  if (!chunk) return Fail(chunk.error());
  const auto references = chunks_.References(id);
  if (!references) return Fail(references.error());
  if (!*chunk || (*chunk)->inode() != kKeptInode.value || *references > 1) return {};
  const auto shown =
      SnapshotReplication(store_, snapshots_).Highest(0, keys::ImageOf(image_key), from, keys::LastNumber(image_key));
  if (!shown) return Fail(shown.error());
  if (*shown == 0 || *shown >= (*chunk)->replication()) return {};
  (*chunk)->set_replication(*shown);
  chunks_.Put(batch, id, **chunk);
  attention_.Add(id);
  // This pass has counted the old factor, so another one follows.
  batch->Put(keys::Counter(keys::kSnapshotSweep), keys::EncodeU64(store_.next_revision()));
  return {};
}

bool SnapshotSweeper::PrepareLinks(const MetaRow& image) const {
  const std::string_view key = keys::ImageOf(image.key);
  if (snapshots_.all().empty() || key.starts_with(keys::kDentries)) return true;
  const InodeId id(LoadBigEndian64(&key[keys::kInodes.size()]));
  record::Inode then;
  if (!ParseAt(store_, keys::Inode(id), keys::LastNumber(image.key) - 1, &then).value_or(false)) return true;
  if (!names_.link_paths().PrepareSomeSnapshots(then)) return false;
  // The recount compares the file's names then and now.
  return names_.quotas().all().empty() || names_.link_paths().PrepareSome(id);
}

void SnapshotSweeper::TouchRows(const std::string& after) const {
  const RowBudget budget;
  displaced_.TouchRows();
  const auto images = store_.Scan(keys::kImages, after, snapshots_.StepSize(kStep));
  if (!images) return;
  std::string_view previous = after;
  for (record::Row image; const MetaRow& row : *images) {
    if (budget.spent() || !PrepareLinks(row)) return;
    const std::string_view key = keys::ImageOf(row.key);
    const uint64_t from = !previous.empty() && keys::ImageOf(previous) == key ? keys::LastNumber(previous) : 0;
    previous = row.key;
    std::ignore = snapshots_.Shows(key, from, keys::LastNumber(row.key));
    std::ignore = store_.View(key);
    if (!key.starts_with(keys::kFileChunks) || !image.ParseFromString(row.value) || image.remove()) continue;
    const ChunkId id(keys::DecodeU64(image.value()));
    std::ignore = chunks_.Get(id);
    std::ignore = chunks_.References(id);
  }
}

Task<Result<bool>> SnapshotSweeper::Step(const TaskContext& task, std::string* after) {
  // From here to Stage without a wait.
  const size_t step = snapshots_.StepSize(kStep);
  auto images = store_.Scan(keys::kImages, *after, step);
  if (!images) co_return Fail(images.error());
  bool more = images->size() == step;
  Batch batch;
  std::string previous = *after;
  const uint64_t parked = cache_misses.parked;
  for (const RowBudget budget; const MetaRow& row : *images) {
    if (budget.spent() || cache_misses.parked != parked || !PrepareLinks(row)) {
      more = true;
      break;
    }
    const std::string_view key = keys::ImageOf(row.key);
    record::Row image;
    if (!image.ParseFromString(row.value)) co_return Fail(Code::kCorrupt, "the image of a metadata row does not parse");
    // It is what snapshots from the image before it on show. But the image of an absent row may have taken the place of
    // that one since the last step (Snapshots::DropAbsenceImage).
    const bool follows = !previous.empty() && keys::ImageOf(previous) == key && !(image.remove() && previous == *after);
    const uint64_t from = follows ? keys::LastNumber(previous) : 0;
    previous = row.key;
    const auto shown = snapshots_.Shows(key, from, keys::LastNumber(row.key));
    if (!shown) co_return Fail(shown.error());
    if (key.starts_with(keys::kInodes)) PICKET_CO_TRY(ReviewFile(&batch, InodeId(keys::LastNumber(key)), image));
    if (*shown && !PICKET_MUTANT(snapshot_sweep_needed)) {
      PICKET_CO_TRY(retained_.Recount(key, image, from, keys::LastNumber(row.key)));
      if (key.starts_with(keys::kFileChunks) && !image.remove()) {
        PICKET_CO_TRY(ReviewKeptChunk(&batch, row.key, ChunkId(keys::DecodeU64(image.value())), from));
      }
      continue;
    }
    batch.Remove(row.key);
    if (!key.starts_with(keys::kFileChunks) || image.remove()) continue;
    const ChunkId id(keys::DecodeU64(image.value()));
    auto chunk = chunks_.Get(id);
    if (!chunk) co_return Fail(chunk.error());
    const auto references = chunks_.References(id);
    if (!references) co_return Fail(references.error());
    if (*chunk && *references > 0) {  // the image's reference goes, not that of the file in the record
      (*chunk)->set_inode(kKeptInode.value);
      (*chunk)->set_index(id.value);
    }
    if (*chunk && (*chunk)->inode() == kKeptInode.value) chunks_.TurnToGarbage(&batch, id, std::move(**chunk));
  }
  if (more) {
    *after = previous;
    if (!previous.empty()) retained_.RecountedThrough(keys::ImageOf(previous));
  } else {
    retained_.FinishRecount(&batch);
  }
  if (!batch.empty()) {
    auto committed = co_await task.duty().CommitPaced(std::move(batch));
    if (!committed) co_return Fail(committed.error());
  }
  co_return more;
}

}  // namespace picket
