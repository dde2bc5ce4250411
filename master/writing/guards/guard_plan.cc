#include "master/writing/guards/guard_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/object_names.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/writing/files/trash.h"

namespace picket {
namespace {

std::unexpected<Error> CannotGuard(Code code, const Resolved& directory, std::string_view why, std::string next_step) {
  return Fail(Error(code, fmt::format("{} cannot be guarded: {}", directory.path.Quoted(), why))
                  .WithNextStep(std::move(next_step)));
}

// The master deletes these by itself.
bool ExpiresByItself(const Path& path) {
  const auto is_upload = [](const std::string& name) { return name.starts_with(kUploadNamePrefix); };
  return Trash::Contains(path) || std::ranges::any_of(path.names(), is_upload);
}

Status CheckGuardOwner(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  PICKET_TRY(at.CheckExists());
  const Entry& directory = *at.target_or_null();
  if (!directory.is_directory()) return CannotGuard(Code::kNotDirectory, at, "it is a file", "guard its directory");
  if (IsSuperuser(names.superusers(), caller) || directory.inode.owner() == caller.user()) return {};
  return CannotGuard(Code::kPermissionDenied, at, fmt::format("user {} does not own it", Quoted(caller.user())),
                     "ask its owner or a superuser");
}

Status CheckLockPlace(const Resolved& at, const Resolved& lock) {
  if (!lock.guard && !lock.path.IsWithin(at.path)) return {};
  return CannotGuard(Code::kInvalidArgument, at,
                     fmt::format("the lock file {} would lie in a guarded directory", lock.path.Quoted()),
                     "choose a lock file outside all guarded directories");
}

// `covers`: the directory may have guards, at and below it.
Status CheckGuardPlaces(const Namespace& names, const proto::Caller& caller, const Resolved& at, const Resolved& lock,
                        bool covers = false) {
  const auto invalid = [&at](std::string_view why, std::string next_step) {
    return CannotGuard(Code::kInvalidArgument, at, why, std::move(next_step));
  };
  if (at.path.is_root()) return invalid("its lock file could not lie outside it", "guard a directory below it");
  if (ExpiresByItself(at.path) || ExpiresByItself(lock.path)) {
    return invalid("it or its lock file is in the trash or in a multipart upload", "choose other paths");
  }
  if (covers && (!at.guard || at.guard == at.id)) return CheckLockPlace(at, lock);
  const InodeId in_the_way =
      at.guard || !names.guards().IsPinned(at.id) ? at.guard : names.guards().GuardThatPins(at.id);
  if (in_the_way && names.guards().VolumeOf(in_the_way) != nullptr) {
    return invalid(at.guard ? "it is in a volume, which only its mount can change" : "it contains a volume",
                   "guard a directory that neither contains a volume nor lies in one");
  }
  if (at.guard) {
    return CannotGuard(at.guard == at.id ? Code::kAlreadyExists : Code::kInvalidArgument, at,
                       PathsOfGuard(names, caller, at.guard, at.path).Describe() + " already, and guards do not nest",
                       "use that lock, or clear that guard first");
  }
  if (names.guards().IsPinned(at.id)) {
    const GuardPaths inner = PathsOfGuard(names, caller, names.guards().GuardThatPins(at.id), at.path);
    return invalid(fmt::format("it contains a guard or the lock file of one ({})", inner.Describe()),
                   "clear that guard first, or for a mirror's destination run 'picket mirror demote'");
  }
  return CheckLockPlace(at, lock);
}

// What a mirror's guard may cover: guards that lie wholly in its tree, and can become dormant.
Status CheckCoveredGuards(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  const GuardTable& guards = names.guards();
  if (!guards.IsPinned(at.id)) return {};
  for (const auto& [directory, guard] : guards.all()) {
    const bool inside = guards.IsAtOrBelow(directory, at.id);
    if (!inside && !guards.IsAtOrBelow(guard.lock, at.id)) continue;
    PICKET_ASSIGN(entry, names.Get(directory));
    const auto refuse = [&](std::string_view why, std::string next_step) {
      return CannotGuard(Code::kInvalidArgument, at,
                         fmt::format("{} ({})", why, PathsOfGuard(names, caller, directory, at.path).Describe()),
                         std::move(next_step));
    };
    if (!inside) return refuse("it contains the lock file of a guard outside it", "clear that guard first");
    if (HasMirrorGuard(names, entry))
      return refuse("it contains the copy of another mirror", "forget that mirror first");
    if (guard.volume && (guard.volume->removed() || guard.volume->clone_of() != 0)) {
      return refuse("it has a removed volume or an incomplete clone", "see 'picket volume ls --all', and delete it");
    }
    if (guard.volume && (directory == at.id || !IsSuperuser(names.superusers(), caller))) {
      return refuse("it is or contains a volume", "have a superuser run 'picket mirror demote'");
    }
  }
  return {};
}

// The place as it will be without the mirror's guard.
Result<Resolved> WithoutMirrorGuard(const Namespace& names, InodeId copy, Resolved at) {
  if (at.guard != copy) return at;
  at.guard = InodeId();
  const Entry* const last = at.target ? at.target_or_null() : at.directory ? &*at.directory : nullptr;
  for (InodeId id = last != nullptr ? last->id : copy; id != copy;) {
    if (names.guards().HasGuard(id)) at.guard = id;
    PICKET_ASSIGN(entry, names.Get(id));
    id = Namespace::ParentId(entry.inode);
  }
  return at;
}

// A failed arming removes the guard, so one that replaces another must not fail. It cannot find a crossing link.
Status CheckReplacement(const Namespace& names, const SessionTable& sessions, const proto::GuardRequest& request,
                        const Resolved& at) {
  if (request.force() || !sessions.Find(names.guards().all().at(at.id).lock)) return {};
  return CannotGuard(Code::kLeaseConflict, at,
                     PathsOfGuard(names, request.caller(), at.id, at.path).Describe() + ", which somebody holds",
                     "stop that job, or fence it with --force");
}

Status CheckPlacesInCopy(const Namespace& names, const SessionTable& sessions, const proto::GuardRequest& request,
                         const Resolved& at, const Resolved& lock) {
  const proto::Caller& caller = request.caller();
  PICKET_ASSIGN(copy, ChangingCopyOf(names, caller, at));
  if (copy.id == at.id) {
    if (lock.id.value != copy.inode.dormancy().lock()) return Fail(NotDormant(at.path, " with that lock"));
    PICKET_TRY(CheckGuardPlaces(names, caller, at, lock, /*covers=*/true));
    PICKET_TRY(CheckCoveredGuards(names, caller, at));
    return at.guard == at.id ? CheckReplacement(names, sessions, request, at) : Status();
  }
  if (!HasMirrorGuard(names, copy)) return Fail(NotDormant(at.path, " that has its mirror's guard"));
  PICKET_ASSIGN(directory, WithoutMirrorGuard(names, copy.id, at));
  PICKET_ASSIGN(file, WithoutMirrorGuard(names, copy.id, lock));
  return CheckGuardPlaces(names, caller, directory, file);
}

Status CheckGuardLimits(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  if (names.guards().all().size() >= GuardTable::kMaxGuards) {
    return CannotGuard(Code::kNoSpace, at,
                       fmt::format("the cluster has {} guards, which is the limit", GuardTable::kMaxGuards),
                       "clear some, or guard a common parent");
  }
  const size_t count = names.guards().CountOf(caller.user());
  if (count < GuardTable::kMaxGuardsOfUser || IsSuperuser(names.superusers(), caller)) return {};
  return CannotGuard(Code::kNoSpace, at,
                     fmt::format("user {} has set {} guards, which is the limit", Quoted(caller.user()), count),
                     "clear some, guard a common parent, or ask a superuser");
}

Status CheckGuardLock(const Namespace& names, const SessionTable& sessions, const proto::Caller& caller,
                      const Resolved& at, const Resolved& lock) {
  const auto unfit = [&](Code code, std::string_view why, std::string next_step) {
    return CannotGuard(code, at, fmt::format("the lock file {} {}", lock.path.Quoted(), why), std::move(next_step));
  };
  if (lock.blocked) return lock.CheckExists();
  if (!lock.target) return unfit(Code::kNotFound, "does not exist", "create it");
  const record::Inode& file = lock.target->inode;
  if (lock.target->is_directory()) return unfit(Code::kIsDirectory, "is a directory", "name a file");
  if (file.has_special() || Namespace::HasOtherNames(file)) {
    return unfit(Code::kInvalidArgument, "is not a regular file with one name", "choose another lock file");
  }
  if (names.guards().VolumeOfLock(lock.id)) {
    return unfit(Code::kInvalidArgument, "is that of a volume", "choose another lock file");
  }
  if (!IsSuperuser(names.superusers(), caller) && !Allows(file, caller, kMayWrite)) {
    return unfit(Code::kPermissionDenied, "is not writable for user " + Quoted(caller.user()),
                 "choose a lock that you may take");
  }
  // That session could delete the file by its inode.
  const auto session = sessions.Find(lock.id);
  if (!session || !session->created || PICKET_MUTANT(guard_lock_closed)) return {};
  return unfit(Code::kLeaseConflict, "is still being created", "close it first");
}

Status NoteGuardChain(const Namespace& names, InodeId id, google::protobuf::RepeatedField<uint64_t>* chain) {
  while (id != kRootInode) {
    chain->Add(id.value);
    PICKET_ASSIGN(entry, names.Get(id));
    id = Namespace::ParentId(entry.inode);
  }
  std::reverse(chain->mutable_data(), chain->mutable_data() + chain->size());
  return {};
}

}  // namespace

Status CheckOwnsDirectory(const Namespace& names, const proto::Caller& caller, const Resolved& at,
                          std::string_view what) {
  PICKET_TRY(at.CheckExists());
  const Entry& directory = *at.target_or_null();
  if (!directory.is_directory()) return Fail(Code::kNotDirectory, at.path.Quoted() + " is not a directory");
  if (IsSuperuser(names.superusers(), caller) || directory.inode.owner() == caller.user()) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("user {} does not own {}, and may not {}",
                                                         Quoted(caller.user()), at.path.Quoted(), what))
                  .WithDetail(ErrorDetail::kNotOwner)
                  .WithNextStep("ask its owner or a superuser"));
}

