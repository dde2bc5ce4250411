#include "master/metadata/tasks/task_runner.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "master/metadata/txn/serving.h"

namespace picket {

StepResult IdleAfter(Task<Status> pass) {
  PICKET_CO_TRY(co_await std::move(pass));
  co_return NextStep::Idle();
}

Status TaskContext::MayGoOn() const {
  const TaskVerdict verdict = Judge();
  if (verdict.runs()) return {};
  return Fail(Code::kUnavailable, "background work is paused: " + std::string(verdict.reason));
}

void TaskRunner::Add(TaskRow row) {
  PICKET_CHECK(row.interval || (row.signal != nullptr && row.retry));
  PICKET_CHECK(Find(row.name) == nullptr);
  TaskContext context(store_, serving_, row.effect, issuer_.For(row.duty));
  context.reporter_ = health_.ReporterOf(row.name);
  tasks_.push_back({.row = std::move(row), .context = context});
}

TaskRunner::Entry* TaskRunner::Find(const std::string& name) {
  const auto found = std::ranges::find_if(tasks_, [&name](const Entry& task) { return task.row.name == name; });
  return found == tasks_.end() ? nullptr : &*found;
}

void TaskRunner::Start(const std::function<bool(const TaskRow&)>& wanted) {
  for (Entry& task : tasks_) {
    if (!wanted || wanted(task.row)) env_.Spawn(Loop(&task));
  }
}

StepResult TaskRunner::StepOnce(std::string name) {
  Entry* const task = Find(name);
  PICKET_CHECK(task != nullptr);
  PICKET_CO_TRY(task->context.MayGoOn());
  co_return co_await task->row.step(task->context);
}

Task<> TaskRunner::Loop(Entry* task) {
  using enum NextStep::Kind;
  const TaskRow& row = task->row;
  for (NextStep next = row.starts_at_once ? NextStep::More() : NextStep::Idle(); next.kind != kDone;) {
    const std::optional<Nanos> time = next.time ? next.time : row.interval;
    const Mono asleep = env_.Now();
    if (next.kind == kMore) {
      // The step has yielded.
    } else if (!time) {
      co_await row.signal->Wait();
    } else if (next.kind == kIdle && row.signal != nullptr) {
      co_await row.signal->WaitFor(*time);
    } else {
      co_await env_.Sleep(*time);
    }
    task->context.late_ = time ? std::max<Nanos>(env_.Now() - asleep - *time, 0ns) : 0ns;
    const TaskVerdict verdict = PICKET_MUTANT(task_waits) ? TaskVerdict() : task->context.Judge();
    if (verdict.runs()) {
      next = co_await Step(task);
    } else {
      next = co_await Hold(task, verdict);
    }
  }
}

Task<NextStep> TaskRunner::Hold(Entry* task, TaskVerdict verdict) {
  task->waited = true;
  NoteOutcome(task, nullptr);  // the status has a check for each cause of a pause
  if (task->row.on_pause) co_await task->row.on_pause();
  if (verdict.action == TaskVerdict::Action::kStop) co_return NextStep::Done();
  co_return NextStep::Idle(std::min(task->row.interval.value_or(kRecheckInterval), kRecheckInterval));
}

Task<NextStep> TaskRunner::Step(Entry* task) {
  const TaskRow& row = task->row;
  if (std::exchange(task->waited, false)) task->context.resumed_ = env_.Now();
  if (!row.long_steps) task->context.reporter_.Begin();
  Result<NextStep> next;
  if (const Status hooked = before_step_ ? before_step_(row.name) : Status(); !hooked) next = Fail(hooked.error());
  if (next) next = co_await row.step(task->context);
  if (!next && !task->context.Judge().runs()) co_return NextStep::Pause(0ns);  // a pause has interrupted it
  NoteOutcome(task, next ? nullptr : &next.error());
  co_return next.value_or(row.retry ? NextStep::Pause(*row.retry) : NextStep::Idle());
}

void TaskRunner::NoteOutcome(Entry* task, const Error* error) {
  task->context.reporter_.End(PICKET_MUTANT(task_failure_shows) ? nullptr : error);
  if (error == nullptr) return task->warning.clear();
  std::string warning = error->ToString();
  if (warning == task->warning && env_.Now() - task->warned < kRepeatWarningAfter) return;
  PICKET_LOG(env_, kWarning, "{} has failed and will be tried again: {}", task->row.name, warning);
  task->warning = std::move(warning);
  task->warned = env_.Now();
}

void TaskRunner::SampleBacklogs() {
  for (const Entry& task : tasks_) {
    if (!task.row.backlog) continue;
    // If the metadata cannot be read, the task's own steps fail too.
    if (auto backlog = task.row.backlog()) NoteBacklog(task.row.name, std::move(*backlog));
  }
}

void TaskRunner::NoteBacklog(const std::string& name, BackgroundTasks::Backlog backlog) {
  // Tasks feed each other, so no backlog counts while any kind of work is paused. Afterwards each gets its full time.
  if (!JudgeTask(store_, serving_, TaskEffect::kConvertsChunks).runs()) {
    backlog.left = 0;
    backlog.behind = false;
  }
  health_.NoteBacklog(name, std::move(backlog));
}

}  // namespace picket
