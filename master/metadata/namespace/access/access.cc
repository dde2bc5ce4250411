#include "master/metadata/namespace/access/access.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/rpc/release_rule.h"
#include "master/metadata/namespace/access/access_judge.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/access/object_access.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/metadata/namespace/special_files.h"
#include "proto/acl.pb.h"
#include "proto/coding.pb.h"
#include "proto/links.pb.h"
#include "proto/many_names.pb.h"
#include "proto/metadata_backup.pb.h"
#include "proto/quota.pb.h"
#include "proto/snapshot.pb.h"
#include "proto/xattr.pb.h"

namespace picket {
namespace {

constexpr uint32_t kSticky = 01000;

using Judge = AccessJudge;

Status CheckNotSpecial(const Resolved& at) {
  return at.target && at.target->inode.has_special() ? CheckHasContent(*at.target, at.path.Quoted()) : Status();
}

Result<Resolved> WithContent(Result<Resolved> at) {
  if (at) PICKET_TRY(CheckNotSpecial(*at));
  return at;
}

// In place, because moving a Resolved is expensive.
void Require(const Status& allowed, Result<Resolved>* at) {
  if (!allowed) *at = Fail(allowed.error());
}

// For a request that replaces files, and fails on a directory.
void RequireReplaceable(const Namespace& names, const proto::Caller& caller, Result<Resolved>* at) {
  if (*at && (*at)->target && names.guards().IsLock((*at)->id)) Require(CheckNotPinned(names, caller, **at), at);
}

Result<Resolved> CheckCreation(const Namespace& names, const proto::CreateRequest& request, Purpose purpose) {
  const auto rule = [&](const Judge& judge, const Resolved& at) -> Status {
    return request.overwrite() ? judge.MayOverwrite(at, request) : judge.MayCreate(*at.directory, request);
  };
  auto at = Judge(names, request.caller(), Reveals::kLastName).For(request).At(request.path(), purpose, rule);
  RequireWriteInScope(names, request.caller(), request.path(), /*is_directory=*/false, request.conditions().if_absent(),
                      &at);
  if (request.overwrite()) RequireReplaceable(names, request.caller(), &at);
  return at;
}

// Compared as a whole, so that an attribute that is added later needs the lock of a guard.
bool SetsAtMostReplication(const proto::SetAttributesRequest& request) {
  proto::SetAttributesRequest rest = request;
  rest.clear_mutation();
  rest.clear_path();
  rest.clear_conditions();
  rest.clear_caller();
  rest.clear_replication();
  return rest.ByteSizeLong() == 0;
}

}  // namespace

bool IsGroupMember(const proto::Caller& caller, std::string_view group) {
  return std::ranges::find(caller.groups(), group) != caller.groups().end();
}

bool IsSuperuser(const Namespace::Superusers& superusers, const proto::Caller& caller) {
  if (caller.volume() != 0) return true;  // but only in that volume
  if (caller.verified() && !PICKET_MUTANT(verified_superuser)) return caller.superuser();
  if (caller.authentication() == proto::Caller::ANONYMOUS) return false;
  return caller.user() == superusers.user || (!superusers.group.empty() && IsGroupMember(caller, superusers.group));
}

bool Allows(const record::Inode& inode, const proto::Caller& caller, uint32_t rights) {
  if (inode.volume() != 0) return (rights & kMayWrite) == 0;
  const uint32_t mode = inode.mode();
  uint32_t given = mode;
  if (caller.user() == inode.owner()) {
    given = mode >> 6;
  } else if (HasAclMask(inode)) {
    return AclAllows(inode, caller, rights);
  } else if (IsGroupMember(caller, inode.group())) {
    given = mode >> 3;
  }
  return (given & rights) == rights;
}

bool AllowsReading(const record::Inode& file, const proto::Caller& caller) {
  return Allows(file, caller, kMayRead) || (caller.executes() && Allows(file, caller, kMayEnter));
}

Status CheckSnapshotOwner(const Namespace& names, const proto::Caller& caller, const Entry& subject) {
  const Judge judge(names, caller);
  if (judge.superuser()) return {};
  const auto owned = subject.inode.volume() != 0 ? TopOfVolume(names, subject) : subject;
  return owned ? judge.Owns(*owned, "take or remove snapshots of it") : Fail(owned.error());
}

Status CheckEntering(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  const Judge judge(names, caller);
  return judge.superuser() ? Status() : judge.About(at).Has(*at.directory, kMayEnter, "enter");
}

Status CheckListing(const Namespace& names, const proto::Caller& caller, const Entry& directory) {
  const Judge judge(names, caller);
  if (judge.superuser()) return {};
  return judge.Has(directory, kMayRead | kMayEnter, "list");
}

Status CheckEmptying(const Namespace& names, const proto::Caller& caller, const Entry& directory) {
  const Judge judge(names, caller);
  if (judge.superuser() || PICKET_MUTANT(access_tree)) return {};
  return judge.Has(directory, kMayRead | kMayWrite | kMayEnter, "delete what is in");
}

bool IsStickyFor(const record::Inode& directory, const std::string& user) {
  return (directory.mode() & kSticky) != 0 && user != directory.owner() && !PICKET_MUTANT(access_sticky);
}

Status CheckSticky(const Namespace& names, const proto::Caller& caller, const Entry& directory, const Entry& entry) {
  const Judge judge(names, caller);
  return judge.superuser() ? Status() : judge.PassesSticky(directory, entry);
}

// ---- names -----------------------------------------------------------------------------------------

Result<Resolved> CheckAccess(const Namespace& names, const proto::MkdirRequest& request) {
  const bool replaces = RulesOfRequest(request).replaces_directory;
  const auto rule = [&](const Judge& judge, const Resolved& at) -> Status {
    if (at.target && replaces) return judge.MayChangeXattrs(*at.target);
    // No mode would help, so the refusal must not ask for one.
    if (!at.target && at.directory->inode.volume() != 0) {
      return Fail(OnlyItsMountWrites(names, InodeId(at.directory->inode.volume())));
    }
    return at.target ? Status() : judge.MayCreate(*at.directory, request);
  };
  auto at = Judge(names, request.caller(), Reveals::kLastName).For(request).At(request.path(), Purpose::kExempt, rule);
  RequireWriteInScope(names, request.caller(), request.path(), /*is_directory=*/true, request.conditions().if_absent(),
                      &at);
  if (!at || !at->guard) return at;
  // `mkdir -p` of a directory that exists changes nothing, unless S3 could have removed it.
  const bool changes = !at->target || replaces || at->target->inode.implicit();
  if (changes) Require(CheckGuard(names, request.caller(), *at), &at);
  return at;
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::MkdirManyRequest& request) {
  const auto rule = [&](const Judge& judge, const Entry& entry) -> Status {
    PICKET_TRY(judge.Has(entry, kMayEnter, "enter"));
    return judge.MayCreate(entry, request);
  };
  return Judge(names, request.caller(), Reveals::kNothing).AtTarget(request.directory(), Purpose::kInPlace, rule);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::CreateRequest& request) {
  if (request.has_route()) return Fail(OutdatedRequest("relies on a route"));
  return CheckCreation(names, request, Purpose::kInPlace);
}

Result<Resolved> CheckAccessAtClose(const Namespace& names, const proto::CreateRequest& request) {
  return CheckCreation(names, request, Purpose::kExempt);
}

Result<std::pair<Resolved, Resolved>> CheckAccess(const Namespace& names, const proto::RenameRequest& request) {
  const Judge judge(names, request.caller(), Reveals::kLastName);
  auto from = judge.At(request.from(), Purpose::kLive, &Judge::MayRemove);
  if (!from) return Fail(from.error());
  auto to = names.Resolve(&request.caller(), request.to(), Purpose::kInPlace, Reveals::kLastName);
  if (to && request.into_directory() && to->target && to->target->is_directory() && !from->path.is_root()) {
    // As text, because it may become too long.
    to = names.Resolve(&request.caller(), to->path.Child(from->path.name()).ToString(), Purpose::kInPlace, Reveals::kLastName);
  }
  if (!to) return Fail(to.error());
  if (!judge.superuser()) {
    PICKET_TRY(judge.About(*to).MayRemove(*to));
    // A new parent gives the tree other defaults, quotas and snapshots. Linux asks for `w` too.
    const std::optional<Entry>& moved = from->target;
    if (moved && moved->is_directory() && !moved->inode.trashed() && from->directory->id != to->directory->id &&
        moved->inode.owner() != request.caller().user() && !PICKET_MUTANT(access_move_directory)) {
      PICKET_TRY(judge.About(*from).Has(*moved, kMayWrite, "move"));
    }
  }
  if (!names.guards().empty()) PICKET_TRY(CheckGuardedRename(names, request, *from, *to));
  return Result<std::pair<Resolved, Resolved>>(std::in_place, std::move(*from), std::move(*to));
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::DeleteRequest& request) {
  const auto rule = [&](const Judge& judge, const Resolved& at) -> Status {
    PICKET_TRY(judge.MayRemove(at));
    return request.user().empty() ? Status() : judge.MayBe(request.user(), "");
  };
  const Reveals reveals = request.recursive() ? Reveals::kPaths : Reveals::kLastName;
  // Without `recursive`, an ancestor of a guard stays because it is not empty.
  const Purpose purpose = request.recursive() ? Purpose::kLive : Purpose::kInPlace;
  auto at = Judge(names, request.caller(), reveals).For(request).At(request.path(), purpose, rule);
  RequireReplaceable(names, request.caller(), &at);
  if (at && at->guard && at->guard == at->id && request.only_type() != proto::REGULAR) {
    Require(CheckNotPinned(names, request.caller(), *at), &at);
  }
  return at;
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::MakeNodeRequest& request) {
  const auto rule = [&](const Judge& judge, const Resolved& at) -> Status {
    PICKET_TRY(judge.MayCreate(*at.directory, request));
    if (request.overwrite()) PICKET_TRY(judge.MayRemove(at));
    if (!IsDevice(request.special()) || PICKET_MUTANT(access_device)) return {};
    return Fail(judge.NotOwner(*at.directory, "create a device in it", "ask a superuser"));
  };
  auto at = Judge(names, request.caller(), Reveals::kLastName).At(request.path(), Purpose::kInPlace, rule);
  if (request.overwrite()) RequireReplaceable(names, request.caller(), &at);
  return at;
}

Result<std::pair<Resolved, Resolved>> CheckAccess(const Namespace& names, const proto::LinkRequest& request) {
  auto file = Judge(names, request.caller(), Reveals::kNothing).AtTarget(request.existing(), Purpose::kExempt, &Judge::MayLink);
  if (!file && file.error().detail == ErrorDetail::kInSnapshot) {
    file.error().message = fmt::format("{} is in a snapshot, and cannot get another name", Quoted(request.existing()));
    file.error().next_step = "copy it (picket cp), or make a symbolic link to it";
  }
  if (!file) return Fail(file.error());
  const auto rule = [&](const Judge& judge, const Resolved& at) {
    return request.overwrite() ? judge.MayRemove(at) : judge.MayMake(*at.directory);
  };
  auto to = Judge(names, request.caller(), Reveals::kLastName).At(request.path(), Purpose::kInPlace, rule);
  if (request.overwrite()) RequireReplaceable(names, request.caller(), &to);
  if (!to) return Fail(to.error());
  PICKET_TRY(CheckGuardedLink(names, request.caller(), *file, *to));
  return Result<std::pair<Resolved, Resolved>>(std::in_place, std::move(*file), std::move(*to));
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::StatFileSystemRequest& request) {
  return names.Resolve(&request.caller(), request.path(), Purpose::kRead, Reveals::kNothing);
}

bool OnlyClearsSetId(const proto::SetAttributesRequest& request, const record::Inode& file) {
  // The master may have cleared more of them already, when the session was opened.
  return RulesOfCaller(request.caller()).writer_clears_set_id && file.type() == kFileInode &&
         request.caller().user() != file.owner() &&
         (((request.mode() ^ file.mode()) & ~(kSetUserId | kSetGroupId)) == 0 || PICKET_MUTANT(access_clear_set_id)) &&
         Allows(file, request.caller(), kMayWrite);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::SetAttributesRequest& request) {
  const auto rule = [&](const Judge& judge, const Entry& entry) -> Status {
    const bool gives = request.has_owner() && request.owner() != entry.inode.owner();
    if (gives && !PICKET_MUTANT(access_give)) return Fail(judge.NotOwner(entry, "change its owner", "ask a superuser"));
    // HDFS lets a writer state the owner and group that the file has. POSIX does not.
    if (RulesOfCaller(request.caller()).only_owner_chowns && (request.has_owner() || request.has_group())) {
      PICKET_TRY(judge.Owns(entry, "set its owner or group"));
    }
    if (request.has_mode() && !OnlyClearsSetId(request, entry.inode)) PICKET_TRY(judge.Owns(entry, "set its mode"));
    if (request.has_group() && request.group() != entry.inode.group()) {
      PICKET_TRY(judge.Owns(entry, "set its group"));
      if (!IsGroupMember(request.caller(), request.group()) && !PICKET_MUTANT(access_group)) {
        return Fail(judge.NotOwner(entry, fmt::format("set its group to {} without being a member", Quoted(request.group())),
                                   "choose one of your groups, or ask a superuser"));
      }
    }
    // Also a request that changes no value raises the version, which others' conditions compare.
    if (request.caller().user() != entry.inode.owner()) PICKET_TRY(judge.MayWrite(entry));
    const bool others = request.has_replication() || request.has_chunk_size() || request.has_trash_retention_ms() ||
                        request.inherit_trash_retention();
    if (others && entry.is_directory() && !PICKET_MUTANT(access_defaults)) {
      return judge.Owns(entry, "set its replication factor, chunk size or trash retention");
    }
    return others ? judge.MayWrite(entry) : Status();
  };
  const bool exempt = request.has_replication() && SetsAtMostReplication(request);
  const Purpose purpose = exempt ? Purpose::kExempt : Purpose::kInPlace;
  return Judge(names, request.caller(), Reveals::kNothing).AtTarget(request.path(), purpose, rule);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::StatRequest& request) {
  if (request.has_route()) return Fail(OutdatedRequest("relies on a route"));
  if (RulesOfRequest(request).describes_object) return CheckStatOfObject(names, request);
  const Resolved none;
  return CheckStat(names, request.caller(), request.path(), none, "");
}

Result<Resolved> CheckStat(const Namespace& names, const proto::Caller& caller, std::string_view path,
                           const Resolved& known, std::string_view known_path) {
  return names.ResolveAfter(known, known_path, &caller, path, Purpose::kId, Reveals::kNothing);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::AccessRequest& request) {
  const auto rule = [rights = request.rights()](const Judge& judge, const Entry& entry) -> Status {
    if ((rights & kMayRead) != 0) PICKET_TRY(judge.MayRead(entry));
    if ((rights & kMayWrite) != 0) PICKET_TRY(judge.MayWrite(entry));
    PICKET_TRY(judge.Has(entry, rights & kMayEnter, entry.is_directory() ? "enter" : "execute"));
    return judge.Has(entry, rights & 7, "combine the rights of several groups for");
  };
  return Judge(names, request.caller(), Reveals::kNothing).AtTarget(request.path(), Purpose::kRead, rule);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::ListRequest& request) {
  if (request.has_route()) return Fail(OutdatedRequest("relies on a route"));
  const auto rule = [&](const Judge& judge, const Entry& entry) -> Status {
    return entry.is_directory() ? judge.MayRead(entry) : Status();
  };
  return Judge(names, request.caller(), Reveals::kNothing).AtTarget(request.path(), Purpose::kRead, rule);
}

// What is in it is judged on the way (CheckListing).
Result<Resolved> CheckAccess(const Namespace& names, const proto::SummaryRequest& request) {
  return names.Resolve(&request.caller(), request.path(), Purpose::kRead);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::XattrRequest& request) {
  const bool reads = request.action() == proto::XattrRequest::GET;
  const auto rule = [&](const Judge& judge, const Entry& entry) -> Status {
    if (request.action() == proto::XattrRequest::SET_OBJECT) return judge.Owns(entry, "set its ETag");
    return reads ? judge.MayRead(entry) : judge.MayChangeXattrs(entry);
  };
  return Judge(names, request.caller(), Reveals::kNothing).AtTarget(request.path(), reads ? Purpose::kRead : Purpose::kInPlace, rule);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::AclRequest& request) {
  if (request.action() == proto::AclRequest::GET) {
    return names.Resolve(&request.caller(), request.path(), Purpose::kRead, Reveals::kNothing);
  }
  const auto rule = [](const Judge& judge, const Entry& entry) { return judge.Owns(entry, "change its ACL"); };
  return Judge(names, request.caller(), Reveals::kNothing).AtTarget(request.path(), Purpose::kInPlace, rule);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::CodingRequest& request) {
  if (request.action() == proto::CodingRequest::GET)
    return names.Resolve(&request.caller(), request.path(), Purpose::kRead);
  const auto rule = [](const Judge& judge, const Entry& entry) {
    return judge.Owns(entry, "change its coding policy");
  };
  const Purpose purpose = SetsAtMostReplication(request.defaults()) ? Purpose::kExempt : Purpose::kInPlace;
  return Judge(names, request.caller()).AtTarget(request.path(), purpose, rule);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::QuotaRequest& request) {
  const auto rule = [&](const Judge& judge, const Entry& entry) -> Status {
    if (request.action() == proto::QuotaRequest::LIST) return judge.MayRead(entry);
    if (PICKET_MUTANT(access_quota)) return {};
    return Fail(judge.Denied(entry, "change its quota", "ask a superuser"));
  };
  return Judge(names, request.caller()).AtTarget(request.path(), Purpose::kExempt, rule);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::SnapshotRequest& request) {
  const auto rule = [&](const Judge& judge, const Entry& entry) -> Status {
    if (request.action() == proto::SnapshotRequest::LIST || request.action() == proto::SnapshotRequest::LIST_SCHEDULES) {
      return judge.MayRead(entry);
    }
    return CheckSnapshotOwner(names, request.caller(), entry);
  };
  return Judge(names, request.caller()).AtTarget(request.path(), Purpose::kExempt, rule);
}

// ---- content ---------------------------------------------------------------------------------------

Result<Resolved> CheckAccess(const Namespace& names, const proto::OpenRequest& request) {
  const auto rule = [&](const Judge& judge, const Resolved& at) -> Status {
    if (!at.target) return request.create() ? judge.MayCreate(*at.directory, request) : Status();
    // A shared lock keeps writers out, so read permission is not enough (Chubby §2.4).
    if (request.mode() == proto::SHARED_LOCK && PICKET_MUTANT(access_shared_lock)) return {};
    return judge.MayWriteContent(*at.target);
  };
  auto at = WithContent(Judge(names, request.caller(), Reveals::kNothing).At(request.path(), Purpose::kInPlace, rule));
  if (at && at->guard) Require(CheckNoInnerLock(names, request, at->guard), &at);
  if (const InodeId volume = at ? names.guards().VolumeOfLock(at->id) : InodeId()) {
    if (!PICKET_MUTANT(volume_lock_file)) Require(Fail(OnlyItsMountWrites(names, volume)), &at);
  }
  return at;
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::TruncateRequest& request) {
  const Judge judge(names, request.caller(), Reveals::kNothing);
  return WithContent(judge.AtTarget(request.path(), Purpose::kInPlace, &Judge::MayWriteContent));
}

Result<std::vector<Resolved>> CheckAccess(const Namespace& names, const proto::ConcatRequest& request) {
  const Judge judge(names, request.caller(), Reveals::kLastName);
  auto target = WithContent(judge.AtTarget(request.target(), Purpose::kInPlace, &Judge::MayWrite));
  if (!target) return Fail(target.error());
  const std::vector<std::string_view> paths(request.sources().begin(), request.sources().end());
  auto files = names.ResolveAll(&request.caller(), paths, Reveals::kLastName, [&judge](const Resolved& at) -> Status {
    if (!judge.superuser()) {
      if (at.target) PICKET_TRY(judge.About(at).MayRead(*at.target));
      PICKET_TRY(judge.About(at).MayRemove(at));
    }
    return CheckNotSpecial(at);
  });
  if (!files) return files;
  files->insert(files->begin(), std::move(*target));
  return files;
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::GetFileRequest& request) {
  const auto rule = [](const Judge& judge, const Entry& entry) {
    return entry.is_directory() || judge.OwnsByInode(entry) ? Status() : judge.MayRead(entry);
  };
  const Judge judge(names, request.caller(), Reveals::kNothing);
  if (!request.path().empty()) {
    auto at = judge.For(request).AtTarget(request.path(), Purpose::kRead, rule);
    RequireReadInScope(names, request.caller(), request.path(), &at);
    if (at) Require(CheckNotSpecial(*at), &at);
    return at;
  }
  if (judge.superuser() && request.caller().volume() == 0) return {};
  auto file = names.Get(InodeId(request.inode()), request.as_of());
  if (file) PICKET_TRY(CheckVolumeReader(names, request.caller(), *file));
  if (judge.superuser()) return {};
  if (file && RulesOfCaller(request.caller()).owner_reads_by_inode && request.caller().user() == file->inode.owner())
    return {};
  if (file && AllowsReading(file->inode, request.caller())) return {};
  // A writer asks where the chunks are that it goes on in.
  if (file && !Allows(file->inode, request.caller(), kMayWrite)) PICKET_TRY(judge.MayRead(*file));
  return {};
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::RecoverLeaseRequest& request) {
  const Judge judge(names, request.caller(), PICKET_MUTANT(recovery_of_kept) ? Reveals::kPaths : Reveals::kNothing);
  return judge.AtTarget(request.path(), Purpose::kInPlace, &Judge::MayWrite);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::ListLeasesRequest& request) {
  return Judge(names, request.caller())
      .AtTarget(request.under().empty() ? "/" : request.under(), Purpose::kRead, &Judge::MayRead);
}

Result<Resolved> CheckAccess(const Namespace& names, const proto::ShowLeaseRequest& request) {
  return names.Resolve(&request.caller(), request.path(), Purpose::kExempt);
}

Status CheckAccess(const Namespace& names, const proto::MetadataBackupRequest& request) {
  if (IsSuperuser(names.superusers(), request.caller()) || PICKET_MUTANT(access_backup)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("{} may not back up the metadata",
                                                         request.caller().user().empty() ? "a user without a name"
                                                                                         : request.caller().user()))
                  .WithNextStep(request.caller().verified()
                                    ? "ask a superuser"
                                    : "ask as the user that runs the master, or as a member of its supergroup"));
}

}  // namespace picket
