#include "master/files/goal_changes.h"

#include <vector>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/store/keys.h"

namespace picket {
namespace {

constexpr Nanos kPauseAfterError = 10s;
constexpr Nanos kPause = 1s;  // while files are open, or an operator wants quiet
constexpr size_t kMaxFilesPerStep = 64;
constexpr size_t kUnsharedAtOnce = 4;
constexpr Nanos kUnshareTime = 30s;  // then the step ends, and the copy goes on

Task<> CountSuccess(Task<Status> task, size_t* successes) {
  const Status status = co_await std::move(task);
  if (status) ++*successes;
}

}  // namespace

void GoalChanges::Add(Batch* batch, InodeId file) {
  batch->Put(keys::GoalChange(file), keys::EncodeU64(0));
  added_.NotifyAll();
}

Task<> GoalChanges::Run() {
  while (!store_.failed() && serving_.Check()) {
    if (serving_.quiet()) {
      co_await env_.Sleep(kPause);
      continue;
    }
    auto step = co_await Take();
    if (!step) {
      PICKET_LOG(env_, kWarning, "giving chunks their new goal: {}", step.error().ToString());
      co_await env_.Sleep(kPauseAfterError);
    } else if (*step == Step::kWaits) {
      co_await added_.WaitFor(kPause);
    } else if (*step == Step::kNothing) {
      // Nothing ran between the look at the table and here, so no addition is missed.
      co_await added_.Wait();
    }
  }
}

Task<Result<GoalChanges::Step>> GoalChanges::Take() {
  PICKET_CO_TRY(store_.CheckWritable());
  auto rows = store_.Scan(keys::kGoalChanges, "", kMaxFilesPerStep);
  if (!rows) co_return Fail(rows.error());
  if (rows->empty()) co_return Step::kNothing;
  Batch batch;
  std::vector<ChunkId> changed;
  std::vector<InodeId> sharing;
  size_t left = kMaxChunksPerStep;
  for (const MetaRow& row : *rows) {
    if (left == 0) break;
    const InodeId id(keys::LastNumber(row.key));
    auto file = names_.Get(id);
    if (!file) {
      if (file.error().code != Code::kNotFound) co_return Fail(file.error());
      batch.Remove(row.key);
      continue;
    }
    auto chunks = chunks_.OfFile(id, keys::DecodeU64(row.value), left);
    if (!chunks) co_return Fail(chunks.error());
    // The other files of a shared chunk keep their replication factor.
    const auto shared = [&](const ChunkRow& chunk) {
      return chunk.record.replication() != file->inode.replication() && chunks_.References(chunk.id).value_or(1) > 0;
    };
    if (std::ranges::any_of(*chunks, shared)) {
      sharing.push_back(id);
      continue;
    }
    const bool last = chunks->size() < left;
    left -= chunks->size();
    uint64_t next = keys::DecodeU64(row.value);
    for (ChunkRow& chunk : *chunks) {
      next = chunk.record.index() + 1;
      if (chunk.record.replication() == file->inode.replication()) continue;
      chunk.record.set_replication(file->inode.replication());
      chunks_.Put(&batch, chunk.id, chunk.record);
      changed.push_back(chunk.id);
    }
    const auto session = sessions_.Find(id);
    if (last && (!session || session->open_chunks.empty() || PICKET_MUTANT(goal_open_chunk))) {
      batch.Remove(row.key);
      continue;
    }
    for (size_t i = 0; last && i < session->open_chunks.size(); ++i) {
      auto record = chunks_.Get(session->open_chunks[i]);
      if (!record) co_return Fail(record.error());
      next = std::min(next, *record ? (*record)->index() : 0);
    }
    if (next != keys::DecodeU64(row.value)) batch.Put(row.key, keys::EncodeU64(next));
  }
  if (batch.empty()) {
    size_t copied = 0;
    const auto unshare = [&](size_t i) {
      return CountSuccess(unshare_(sharing[i], 0, env_.Now() + kUnshareTime), &copied);
    };
    co_await InLanes(&env_, kUnsharedAtOnce, sharing.size(), unshare);
    co_return copied > 0 ? Step::kWorked : Step::kWaits;
  }
  auto committed = co_await store_.Commit(std::move(batch));
  if (!committed) co_return Fail(committed.error());
  for (ChunkId chunk : changed) attention_.Add(chunk);
  co_return Step::kWorked;
}

}  // namespace picket
