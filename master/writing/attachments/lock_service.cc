#include "master/writing/attachments/lock_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/identity/sequencer_text.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/writing/files/read_grace.h"

namespace picket {
namespace {

constexpr Nanos kEndedHolderPoll = 20ms;

Status CheckLockRequest(const proto::LockRangeRequest& request) {
  const proto::RangeLock& lock = request.lock();
  if (request.caller().attachment() == 0) return Fail(Code::kInvalidArgument, "a range lock needs an attachment");
  if (!proto::RangeLock::Type_IsValid(lock.type())) {
    return Fail(Code::kInvalidArgument, fmt::format("there is no lock of type {}", static_cast<int>(lock.type())));
  }
  if (lock.flock() || lock.first() <= lock.last()) return {};
  return Fail(Code::kInvalidArgument,
              fmt::format("a lock cannot begin at byte {} and end at byte {}", lock.first(), lock.last()));
}

Error Deadlock(InodeId file) {
  return Error(Code::kConflict, fmt::format("waiting for the lock on file {} would be a deadlock", ToString(file)))
      .WithDetail(ErrorDetail::kDeadlock)
      .WithNextStep("release a lock first");
}

}  // namespace

void RangeLockService::Register(RpcServer* server) {
  server->Handle<proto::LOCK_RANGE>([this](auto request, Mono deadline) { return Lock(std::move(request), deadline); });
  server->Handle<proto::TEST_LOCK>([this](auto request, Mono) { return Test(std::move(request)); });
}

Result<Entry> RangeLockService::LockableFile(const Request& request) const {
  const proto::Caller& caller = request.caller();
  auto file = names_.Get(InodeId(request.inode()));
  if (!file) return file;
  PICKET_TRY(CheckVolumeWriter(names_, caller, *file));
  // Other mounts may still have it open.
  if (file->inode.readable_until_ns() != 0 && !Namespace::IsLinked(file->inode) &&
      ReadGrace(names_).MayRead(caller, *file)) {
    return file;
  }
  if (file->id != kRootInode && Namespace::IsDetached(file->inode)) {
    return Fail(Code::kNotFound, fmt::format("file {} does not exist any more: it was deleted", ToString(file->id)));
  }
  if (PICKET_MUTANT(range_lock_access)) return file;
  PICKET_TRY(CheckReachable(names_, caller, *file));
  // The owner may have opened the file before a chmod, and could change the mode anyway.
  if (IsSuperuser(names_.superusers(), caller) || file->inode.owner() == caller.user() ||
      Allows(file->inode, caller, kMayRead) || Allows(file->inode, caller, kMayWrite)) {
    return file;
  }
  return Fail(
      Error(Code::kPermissionDenied, fmt::format("user {} may neither read nor write file {}, and so may not lock it",
                                                 Quoted(caller.user()), ToString(file->id)))
          .WithSubdetail(ErrorDetail::kDeniedByMode)
          .WithNextStep("ask its owner or a superuser for permission (picket chmod, chown, chgrp)"));
}

Result<GuardGrant> RangeLockService::GrantOf(const Request& request) const {
  if (request.sequencers().empty() || request.lock().type() == proto::RangeLock::UNLOCK) return GuardGrant();
  auto file = names_.Get(InodeId(request.inode()));
  PICKET_ASSIGN(guard, file ? GuardOfFile(names_, std::move(*file)) : Fail(file.error()));
  if (!guard) return GuardGrant();
  if (request.sequencers_size() > kMaxSequencers) {
    return Fail(Code::kInvalidArgument, fmt::format("a request may name at most {} locks", kMaxSequencers));
  }
  for (const std::string& text : request.sequencers()) {
    proto::Caller one;
    one.add_sequencers(text);
    for (const proto::Sequencer& lock : held_.LocksOf(one)) {
      if (lock.inode() != names_.guards().all().at(guard).lock.value || lock.mode() != proto::EXCLUSIVE) continue;
      if (!PICKET_MUTANT(range_lock_checks_sequencer)) PICKET_TRY(held_.Check(one));
      return GuardGrant{lock.inode(), lock.generation()};
    }
  }
  return GuardGrant();
}

Result<proto::LockRangeResponse> RangeLockService::Look(const Request& request) const {
  PICKET_TRY(CheckLockRequest(request));
  Response response;
  response.set_revision(store_.revision());
  const LockedRange wanted = FromProto(request.lock(), request.caller().attachment());
  if (wanted.type == proto::RangeLock::UNLOCK) return response;  // whatever has become of the file
  PICKET_ASSIGN(file, LockableFile(request));
  PICKET_ASSIGN(guard_lock, flocks_.GuardLockFor(request));
  response.set_guard_lock(guard_lock);
  const auto held = locks_.Conflicting(file.id, wanted);
  const auto conflict = held.empty() ? flocks_.SessionAgainst(file.id, wanted) : ToProto(held.front());
  if (conflict && guard_lock.empty()) {
    *response.mutable_conflict() = *conflict;
  } else {
    *response.mutable_status() = files_.StatusOf(file);
    HideUnlistedName(names_, request.caller(), file, response.mutable_status());
    if (const auto since = locks_.released().SinceOthers(file.id, wanted.owner.attachment)) {
      response.set_released_elsewhere_ms(static_cast<uint32_t>(*since / 1ms));
    }
  }
  return response;
}

bool RangeLockService::EndSilentHolders(Batch* batch, InodeId file, const LockedRange& wanted) {
  const std::vector<LockedRange> held = locks_.Conflicting(file, wanted);
  if (held.empty()) return flocks_.EndExpiredSession(file);
  const auto yields = [&](const LockedRange& lock) {
    const auto* const holder = attachments_.Find(lock.owner.attachment);
    if (holder == nullptr || lock.owner.attachment == wanted.owner.attachment) return false;
    return holder->ended() || attachments_.IsSilent(*holder);
  };
  if (!std::ranges::all_of(held, yields)) return false;
  for (const LockedRange& lock : held) attachments_.EndIfSilent(batch, lock.owner.attachment, file);
  return true;
}

Task<Result<proto::LockRangeResponse>> RangeLockService::Lock(Request request, Mono deadline) {
  const Mono until = std::min(env_.Now() + kMaxWaitForEnded, deadline);
  const InodeId file(request.inode());
  LockedRange wanted = FromProto(request.lock(), request.caller().attachment());
  for (;;) {
    PICKET_CO_ASSIGN(admitted, co_await changes_.Admit<Response>(request, proto::LOCK_RANGE));
    if (admitted.answer) co_return std::move(*admitted.answer);
    Mutation& mutation = admitted.mutation;
    bool waits = false;
    bool changed = false;
    auto answer = mutation.Apply([&](Batch* batch) -> Result<Response> {
      Result<Response> response = Look(request);
      if (!response || !response->guard_lock().empty()) return response;
      PICKET_ASSIGN(grant, GrantOf(request));
      wanted.under = grant;
      response->set_under_lock(grant.lock);
      if (response->has_conflict()) {
        const bool freed_soon = EndSilentHolders(batch, file, wanted);
        waits = !batch->empty() || (freed_soon && env_.Now() < until);
        if (!waits && request.will_wait() && !waiters_.Wait(file, wanted)) return Fail(Deadlock(file));
        return response;
      }
      waiters_.Leave(wanted.owner);
      PICKET_TRY(locks_.Set(batch, file, wanted));
      changed = !batch->empty();
      if (changed) mutation.Remember(batch, &*response);
      return response;
    });
    if (!answer || changed) co_return co_await mutation.Finish(std::move(answer));
    if (!waits) co_return co_await mutation.AnswerUnchanged(std::move(*answer));
    co_await env_.Sleep(kEndedHolderPoll);
  }
}

Task<Result<proto::LockRangeResponse>> RangeLockService::Test(Request request) {
  Result<Response> response = Look(request);
  if (response) {
    if (const Status live = attachments_.Check(request.caller().attachment()); !live) response = Fail(live.error());
  }
  PICKET_CO_TRY(co_await store_.ReadBarrier());
  co_return response;
}

}  // namespace picket
