#include "master/writing/guards/guard_border.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/metadata/txn/fence_rule.h"

namespace picket {

GuardBorder::GuardBorder(Env& env, AnswerTable& answers, Namespace& names, const SessionTable& sessions,
                         const LockFence& locks, const AttachmentTable& attachments, BorderWatch& watch)
    : env_(env),
      names_(names),
      sessions_(sessions),
      locks_(locks),
      attachments_(attachments),
      watch_(watch),
      begun_(env) {
  answers.SetGuards(this);
  names.guards().SetWriters(this);
}

void GuardBorder::AddTasks(TaskRunner* tasks) {
  tasks->Add({.name = "the survey of renames across guards",
              .effect = TaskEffect::kObserves,
              .interval = 10s,
              .signal = &begun_,
              .step = std::bind_front(&GuardBorder::Step, this)});
}

bool GuardBorder::NamesLock(const proto::Caller& caller, InodeId lock) const {
  return std::ranges::any_of(locks_.LocksOf(caller), [lock](const proto::Sequencer& named) {
    return named.inode() == lock.value && (named.mode() == proto::EXCLUSIVE || PICKET_MUTANT(guard_exclusive));
  });
}

void GuardBorder::NoteRefusal(const proto::Caller& caller, InodeId guard) const {
  // Every request gets a host. Without one, the master itself acts for that user, as in expiry.
  if (caller.verified() && caller.host().empty()) return;
  const bool volume = names_.guards().VolumeOf(guard) != nullptr;
  sessions_.Record({.kind = FencingEvent::Kind::kRefusal,
                    .inode = guard,
                    .detail = volume ? "PERMISSION_DENIED: a change from outside the volume's mount"
                                     : "PERMISSION_DENIED: a change without the guard's lock",
                    .user = caller.user()});
}

Status GuardBorder::Check(proto::Method method, const google::protobuf::MessageLite& request,
                          const proto::Caller& caller, InodeId file) const {
  if (names_.guards().empty() || FenceRule::Of(method).guard != FenceRule::kGuarded) return {};
  auto entry = names_.Get(file);
  if (!entry) return entry.error().code == Code::kNotFound ? Status() : Fail(entry.error());
  PICKET_ASSIGN(guard, GuardOfFile(names_, std::move(*entry)));
  if (!guard || PICKET_MUTANT(guard_rechecked)) return {};
  PICKET_TRY(CheckNamesLock(names_, caller, guard));
  if (method != proto::OPEN_FILE) return {};
  return CheckNoInnerLock(names_, static_cast<const proto::OpenRequest&>(request), guard);
}

Status GuardBorder::CheckMove(const proto::Caller& caller, const Resolved& from, const Resolved& to) {
  const BorderSurvey::Goal goal{from.id, to.guard, to.guard ? names_.guards().all().at(to.guard).lock : InodeId()};
  const Entry& source = *from.target_or_null();
  PICKET_ASSIGN(findings, source.is_file() ? BorderSurvey(watch_, goal).OfFile(source) : SurveyTree(goal, from.path));
  if (findings.empty()) return {};
  std::string what = fmt::format("{} cannot be moved to {}", from.path.Quoted(), to.path.Quoted());
  if (const Resolved& inside = to.guard ? to : from; inside.guard) {
    what += " while " + PathsOfGuard(names_, caller, inside.guard, inside.path).Describe();
  }
  return Fail(findings.ToError(names_, caller, what, "'picket lease recover'"));
}

Result<BorderFindings> GuardBorder::SurveyTree(const BorderSurvey::Goal& goal, const Path& path) {
  auto earlier = moves_.extract(goal);
  auto survey = earlier.empty() ? std::make_unique<BorderSurvey>(watch_, goal) : std::move(earlier.mapped().survey);
  PICKET_ASSIGN(step, survey->Step());
  if (auto& findings = step) return std::move(*findings);
  Error error(Code::kWaitingFor,
              fmt::format("{} is being searched for hard links and open files that a guard forbids", path.Quoted()));
  error.retry_after_ms = 100;
  if (moves_.size() < kMaxMoves) {
    moves_[goal] = {std::move(survey), env_.Now()};
    begun_.NotifyAll();
    error.detail = ErrorDetail::kInProgress;
    error.subdetail = ErrorDetail::kExaminingLinks;
  }
  return Fail(std::move(error).WithNextStep("try again"));
}

StepResult GuardBorder::Step(const TaskContext& task) {
  std::erase_if(moves_, [this](const auto& move) { return env_.Now() - move.second.asked > kKeepSurvey; });
  bool walking = false;
  for (auto it = moves_.begin(); it != moves_.end();) {
    const BorderSurvey::Goal goal = it->first;
    PICKET_CO_ASSIGN(findings, it->second.survey->Step());
    walking = walking || !findings;
    if (!findings) co_await it->second.survey->Preload();
    co_await env_.Sleep(0ns);
    PICKET_CO_TRY(task.MayGoOn());
    it = moves_.upper_bound(goal);
  }
  if (walking) co_return NextStep::More();
  // A finished survey keeps up with the changes, so that the client's next attempt needs only one step.
  co_return moves_.empty() ? NextStep::Idle() : NextStep::Idle(5ms);
}

}  // namespace picket
