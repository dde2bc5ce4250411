// Applies the expiry rules of buckets. Ages end at midnight, so it walks a bucket once a day, and when its rules are
// set. Buckets take turns page by page. A page only yields candidates: each is judged again in the turn that deletes it
// (I871). A new master begins all walks anew. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/deletion_audit.h"
#include "master/writing/objects/expiry_judge.h"
#include "master/writing/service/file_service.h"

namespace picket {

class ObjectExpiry {
 public:
  ObjectExpiry(Env& env, const Namespace& names, const SessionTable& sessions, const RangeLockTable& locks,
               FilesInUse& in_use, PurgeQueue& purge, FileService& files, DeletionAudit& audit, Nanos day);

  void AddTasks(TaskRunner* tasks);

  // For the cluster's status, which every user may read, so they name no bucket. Empty if no bucket has rules.
  std::string Summary() const;
  std::vector<std::string> Problems() const;

 private:
  struct Level {
    std::string directory;                         // its key
    std::string after = {};                        // empty before the first page, and after the last
    std::vector<std::string> subdirectories = {};  // of the last page, not yet entered
  };
  struct Walk {
    uint64_t rules_revision = 0;
    int64_t day = 0;            // on which it began
    std::vector<Level> levels;  // when none is left, the uploads follow
    std::string after_upload;
    uint64_t refusals = 0;

    // `page` is of the innermost level.
    void MovePast(const ExpiryJudge::Page& page);
  };

  Task<Status> FindBuckets();
  void BeginWalkIfDue(InodeId bucket, uint64_t rules_revision);
  StepResult Step(const TaskContext& task);
  // Handles one page, and returns the number of its entries.
  Task<Result<size_t>> Advance(const TaskContext& task, InodeId bucket);
  Task<Status> DeleteIfDue(const TaskContext& task, InodeId bucket, std::string key);
  Task<Status> AbortIfDue(const TaskContext& task, InodeId bucket, std::string row_key);
  // Succeeds if the error concerns only one entry, so that the walk can go on.
  Status PassOver(const Error& error, Walk* walk);
  bool IsPaused();
  BackgroundTasks::Backlog MeasureBacklog() const;

  Env& env_;
  MetaStore& store_;
  FilesInUse& in_use_;
  FileService& files_;
  DeletionAudit& audit_;
  const Nanos interval_;  // between two searches for buckets
  const ExpiryClock clock_;
  const ExpiryJudge::Sources sources_;
  std::optional<Mono> searched_;
  std::string pause_;
  std::map<InodeId, Walk> walks_;  // one for each bucket that has rules
  std::set<InodeId> unfinished_;
  InodeId last_turn_;
  uint64_t pages_ = 0;
  uint64_t removed_ = 0;
};

}  // namespace picket
