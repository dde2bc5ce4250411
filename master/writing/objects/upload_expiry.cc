#include "master/writing/objects/upload_expiry.h"

#include <algorithm>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/store/age_clock.h"
#include "master/metadata/store/keys.h"

namespace picket {

void UploadExpiry::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "multipart upload expiry",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kUploadExpiry,
              .interval = std::min<Nanos>(idle_limit_ / 4, 10min),
              .step = [this](const TaskContext& task) { return IdleAfter(Pass(task)); }});
}

Task<Status> UploadExpiry::Pass(const TaskContext& task) {
  constexpr size_t kRowsPerCommit = 64;
  Status outcome;
  for (std::string after;;) {
    PICKET_CO_ASSIGN(rows, store_.Scan(keys::kUploads, after, kRowsPerCommit));
    if (rows.empty()) break;
    for (const MetaRow& row : rows) {
      co_await store_.Preload([&] { std::ignore = uploads_.Read(row.key); });
      PICKET_CO_TRY(task.MayGoOn());
      if (Status examined = Examine(task.duty(), row.key); !examined) outcome = std::move(examined);
      co_await env_.Sleep(0ns);
    }
    after = rows.back().key;
    PICKET_CO_TRY(co_await store_.ReadBarrier());
    task.NoteProgress();
  }
  co_return outcome;
}

Status UploadExpiry::Examine(DutyHandle duty, std::string key) {
  PICKET_ASSIGN(found, uploads_.Read(std::move(key)));
  if (!found) return {};
  const StoredUpload& upload = *found;
  const bool exists = !upload.path.is_root();
  const record::Inode& inode = upload.directory.inode;  // in format 8, only its ctime shows the last change
  const int64_t changed_ns = std::max(inode.ctime_ns(), Namespace::ArrivalOf(inode));
  const bool active = changed_ns > store_.age_clock().Read().CutoffNs(idle_limit_) ||
                      sessions_.HasPendingIn(upload.directory.id, InodeId());
  // No listing shows an upload whose directory has moved, so nobody could abort it.
  if (exists && active && !UploadTable::HasMoved(upload) && !PICKET_MUTANT(s3_upload_active)) return {};
  Batch batch;
  const bool aborts = exists && uploads_.CheckRemovable(upload);
  if (aborts) {
    PICKET_TRY(uploads_.Abort(&batch, upload, sessions_));
    PICKET_LOG(env_, kInfo, "the idle or moved multipart upload {} is aborted", upload.path.Quoted());
  } else {
    UploadTable::RemoveRow(&batch, upload);
  }
  PICKET_TRY(duty.Stage(std::move(batch)));
  if (!aborts) return {};
  audit_.Record(
      {.task = "expiry", .path = UploadTable::TargetIn(upload.key), .upload_id = UploadTable::IdIn(upload.key)});
  return {};
}

}  // namespace picket
