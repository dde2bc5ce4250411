// Ends attachments at their hard limit, on revocation or with their locks, and releases what ended ones hold, in this
// order:
//
//   write sessions, until their recovery has finished → range locks (I337) → kept files → the attachment's row
//
// Each step follows from the tables alone, so a new master continues it. It also removes the locks of deleted files.
// Runs on the master's executor.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/attachments/attachment_table.h"
#include "master/writing/attachments/lock_table.h"
#include "master/writing/files/kept_files.h"
#include "master/writing/recovery/recovery.h"

namespace picket {

class AttachmentReaper {
 public:
  // Why the attachment must end although it may be renewed; else empty.
  using Barred = std::function<std::string(const record::Attachment&)>;
  static constexpr Nanos kScanInterval = 2s;
  static constexpr size_t kFencedAtOnce = 64;   // sessions of one attachment
  static constexpr size_t kFilesPerScan = 256;  // of those with locks
  static constexpr size_t kRowsPerScan = 1024;  // that it removes; a file has one for each mount
  static constexpr size_t kAttachmentsPerStep = 256;

  AttachmentReaper(Env& env, Namespace& names, SessionTable& sessions, Recoverer& recoverer,
                   AttachmentTable& attachments, RangeLockTable& locks, const LockFence& held, KeptFiles kept,
                   Barred barred)
      : env_(env),
        names_(names),
        sessions_(sessions),
        recoverer_(recoverer),
        attachments_(attachments),
        locks_(locks),
        held_(held),
        kept_(kept),
        barred_(std::move(barred)) {}

  void AddTasks(TaskRunner* tasks);
  // Ends the attachments and frees the range locks that the last holders of a lock have left (I1006). False: nothing is
  // left. REQUIRES: nobody holds the lock, and the sessions that were opened under it have ended.
  bool EndHoldings(Batch* batch, InodeId lock);

 private:
  // Examines a page of the attachments above `after`. Returns the `after` of the next page; 0 if none follows.
  uint64_t EndExpired(Batch* batch, uint64_t after);
  void RemoveLocksOfDeletedFiles(Batch* batch);
  void RemoveLocksOfFormerHolders(Batch* batch);
  // Empty unless one of its locks has ended.
  std::string LostLockOf(const record::Attachment& attachment) const;
  Task<> Release(const TaskContext& task, uint64_t id);
  Task<> BeginRecovery(uint64_t id, InodeId file);
  StepResult Scan(const TaskContext& task);
  StepResult BeginReleases(const TaskContext& task);

  Env& env_;
  Namespace& names_;
  SessionTable& sessions_;
  Recoverer& recoverer_;
  AttachmentTable& attachments_;
  RangeLockTable& locks_;
  const LockFence& held_;
  const KeptFiles kept_;
  const Barred barred_;
  std::set<uint64_t> releasing_;
  InodeId last_scanned_;
  uint64_t scan_after_ = 0;
  Status released_;  // the last failure of Release, which the next step reports
};

}  // namespace picket
