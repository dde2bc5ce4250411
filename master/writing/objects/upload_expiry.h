// Aborts idle multipart uploads, and removes the rows of those that other interfaces have deleted (I575). Runs on the
// master's executor.
#pragma once

#include <string>

#include "master/metadata/tasks/task_runner.h"
#include "master/writing/files/deletion_audit.h"
#include "master/writing/files/upload_table.h"

namespace picket {

class UploadExpiry {
 public:
  UploadExpiry(Env& env, MetaStore& store, const SessionTable& sessions, UploadTable uploads, DeletionAudit& audit,
               Nanos idle_limit)
      : env_(env), store_(store), sessions_(sessions), uploads_(uploads), audit_(audit), idle_limit_(idle_limit) {}

  void AddTasks(TaskRunner* tasks);

 private:
  // Goes on after an error, and returns the last one.
  Task<Status> Pass(const TaskContext& task);
  Status Examine(DutyHandle duty, std::string key);

  Env& env_;
  MetaStore& store_;
  const SessionTable& sessions_;
  const UploadTable uploads_;
  DeletionAudit& audit_;
  const Nanos idle_limit_;
};

}  // namespace picket
