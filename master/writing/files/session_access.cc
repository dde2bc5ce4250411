#include "master/writing/files/session_access.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/rpc/previous_release.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/volume_check.h"

namespace picket {
namespace {

Status CheckVerifiedUser(const Namespace& names, const SessionTable::Holder* held, InodeId inode,
                         const proto::Caller& caller) {
  if (caller.superuser()) return {};
  if (held != nullptr) {
    if (held->user ? held->user->name() == caller.user() : PICKET_MUTANT(session_without_user)) return {};
  } else {
    // CheckWriter will refuse, and name the file's generation and holder. Those are for users who could STAT it.
    const auto file = names.Get(inode);
    if (!file || file->inode.owner() == caller.user() || PICKET_MUTANT(session_marks_hidden)) return {};
    const Status reachable = CheckReachable(names, caller, *file);
    if (reachable || reachable.error().code == Code::kNotFound) return {};
  }
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user {} has no such write session on file {}", Quoted(caller.user()), ToString(inode)))
                  .WithNextStep("open the file yourself"));
}

}  // namespace

record::SessionUser SessionUserOf(const Namespace& names, const proto::Caller& caller) {
  record::SessionUser user;
  user.set_name(caller.user());
  user.set_host(caller.host());
  user.set_superuser(IsSuperuser(names.superusers(), caller));
  previous_release::CompleteSessionUser(&user);
  return user;
}

std::string DescribeUser(const std::optional<record::SessionUser>& user) {
  if (!user) return "an unknown user";
  const std::string name = "user " + (user->name().empty() ? "(unnamed)" : Quoted(user->name()));
  return user->host().empty() ? name : fmt::format("{} on host {}", name, user->host());
}

Status CheckSessionUser(const Namespace& names, const SessionTable& sessions, InodeId inode, ClientId holder,
                        const proto::Caller* caller) {
  if (PICKET_MUTANT(access_session)) return {};
  if (holder == kRecoveryHolder) {
    return Fail(
        Error(Code::kNotLeaseHolder, fmt::format("client {} is the master, which recovers the file", ToString(holder)))
            .WithNextStep("wait until the file is closed, then open it"));
  }
  if (!names.guards().volumes().empty()) {
    PICKET_ASSIGN(file, names.Find(inode));
    if (file)
      PICKET_TRY(CheckVolumeWriter(names, caller != nullptr ? *caller : proto::Caller::default_instance(), *file));
  }
  const SessionTable::Holder* held = sessions.FindHolder(inode, holder);
  if (caller != nullptr && caller->verified()) return CheckVerifiedUser(names, held, inode, *caller);
  if (held == nullptr || !held->user) return {};
  const proto::Caller& stated = caller != nullptr ? *caller : proto::Caller::default_instance();
  if (stated.user() == held->user->name() || IsSuperuser(names.superusers(), stated)) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user {} may not use the write session of file {}, which user {} opened",
                                Quoted(stated.user()), ToString(inode), Quoted(held->user->name())))
                  .WithNextStep("open the file yourself"));
}

Status CheckSessionUser(const Namespace& names, const SessionTable& sessions, const proto::RenewRequest& request) {
  if (request.caller().verified()) return {};
  for (const auto& session : request.sessions()) {
    PICKET_TRY(CheckSessionUser(names, sessions, InodeId(session.inode()), ClientId(request.holder()),
                                request.has_caller() ? &request.caller() : nullptr));
  }
  return {};
}

bool HasSession(const SessionTable& sessions, InodeId inode, const proto::Caller& caller) {
  const auto session = sessions.Find(inode);
  return session && std::ranges::any_of(session->holders, [&](const SessionTable::Holder& holder) {
           return holder.user && holder.user->name() == caller.user();
         });
}

}  // namespace picket
