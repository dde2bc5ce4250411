// Aborts idle multipart uploads, and removes the rows of those that other interfaces have deleted (I575). Runs on the
// master's executor.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "common/obs/background_tasks.h"
#include "master/writing/files/upload_table.h"

namespace picket {

class UploadExpiry {
 public:
  // Nothing is removed while `paused` returns true.
  UploadExpiry(Env& env, MetaStore& store, const SessionTable& sessions, UploadTable uploads, Nanos idle_limit,
               std::function<bool()> paused)
      : env_(env),
        store_(store),
        sessions_(sessions),
        uploads_(uploads),
        idle_limit_(idle_limit),
        paused_(std::move(paused)) {}

  Task<> Run(BackgroundTasks::Reporter reporter);

 private:
  // Goes on after an error, and returns the last one.
  Task<Status> Pass(BackgroundTasks::Reporter reporter);
  Status Examine(std::string key);

  Env& env_;
  MetaStore& store_;
  const SessionTable& sessions_;
  const UploadTable uploads_;
  const Nanos idle_limit_;
  const std::function<bool()> paused_;
};

}  // namespace picket