Result<record::Guard> NewGuardRow(const Namespace& names, const proto::Caller& caller, InodeId directory,
                                  InodeId lock) {
  record::Guard row;
  PICKET_TRY(NoteGuardChain(names, directory, row.mutable_directory_chain()));
  PICKET_TRY(NoteGuardChain(names, lock, row.mutable_lock_chain()));
  row.set_set_by(caller.user());
  return row;
}

Result<record::Guard> PlanSuccessor(const Namespace& names, const SessionTable& sessions, const proto::Caller& caller,
                                    const Resolved& at, const std::string& lock_path) {
  PICKET_ASSIGN(lock, names.Resolve(&caller, lock_path, Purpose::kExempt));
  PICKET_TRY(CheckGuardPlaces(names, caller, at, lock, /*covers=*/true));
  PICKET_TRY(CheckGuardLock(names, sessions, caller, at, lock));
  return NewGuardRow(names, caller, at.id, lock.id);
}

Result<GuardPlan> PlanGuard(const Namespace& names, const SessionTable& sessions, const proto::GuardRequest& request) {
  const proto::Caller& caller = request.caller();
  PICKET_ASSIGN(at, names.Resolve(&caller, request.path(), Purpose::kExempt));
  PICKET_TRY(CheckGuardOwner(names, caller, at));
  PICKET_ASSIGN(lock, names.Resolve(&caller, request.lock(), Purpose::kExempt));
  GuardPlan plan{*at.target_or_null(), lock.id, {}};
  plan.is_new = !names.guards().HasGuard(at.id) || names.guards().all().at(at.id).lock != lock.id;
  if (plan.is_new) {
    PICKET_TRY(request.changes_role() ? CheckPlacesInCopy(names, sessions, request, at, lock)
                                      : CheckGuardPlaces(names, caller, at, lock));
    PICKET_TRY(CheckGuardLimits(names, caller, at));
    PICKET_TRY(CheckGuardLock(names, sessions, caller, at, lock));
  }
  PICKET_ASSIGN(row, plan.is_new ? NewGuardRow(names, caller, at.id, lock.id) : names.guards().RowOf(at.id));
  plan.row = std::move(row);
  if (plan.is_new && names.guards().HasGuard(at.id)) plan.row.set_force(true);  // see CheckReplacement
  return plan;
}

}  // namespace picket
