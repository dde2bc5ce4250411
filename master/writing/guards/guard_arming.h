// Takes each guard from arming to armed, or removes it (I674). An arming guard already refuses requests. It is armed in
// the turn in which a survey finds nothing in its tree. Only the guard's row is durable, so a new master surveys again.
// Runs on the master's executor.
#pragma once

#include <deque>
#include <map>
#include <utility>

#include "common/env/sync.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/writing/guards/border_survey.h"
#include "master/writing/recovery/recovery.h"
#include "proto/guards.pb.h"

namespace picket {

class GuardArming {
 public:
  static constexpr size_t kMaxArming = 64;
  static constexpr size_t kMaxFailures = 256;  // remembered for clients that are about to ask

  GuardArming(Env& env, Namespace& names, Recoverer& recoverer, BorderWatch& watch)
      : env_(env), names_(names), recoverer_(recoverer), watch_(watch), begun_(env), ended_(env) {}
  void AddTasks(TaskRunner* tasks);

  // Puts a new guard into the batch: armed if one step of a survey finds nothing, and else arming.
  Status Begin(Batch* batch, const proto::GuardRequest& request, const BorderSurvey::Goal& goal, record::Guard row);
  // Succeeds when that guard is armed, and says why if it is gone. kWaitingFor at `until`. The answer may not be
  // durable.
  Task<Status> Await(proto::GuardRequest request, BorderSurvey::Goal goal, Mono until);

 private:
  struct Progress {
    Progress(BorderWatch& watch, BorderSurvey::Goal goal) : survey(watch, goal) {}
    BorderSurvey survey;
    InodeId awaited;  // a file that is being recovered
    Mono awaited_since;
  };
  bool Exists(const BorderSurvey::Goal& goal) const;
  bool IsArming(const BorderSurvey::Goal& goal) const;
  Error Refusal(const proto::GuardRequest& request, const BorderFindings& findings) const;
  Error StillArming(const proto::GuardRequest& request, const BorderSurvey::Goal& goal) const;
  StepResult Step(const TaskContext& task);
  // True if its survey has more to do at once.
  Task<Result<bool>> Advance(DutyHandle duty, InodeId directory);
  Task<> BeginRecoveries(std::vector<InodeId> files, std::string user);

  Env& env_;
  Namespace& names_;
  Recoverer& recoverer_;
  BorderWatch& watch_;
  std::map<BorderSurvey::Goal, Progress> progress_;
  std::deque<std::pair<InodeId, BorderFindings>> failures_;
  Signal begun_;
  Signal ended_;
};

}  // namespace picket
