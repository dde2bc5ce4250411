#include "master/writing/attachments/attachment_reaper.h"

#include <algorithm>
#include <vector>

#include "common/base/mutation.h"

namespace picket {

void AttachmentReaper::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "mount expiry",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kAttachments,
              .interval = kScanInterval,
              .step = std::bind_front(&AttachmentReaper::Scan, this)});
  tasks->Add({.name = "the release of ended mounts",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kAttachments,
              .interval = kScanInterval,
              .signal = &attachments_.ended(),
              .starts_at_once = true,
              .step = std::bind_front(&AttachmentReaper::BeginReleases, this)});
}

StepResult AttachmentReaper::Scan(const TaskContext& task) {
  // After a pause of the master, renewals are still on their way.
  if (task.late() >= kScanInterval) co_return NextStep::Idle();
  Batch batch;
  scan_after_ = EndExpired(&batch, scan_after_);
  if (scan_after_ == 0) RemoveLocksOfDeletedFiles(&batch);
  if (scan_after_ == 0) RemoveLocksOfFormerHolders(&batch);
  if (!batch.empty()) PICKET_CO_TRY(task.duty().Stage(std::move(batch)));  // after a failure the tables are read again
  co_return scan_after_ == 0 ? NextStep::Idle() : NextStep::Pause(0ns);
}

StepResult AttachmentReaper::BeginReleases(const TaskContext& task) {
  for (const auto& [id, attachment] : attachments_.all()) {
    if (attachment.ended() && releasing_.insert(id).second) env_.Spawn(Release(task, id));
  }
  PICKET_CO_TRY(std::exchange(released_, Status()));
  co_return NextStep::Idle();
}

uint64_t AttachmentReaper::EndExpired(Batch* batch, uint64_t after) {
  size_t examined = 0;
  for (auto it = attachments_.all().upper_bound(after); it != attachments_.all().end(); ++it) {
    const auto& [id, attachment] = *it;
    std::string reason = barred_(attachment.row);
    if (reason.empty() && !attachment.ended()) reason = LostLockOf(attachment.row);
    const bool limited = !attachment.row.sole_writer() || PICKET_MUTANT(volume_no_hard_limit);
    if (reason.empty() && limited && env_.Now() - attachment.renewed >= attachment.hard_limit()) {
      reason = "it was not renewed within its hard limit (hard_limit)";
    }
    if (!reason.empty()) attachments_.End(batch, id, std::move(reason));
    if (++examined == kAttachmentsPerStep) return id;
  }
  return 0;
}

std::string AttachmentReaper::LostLockOf(const record::Attachment& attachment) const {
  for (const proto::Sequencer& lock : attachment.locks()) {
    if (const Status held = held_.CheckHeld(lock); !held && held.error().code == Code::kStaleLock) {
      return held.error().message;
    }
  }
  return "";
}

bool AttachmentReaper::EndHoldings(Batch* batch, InodeId lock) {
  if (PICKET_MUTANT(lock_awaits_holdings)) return false;
  const std::vector<uint64_t> attached = attachments_.UnderLock(lock);
  for (const uint64_t id : attached) attachments_.End(batch, id, "its lock has ended, and another client is taking it");
  return locks_.RemoveUnder(batch, lock, /*except_generation=*/0) || !attached.empty();
}

// For readers, when nobody takes the guard's lock. Bytes of the last holder must not arrive under their locks.
void AttachmentReaper::RemoveLocksOfFormerHolders(Batch* batch) {
  for (const InodeId lock : locks_.GuardLocks()) {
    if (!sessions_.OpenedUnder(lock, "").empty() && !PICKET_MUTANT(range_locks_await_sessions)) continue;
    const auto session = sessions_.Find(lock);
    locks_.RemoveUnder(batch, lock, session && !session->recovering ? session->generation.value : 0);
    if (batch->rows().size() >= kRowsPerScan) return;
  }
}

// No request can reach these locks, and inode numbers are not reused. They only count against the limits.
void AttachmentReaper::RemoveLocksOfDeletedFiles(Batch* batch) {
  const std::vector<InodeId> files = locks_.Files(last_scanned_, kFilesPerScan);
  last_scanned_ = files.size() == kFilesPerScan ? files.back() : InodeId();
  for (const InodeId id : files) {
    const auto file = names_.Get(id);
    const bool deleted =
        file ? id != kRootInode && Namespace::IsDetached(file->inode) && file->inode.readable_until_ns() == 0
             : file.error().code == Code::kNotFound;
    if (deleted) locks_.RemoveOfFile(batch, id);
    if (batch->rows().size() < kRowsPerScan) continue;
    last_scanned_ = id;
    return;
  }
}

Task<> AttachmentReaper::BeginRecovery(uint64_t id, InodeId file) {
  const auto session = sessions_.Find(file);
  const auto* const attachment = attachments_.Find(id);
  if (!session || session->attachment != id || attachment == nullptr || !attachment->ended()) co_return;
  if (recoverer_.Runs(file)) co_return;
  Recoverer::Ask ask;
  ask.inode = file;
  ask.reason = "its mount's attachment ended: " + attachment->row.end_reason();
  ask.by_holder = attachment->row.end_reason() == AttachmentTable::kUnmounted;
  ask.deadline = env_.Now() + kScanInterval;
  (void)co_await recoverer_.Begin(std::move(ask));  // Release looks at the session again
}

Task<> AttachmentReaper::Release(const TaskContext& task, uint64_t id) {
  InodeId last_kept;  // an attachment that has ended keeps no further file
  for (Nanos pause = 5ms; task.MayGoOn();) {
    const auto* const attachment = attachments_.Find(id);
    if (attachment == nullptr || !attachment->ended()) break;
    std::vector<InodeId> open = sessions_.OfAttachment(id);
    if (PICKET_MUTANT(recovery_before_locks))
      std::erase_if(open, [this](InodeId file) { return recoverer_.Runs(file); });
    if (!open.empty()) {
      co_await InLanes(&env_, kFencedAtOnce, open.size(), [&](size_t i) { return BeginRecovery(id, open[i]); });
      co_await env_.Sleep(pause);
      pause = std::min<Nanos>(2 * pause, 1s);
      continue;
    }
    Batch batch;
    locks_.RemoveOfAttachment(&batch, id);
    if (batch.empty()) {
      const auto released = kept_.ReleaseSome(&batch, id, &last_kept);
      if (!released) {
        released_ =
            Fail(released.error().code, "attachment " + Generation(id).ToString() + ": " + released.error().message);
        break;
      }
      if (*released == 0) attachments_.Remove(&batch, id);
    }
    if (!co_await task.duty().Commit(std::move(batch))) break;
  }
  releasing_.erase(id);
}

}  // namespace picket
