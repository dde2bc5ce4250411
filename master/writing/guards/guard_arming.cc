#include "master/writing/guards/guard_arming.h"

#include <fmt/format.h>

#include <tuple>

namespace picket {
namespace {

constexpr Nanos kGuardRecoveryPatience = 10s;  // a longer wait for one file counts towards the client's timeout

bool PreventsGuard(const BorderFindings& findings, const record::Guard& row) {
  return findings.crossing || (!findings.writers.empty() && !row.force());
}

}  // namespace

void GuardArming::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the arming of guards",
              .effect = TaskEffect::kChangesMetadata,
              .duty = MasterDuty::kGuards,
              .interval = 10s,
              .signal = &begun_,
              .starts_at_once = true,
              .step = std::bind_front(&GuardArming::Step, this)});
}

bool GuardArming::Exists(const BorderSurvey::Goal& goal) const {
  return names_.guards().HasGuard(goal.guard) && names_.guards().all().at(goal.guard).lock == goal.lock;
}

bool GuardArming::IsArming(const BorderSurvey::Goal& goal) const {
  return Exists(goal) && names_.guards().arming().contains(goal.guard);
}

Error GuardArming::Refusal(const proto::GuardRequest& request, const BorderFindings& findings) const {
  return findings.ToError(names_, request.caller(), Quoted(request.path()) + " cannot be guarded",
                          "'picket guard set --force'");
}

Status GuardArming::Begin(Batch* batch, const proto::GuardRequest& request, const BorderSurvey::Goal& goal,
                          record::Guard row) {
  PICKET_ASSIGN(findings, BorderSurvey(watch_, goal).Step());
  if (findings && PreventsGuard(*findings, row)) return Fail(Refusal(request, *findings));
  row.set_arming(!findings || !findings->empty());
  if (row.arming() && names_.guards().arming().size() >= kMaxArming) {
    Error error(Code::kWaitingFor, fmt::format("{} other guards are being armed, which is the limit", kMaxArming));
    error.retry_after_ms = 500;
    return Fail(std::move(error).WithNextStep("see them with 'picket guard ls', and try again"));
  }
  std::erase_if(failures_, [&goal](const auto& failure) { return failure.first == goal.guard; });
  names_.guards().Put(batch, row);
  if (row.arming()) begun_.NotifyAll();
  return {};
}

Error GuardArming::StillArming(const proto::GuardRequest& request, const BorderSurvey::Goal& goal) const {
  const auto progress = progress_.find(goal);
  const bool recovers = progress != progress_.end() && progress->second.awaited;
  Error error(Code::kWaitingFor,
              fmt::format("the guard of {} is being armed: {}", Quoted(request.path()),
                          recovers ? "files in it are being recovered" : "its tree is being searched"));
  error.retry_after_ms = 10;
  if (!recovers || env_.Now() - progress->second.awaited_since < kGuardRecoveryPatience) {
    error.detail = ErrorDetail::kInProgress;
  }
  return std::move(error).WithNextStep("it goes on by itself; see 'picket guard ls' and 'picket lease ls'");
}

Task<Status> GuardArming::Await(proto::GuardRequest request, BorderSurvey::Goal goal, Mono until) {
  while (IsArming(goal)) {
    if (env_.Now() >= until) co_return Fail(StillArming(request, goal));
    co_await ended_.WaitFor(until - env_.Now());
  }
  if (Exists(goal)) co_return Status();
  for (const auto& [directory, findings] : failures_) {
    if (directory == goal.guard) co_return Fail(Refusal(request, findings));
  }
  co_return Fail(
      Error(Code::kConflict, fmt::format("the guard of {} was cleared, or could not be armed", Quoted(request.path())))
          .WithNextStep("set it again"));
}

StepResult GuardArming::Step(const TaskContext& task) {
  const std::set<InodeId>& arming = names_.guards().arming();
  bool walking = false;
  Status outcome;
  for (auto it = arming.begin(); it != arming.end();) {
    const InodeId directory = *it;
    const auto more = co_await Advance(task.duty(), directory);
    if (!more) outcome = Fail(more.error());
    walking = walking || more.value_or(false);
    co_await env_.Sleep(0ns);
    PICKET_CO_TRY(task.MayGoOn());
    it = arming.upper_bound(directory);
  }
  std::erase_if(progress_, [this](const auto& entry) { return !IsArming(entry.first); });
  if (walking) co_return NextStep::More();  // a tree that cannot be read does not hold up the others
  PICKET_CO_TRY(outcome);
  co_return arming.empty() ? NextStep::Idle() : NextStep::Idle(50ms);
}

Task<Result<bool>> GuardArming::Advance(DutyHandle duty, InodeId directory) {
  GuardTable& guards = names_.guards();
  PICKET_CO_ASSIGN(row, guards.RowOf(directory));
  const BorderSurvey::Goal goal{directory, directory, guards.all().at(directory).lock};
  Progress& progress = progress_.try_emplace(goal, watch_, goal).first->second;
  PICKET_CO_ASSIGN(findings, progress.survey.Step());
  if (!findings) {
    co_await progress.survey.Preload();
    co_return true;
  }
  Batch batch;
  if (findings->empty()) {
    row.clear_arming();
    guards.Put(&batch, row);
  } else if (PreventsGuard(*findings, row)) {
    guards.Remove(&batch, directory);
    if (failures_.size() == kMaxFailures) failures_.pop_front();
    failures_.emplace_back(directory, *findings);
  } else {
    const InodeId first = findings->writers.front();
    if (std::exchange(progress.awaited, first) != first) progress.awaited_since = env_.Now();
    co_await BeginRecoveries(findings->writers, row.set_by());
    co_return false;
  }
  PICKET_CO_TRY(duty.Stage(std::move(batch)));
  ended_.NotifyAll();
  co_return false;
}

Task<> GuardArming::BeginRecoveries(std::vector<InodeId> files, std::string user) {
  for (const InodeId file : files) {
    if (recoverer_.Runs(file)) continue;  // if that is a takeover, a later step finds the session again
    Recoverer::Ask ask;
    ask.inode = file;
    ask.reason = fmt::format("user {} has guarded its directory (picket guard set --force)", Quoted(user));
    ask.deadline = env_.Now();  // the job goes on, and this call does not wait
    std::ignore = co_await recoverer_.Begin(std::move(ask));
  }
}

}  // namespace picket
