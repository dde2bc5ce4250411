#include "master/writing/files/goal_changes.h"

#include <vector>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

constexpr Nanos kPauseAfterError = 10s;
constexpr Nanos kPause = 1s;   // while files are open, or their shared chunks cannot be copied
constexpr Nanos kYield = 1ms;  // after a step that found nothing to change

}  // namespace

void GoalChanges::Add(Batch* batch, InodeId file) {
  batch->Put(keys::GoalChange(file), keys::EncodeU64(0));
  sharing_.Forget(file);
  resume_at_.erase(file);
  again_ = true;
  added_.NotifyAll();
}

void GoalChanges::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the change of replication factors",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kReplication,
              .signal = &added_,
              .starts_at_once = true,
              .retry = kPauseAfterError,
              .step = [this](const TaskContext& task) { return Advance(task); }});
}

StepResult GoalChanges::Advance(const TaskContext& task) {
  if (store_.ReadsAreSlow()) {
    co_await store_.ReadWithoutWaiting([this] { TouchRows(); });
    PICKET_CO_TRY(task.MayGoOn());
  }
  co_return co_await Take(task.duty());
}

void GoalChanges::TouchRows() const {
  const auto rows = store_.Scan(keys::kGoalChanges, after_, kMaxFilesPerStep);
  if (!rows) return;
  uint64_t left = kMaxChunksPerStep;
  for (const MetaRow& row : *rows) {
    const auto file = names_.Get(InodeId(keys::LastNumber(row.key)));
    if (!file || left == 0) continue;
    const uint64_t first = resume_at_.contains(file->id) ? resume_at_.at(file->id) : keys::DecodeU64(row.value);
    std::ignore = chunks_.OfFile(file->id, first, left);
    left -= std::min(left, std::max(file->inode.chunk_count(), first) - first);
  }
}

StepResult GoalChanges::Take(DutyHandle duty) {
  if (PICKET_MUTANT(goal_rounds)) after_.clear();
  if (after_.empty()) again_ = false;
  auto rows = store_.Scan(keys::kGoalChanges, after_, kMaxFilesPerStep);
  if (!rows) co_return Fail(rows.error());
  if (rows->empty() && after_.empty()) co_return NextStep::Idle();
  Work work;
  if (!rows->empty()) names_.snapshots().PrepareChange(InodeId(keys::LastNumber(rows->front().key)));
  work.chunks_left = chunks_.StepSize(kMaxChunksPerStep);
  for (const MetaRow& row : *rows) {
    if (work.chunks_left == 0 || work.sharers_read >= kMaxSharersPerStep) break;
    after_ = row.key;
    PICKET_CO_TRY(TakeFile(row, &work));
  }
  if (rows->size() < kMaxFilesPerStep && (rows->empty() || after_ == rows->back().key)) after_.clear();
  if (work.batch.empty()) {
    co_await env_.Sleep(kYield);
  } else {
    auto committed = co_await duty.Commit(std::move(work.batch));
    if (!committed) co_return Fail(committed.error());
    for (const auto& [chunk, goal] : work.goals) attention_.Add(chunk);
  }
  co_return again_ || !after_.empty() ? NextStep::More() : NextStep::Idle(kPause);
}

Status GoalChanges::TakeFile(const MetaRow& row, Work* work) {
  const InodeId id(keys::LastNumber(row.key));
  if (sharing_.IsDeferred(id)) return {};
  const uint64_t stored = keys::DecodeU64(row.value);
  const auto resumed = resume_at_.extract(id);
  auto file = names_.Get(id);
  if (!file) {
    if (file.error().code != Code::kNotFound) return Fail(file.error());
    work->batch.Remove(row.key);
    work->sharers_read += sharing_.Forget(id);
    return {};
  }
  uint64_t next = resumed ? resumed.mapped() : stored;
  auto chunks = chunks_.OfFile(id, next, work->chunks_left);
  if (!chunks) return Fail(chunks.error());
  bool last = chunks->size() < work->chunks_left;
  work->chunks_left -= chunks->size();
  std::optional<uint64_t> first_left;
  if (resumed) first_left = stored;
  for (ChunkRow& chunk : *chunks) {
    const uint64_t index = chunk.record.index();
    next = index + 1;
    const auto taken = TakeChunk(*file, std::move(chunk), work);
    if (!taken) return Fail(taken.error());
    if (!*taken && !first_left) first_left = index;
    if (work->sharers_read < kMaxSharersPerStep) continue;
    work->chunks_left = 0;
    last = last && &chunk == &chunks->back();
    break;
  }
  if (!last) again_ = true;
  if (!first_left) work->sharers_read += sharing_.Forget(id);
  if (first_left && !last) resume_at_[id] = next;
  if (first_left && last) sharing_.Defer(id);

  const auto session = sessions_.Find(id);
  const bool open = session && !session->open_chunks.empty() && !PICKET_MUTANT(goal_open_chunk);
  if (last && !open && !first_left) {
    work->batch.Remove(row.key);
    return {};
  }
  next = first_left.value_or(next);
  for (size_t i = 0; last && open && i < session->open_chunks.size(); ++i) {
    auto record = chunks_.Get(session->open_chunks[i]);
    if (!record) return Fail(record.error());
    next = std::min(next, *record ? (*record)->index() : 0);
  }
  if (next != stored) work->batch.Put(row.key, keys::EncodeU64(next));
  return {};
}

Result<bool> GoalChanges::TakeChunk(const Entry& file, ChunkRow chunk, Work* work) {
  const auto factor = chunks_.WantedReplication(chunk, file.inode.replication());
  if (!factor) return Fail(factor.error());
  const uint32_t wanted = *factor;
  if (const auto set = work->goals.find(chunk.id); set != work->goals.end()) return set->second == wanted;
  if (chunk.record.replication() == wanted) return true;
  const auto references = chunks_.References(chunk.id);
  if (!references) return Fail(references.error());
  uint32_t goal = wanted;
  if (chunk.record.has_coding()) {
    // Its fragments stay as they are. The record's factor is only for reports, which a sole file may set.
    if (*references > 1) return true;
    auto record = chunks_.Get(chunk.id);
    if (!record) return Fail(record.error());
    chunk.record = std::move(**record);
  } else if (*references > 0) {
    const auto agreed = sharing_.Agree(file.id, wanted, chunk, *references, &work->sharers_read);
    if (!agreed) return Fail(agreed.error());
    if (*agreed == chunk.record.replication()) return false;
    goal = *agreed;
    // The stored record may name another file.
    auto record = chunks_.Get(chunk.id);
    if (!record) return Fail(record.error());
    chunk.record = std::move(**record);
  }
  chunk.record.set_replication(goal);
  chunks_.Put(&work->batch, chunk.id, chunk.record);
  work->goals[chunk.id] = goal;
  return goal == wanted;
}

}  // namespace picket
