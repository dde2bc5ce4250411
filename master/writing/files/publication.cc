#include "master/writing/files/publication.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/conditions.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/writing/files/describe_holder.h"
#include "master/writing/files/trash.h"

namespace picket {
namespace {

bool HasLeftItsDirectory(const Result<Resolved>& at, const Entry& file) {
  if (!at) return at.error().code == Code::kNotFound && at.error().detail == ErrorDetail::kNone;
  return !at->has_parent() || at->directory->id.value != file.inode.replaces() || Trash::Contains(at->path);
}

Error DirectoryMoved(std::string_view path) {
  return Error(Code::kNotFound,
               fmt::format("{} was not stored, because its directory was moved or deleted while it was written",
                           Quoted(path)))
      .WithDetail(ErrorDetail::kDirectoryMoved)
      .WithNextStep("write the file again");
}

// A file from before format 8 has neither its path nor its writer's groups, which leaves the sticky bit to check.
Result<Resolved> PlaceByDirectory(const Namespace& names, const proto::CreateRequest& request, const Entry& file) {
  const std::string& name = file.inode.replaces_name();
  auto at = names.Resolve(nullptr, PathAt(file.inode.replaces(), name), Purpose::kLive, Reveals::kLastName);
  if (HasLeftItsDirectory(at, file)) return Fail(DirectoryMoved(name));
  if (!at) return at;
  PICKET_TRY(CheckNotPinned(names, request.caller(), *at));
  if (at->target && !request.caller().superuser()) {
    PICKET_TRY(CheckSticky(names, request.caller(), *at->directory, *at->target));
  }
  at->directory->stays_implicit = RulesOfRequest(request).in_bucket;
  return at;
}

}  // namespace

record::Inode::Publication PublicationOf(const proto::CreateRequest& request) {
  record::Inode::Publication noted;
  noted.set_path(request.path());
  *noted.mutable_groups() = request.caller().groups();
  noted.set_owner(request.owner());
  noted.set_group(request.group());
  noted.set_mode(request.mode());
  noted.set_umasked_bits(request.umasked_bits());
  const RequestRules rules = RulesOfRequest(request);
  noted.set_from_hadoop(rules.may_inherit_group);
  noted.set_replication(request.replication());
  noted.set_acl(rules.acl);
  if (request.caller().has_scope()) *noted.mutable_scope() = request.caller().scope();
  // Of several conditional writers the first to finish wins, so they reserve nothing.
  noted.set_exclusive(!request.overwrite() && !request.conditions().if_absent());
  return noted;
}

proto::CreateRequest NotedRequest(const record::Inode& file, const std::optional<record::SessionUser>& writer,
                                  const proto::Caller* closer) {
  const record::Inode::Publication& noted = file.publication();
  proto::CreateRequest request;
  request.set_path(noted.path());
  request.set_overwrite(!noted.exclusive() && !file.swap_if_absent());
  request.set_owner(noted.owner());
  request.set_group(noted.group());
  request.set_mode(noted.mode());
  request.set_umasked_bits(noted.umasked_bits());
  request.set_replication(noted.replication());
  request.set_keep(noted.keep());
  *request.mutable_conditions() = KeptConditions(file);
  RestoreOrigin(file, &request);
  proto::Caller& caller = *request.mutable_caller();
  const bool in_volume = closer != nullptr && closer->volume() != 0;  // its rights are those of its attachment
  if (in_volume || (writer && closer != nullptr && closer->verified() && closer->user() == writer->name())) {
    caller = *closer;
  } else {
    if (writer) caller.set_user(writer->name());
    *caller.mutable_groups() = noted.groups();
    caller.set_verified(true);
    caller.set_superuser(!writer || writer->superuser());  // sessions of the first release have no user
  }
  if (noted.has_scope()) *caller.mutable_scope() = noted.scope();
  if (PICKET_MUTANT(access_swap)) caller.set_superuser(true);
  return request;
}

Result<Resolved> PlaceToPublish(const Namespace& names, const proto::CreateRequest& request, const Entry& file) {
  if (!file.inode.has_publication() || PICKET_MUTANT(publish_path)) return PlaceByDirectory(names, request, file);
  auto at = CheckAccessAtClose(names, request);
  // After a move, a refusal would be about some other directory.
  const bool moved = !at && at.error().code == Code::kPermissionDenied
                         ? HasLeftItsDirectory(names.Resolve(nullptr, request.path(), Purpose::kLive), file)
                         : HasLeftItsDirectory(at, file);
  if (moved) return Fail(DirectoryMoved(request.path()));
  return at;
}

Result<std::vector<Entry>> CheckNotReserved(const Namespace& names, const SessionTable& sessions, const Resolved& at,
                                            const std::vector<Entry>& own) {
  std::vector<Entry> expired;
  if (!at.has_parent() || PICKET_MUTANT(publish_reserves)) return expired;
  for (const InodeId id : sessions.MayReplace(at.directory->id, at.path.name())) {
    const auto session = sessions.Find(id);
    if (!session || session->recovering || std::ranges::count(own, id, &Entry::id) > 0) continue;
    auto file = names.Get(id);
    if (!file && file.error().code == Code::kCorrupt) continue;  // it can never be published
    if (!file) return Fail(file.error());
    const record::Inode& inode = file->inode;
    if (inode.replaces() != at.directory->id.value || inode.replaces_name() != at.path.name()) continue;
    if (!inode.publication().exclusive()) continue;
    if (!sessions.PastSoftLimit(*session)) {
      return Fail(
          Error(Code::kAlreadyExists, fmt::format("the file {} is being written by {}, and appears when it is closed",
                                                  at.path.Quoted(), DescribeHolder(*session)))
              .WithDetail(ErrorDetail::kNameReserved)
              .WithTokens(0, session->generation.value)
              .WithHolder(ToString(session->holder()))
              .WithNextStep("choose another name or overwrite it (put -f); if its writer has died, wait for "
                            "its lease to expire, or use picket lease recover"));
    }
    expired.push_back(std::move(*file));
  }
  return expired;
}

}  // namespace picket
