#include "master/writing/guards/guard_service.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/writing/files/lock_marks.h"
#include "master/writing/guards/guard_listing.h"
#include "master/writing/guards/guard_plan.h"

namespace picket {
namespace {

void AddLockMark(const LockMarks::Info& mark, proto::GuardResponse* response) {
  proto::LockMarkInfo& info = *response->add_marks();
  info.set_path(mark.path);
  info.set_token(mark.token);
  info.set_suspended(mark.suspended);
}

// A mirror without a lasting guard clears it after each round, under its lock.
Status CheckDropsNoGuards(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  const Entry& directory = *at.target_or_null();
  if (!HasMirrorGuard(names, directory) || DormantVersionOf(names, directory).guards() == 0) return {};
  if (CheckNamesLock(names, caller, at.id) || PICKET_MUTANT(dormant_guards_kept)) return {};
  return Fail(WouldDropSettings(at.path, "clearing its guard"));
}

Result<std::optional<LockMarks::Info>> FindMarkAsHigh(const Namespace& names, const proto::GuardRequest& request) {
  const auto at = names.Resolve(&request.caller(), request.path(), Purpose::kExempt);
  auto found = at ? LockMarks(names).Find(at->path) : Fail(at.error());
  if (found && found->value_or(LockMarks::Info()).token < request.mark()) return std::nullopt;
  return found;
}

}  // namespace

GuardService::GuardService(Env& env, Changes changes, AnswerTable& answers, Namespace& names,
                           const SessionTable& sessions, const LockFence& locks, const AttachmentTable& attachments,
                           Recoverer& recoverer)
    : env_(env),
      changes_(changes),
      names_(names),
      sessions_(sessions),
      watch_(names, sessions),
      border_(env, answers, names, sessions, locks, attachments, watch_),
      arming_(env, names, recoverer, watch_) {}

void GuardService::Register(RpcServer* server) {
  server->Handle<proto::GUARD>([this](auto request, Mono deadline) { return Serve(std::move(request), deadline); });
}

void GuardService::AddTasks(TaskRunner* tasks) {
  border_.AddTasks(tasks);
  arming_.AddTasks(tasks);
}

Task<Result<proto::GuardResponse>> GuardService::Serve(proto::GuardRequest request, Mono deadline) {
  using Request = proto::GuardRequest;
  const Request::Action action = request.action();
  if (!Request::Action_IsValid(action)) {
    co_return Fail(Code::kUnsupported, "this master does not know that action on a guard");
  }
  Result<proto::GuardResponse> response;
  if (action == Request::SET || action == Request::CLEAR || action == Request::RESET || action == Request::RESUME) {
    response = co_await changes_.Run<Request, proto::GuardResponse>(request, proto::GUARD,
                                                                    std::bind_front(&GuardService::Change, this));
    // A client that uses one mutation ID for two actions gets the first one's response.
    if (!response || action != Request::SET || response->guards().empty()) co_return response;
    response = co_await AwaitArmed(std::move(request), response->guards(0), deadline);
  } else {
    response = Read(request);
  }
  if (response) response->set_revision(names_.store().revision());
  PICKET_CO_TRY(co_await names_.store().ReadBarrier());
  co_return response;
}

Result<proto::GuardResponse> GuardService::Read(const proto::GuardRequest& request) const {
  if (request.action() != proto::GuardRequest::LIST_MARKS) {
    return GuardListing(names_, sessions_, request.caller()).Read(request);
  }
  PICKET_ASSIGN(page, LockMarks(names_).List(request.caller(), request.path(), request.after_path()));
  proto::GuardResponse response;
  for (const LockMarks::Info& mark : page.marks) AddLockMark(mark, &response);
  response.set_next_path(page.next);
  return response;
}

Result<proto::GuardResponse> GuardService::Change(const proto::GuardRequest& request, Batch* batch) {
  if (request.action() == proto::GuardRequest::SET) return Set(request, batch);
  if (request.action() == proto::GuardRequest::CLEAR) return Clear(request, batch);
  if (request.action() == proto::GuardRequest::RESUME) {
    PICKET_TRY(LockMarks(names_).Resume(batch, request.caller()));
    return proto::GuardResponse();
  }
  const auto token = request.has_mark() ? std::optional(request.mark()) : std::nullopt;
  Result<std::optional<LockMarks::Info>> reset;
  if (request.changes_role() && !PICKET_MUTANT(carried_mark_raises)) reset = FindMarkAsHigh(names_, request);
  if (reset && !*reset) reset = LockMarks(names_).Reset(batch, request.caller(), request.path(), token);
  if (!reset) return Fail(reset.error());
  proto::GuardResponse response;
  if (const auto& former = *reset) AddLockMark(*former, &response);
  return response;
}

Result<proto::GuardResponse> GuardService::Set(const proto::GuardRequest& request, Batch* batch) {
  PICKET_ASSIGN(plan, PlanGuard(names_, sessions_, request));
  const InodeId directory = plan.directory.id;
  if (request.force()) plan.row.set_force(true);
  if (plan.is_new) {
    plan.row.set_set_at_ns(env_.WallNanos());
    PICKET_TRY(arming_.Begin(batch, request, {directory, directory, plan.lock}, plan.row));
    // S3 must not remove it with its last object.
    if (plan.directory.inode.implicit()) names_.PutInode(batch, &plan.directory);
  } else if (plan.row.arming()) {
    names_.guards().Put(batch, plan.row);
  }
  proto::GuardResponse response;
  proto::GuardInfo& begun = *response.add_guards();
  begun.set_inode(directory.value);
  begun.set_lock_inode(plan.lock.value);
  return response;
}

Task<Result<proto::GuardResponse>> GuardService::AwaitArmed(proto::GuardRequest request, proto::GuardInfo begun,
                                                            Mono deadline) {
  const InodeId directory(begun.inode());
  const Nanos wait = std::min<Nanos>(kLongestWait, (deadline - env_.Now()) / 2);
  const BorderSurvey::Goal goal{directory, directory, InodeId(begun.lock_inode())};
  PICKET_CO_TRY(co_await arming_.Await(request, goal, env_.Now() + wait));
  co_return GuardListing(names_, sessions_, request.caller()).ResponseWith(directory, {});
}

Result<proto::GuardResponse> GuardService::Clear(const proto::GuardRequest& request, Batch* batch) {
  const proto::Caller& caller = request.caller();
  // The owner of an ancestor may be unable to enter the directories below it.
  auto at = names_.Resolve(nullptr, request.path(), Purpose::kExempt);
  if (at && names_.guards().HasGuard(at->id) && MayClearGuard(names_, caller, at->id)) {
    if (names_.guards().VolumeOf(at->id) != nullptr && !PICKET_MUTANT(volume_guard_stays)) {
      return Fail(Error(Code::kPermissionDenied, at->path.Quoted() + " is a volume, whose guard cannot be cleared")
                      .WithDetail(ErrorDetail::kPinnedByGuard)
                      .WithNextStep("to delete it with its files: picket volume rm " +
                                    ShellWord(NameOfVolume(names_, at->id))));
    }
    PICKET_TRY(CheckDropsNoGuards(names_, caller, *at));
    auto former = GuardListing(names_, sessions_, caller).ResponseWith(at->id, at->path);
    if (former) names_.guards().Remove(batch, at->id);
    return former;
  }
  at = names_.Resolve(&caller, request.path(), Purpose::kExempt);
  PICKET_TRY(at ? at->CheckExists() : Fail(at.error()));
  if (at->guard == at->id) {
    return Fail(Error(Code::kPermissionDenied,
                      fmt::format("user {} may not clear the guard of {}", Quoted(caller.user()), at->path.Quoted()))
                    .WithDetail(ErrorDetail::kNotOwner)
                    .WithNextStep("ask a superuser, or the owner of the directory, of its lock or of an ancestor"));
  }
  const std::string above =
      at->guard ? " of its own: " + PathsOfGuard(names_, caller, at->guard, at->path).Describe() : "";
  return Fail(Error(Code::kNotFound, fmt::format("{} has no guard{}", at->path.Quoted(), above))
                  .WithNextStep("list the guards with 'picket guard ls'"));
}

}  // namespace picket
