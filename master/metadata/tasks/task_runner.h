// Runs the background tasks of an active master. A task is a row with a step. The runner owns the loop: it asks
// JudgeTask before each step (I660), waits between steps, retries, and reports failures to the log and to the
// cluster's status (I661). Runs on the master's executor.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <utility>

#include "common/base/error.h"
#include "common/env/env.h"
#include "common/env/sync.h"
#include "common/obs/background_tasks.h"
#include "master/metadata/tasks/task_rule.h"
#include "master/metadata/txn/duty_handle.h"

namespace picket {

// When a step wants the next one. Nothing runs between the end of a step and the wait, so no signal is missed.
struct NextStep {
  enum class Kind : uint8_t { kMore, kIdle, kPause, kDone };
  Kind kind = Kind::kIdle;
  std::optional<Nanos> time;

  // At once, without yielding. The step must have suspended.
  static NextStep More() { return {Kind::kMore, {}}; }
  // At the row's signal, or after `time`, which defaults to the row's interval.
  static NextStep Idle(std::optional<Nanos> time = {}) { return {Kind::kIdle, time}; }
  // After `time`, whatever the signal says.
  static NextStep Pause(Nanos time) { return {Kind::kPause, time}; }
  // Never: the task's work is complete.
  static NextStep Done() { return {Kind::kDone, {}}; }
};
using StepResult = Task<Result<NextStep>>;
// The step of a task that makes one whole pass in each interval.
StepResult IdleAfter(Task<Status> pass);

// What a step gets. It lives as long as the runner, so work that a step spawns may keep it.
class TaskContext {
 public:
  // Stages the task's batches.
  DutyHandle duty() const { return duty_; }
  // For a step that has suspended: whether the task would be allowed to begin a step now. A step may return this
  // error, which does not count as a failure.
  Status MayGoOn() const;
  // One more part of a long step is done, so the step does not hang.
  void NoteProgress() const { reporter_.NoteProgress(); }
  // When the task first ran, or last ran again after it had to wait.
  Mono resumed() const { return resumed_; }
  // By how much the wait before this step took too long, as it does when the process was paused.
  Nanos late() const { return late_; }

 private:
  friend class TaskRunner;
  TaskContext(MetaStore& store, const Serving& serving, TaskEffect effect, DutyHandle duty)
      : store_(store), serving_(serving), effect_(effect), duty_(duty) {}
  TaskVerdict Judge() const { return JudgeTask(store_, serving_, effect_); }

  MetaStore& store_;
  const Serving& serving_;
  const TaskEffect effect_;
  const DutyHandle duty_;
  BackgroundTasks::Reporter reporter_;
  Mono resumed_;
  Nanos late_{};
};

struct TaskRow {
  std::string name;  // unique; completes "... has been failing for 5 min"
  TaskEffect effect = TaskEffect::kChangesMetadata;
  MasterDuty duty = MasterDuty::kMonitoring;  // the author of its batches
  std::optional<Nanos> interval = {};         // without one, an idle task waits only for its signal
  Signal* signal = nullptr;
  bool starts_at_once = false;      // else the task begins idle
  std::optional<Nanos> retry = {};  // the pause after a failed step; without one, the task is idle then
  bool long_steps = false;          // a step may rightly exceed BackgroundTasks::kLongestStep
  std::function<StepResult(const TaskContext&)> step;
  std::function<Result<BackgroundTasks::Backlog>()> backlog = {};  // optional
  std::function<Task<>()> on_pause =
      {};  // optional: ends what earlier steps have begun, whenever a step is not allowed
};

class TaskRunner {
 public:
  // For tests. It is called with the task's name before each step, and an error takes the place of that step.
  using StepHook = std::function<Status(const std::string&)>;

  static constexpr Nanos kRecheckInterval = 1s;  // at most, for a task that has to wait
  static constexpr Nanos kRepeatWarningAfter = 1min;

  TaskRunner(Env& env, MetaStore& store, DutyIssuer issuer, const Serving& serving, StepHook before_step = {})
      : env_(env),
        store_(store),
        issuer_(issuer),
        serving_(serving),
        before_step_(std::move(before_step)),
        health_(env) {}

  // Before Start. REQUIRES: the row has an interval, or both a signal and a retry.
  void Add(TaskRow row);
  // Starts the tasks that `wanted` accepts; by default all.
  void Start(const std::function<bool(const TaskRow&)>& wanted = {});
  // Takes one step of a task that has not been started, if it may run.
  StepResult StepOnce(std::string name);

  // To be called regularly: the first for the rows that measure their backlog, the second for one that others count.
  void SampleBacklogs();
  void NoteBacklog(const std::string& name, BackgroundTasks::Backlog backlog);
  const BackgroundTasks& health() const { return health_; }

 private:
  struct Entry {
    TaskRow row;
    TaskContext context;
    bool waited = true;        // since the last step
    std::string warning = {};  // the last one, while steps fail
    Mono warned = {};
  };
  Entry* Find(const std::string& name);
  Task<> Loop(Entry* task);
  Task<NextStep> Step(Entry* task);
  Task<NextStep> Hold(Entry* task, TaskVerdict verdict);
  void NoteOutcome(Entry* task, const Error* error);

  Env& env_;
  MetaStore& store_;
  const DutyIssuer issuer_;
  const Serving& serving_;
  const StepHook before_step_;
  BackgroundTasks health_;
  std::list<Entry> tasks_;
};

}  // namespace picket
