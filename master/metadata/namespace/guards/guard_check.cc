#include "master/metadata/namespace/guards/guard_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/dormancy.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/store/keys.h"
#include "proto/mirrors.pb.h"

namespace picket {
namespace {

std::unexpected<Error> GuardRefusal(ErrorDetail detail, std::string message, std::string next_step) {
  return Fail(Error(Code::kPermissionDenied, std::move(message)).WithDetail(detail).WithNextStep(std::move(next_step)));
}

// `passed`: directories above which earlier calls have found no guard.
Result<InodeId> FindGuardAbove(const Namespace& names, InodeId id, std::set<InodeId>* passed) {
  // Above a pinned inode, the table knows the way.
  while (id && !names.guards().IsPinned(id) && passed->insert(id).second) {
    if (const LinkPaths::Chain* const prepared = names.link_paths().Find(id)) {
      const auto pinned =
          std::ranges::find_if(prepared->ids, [&](InodeId above) { return names.guards().IsPinned(above); });
      id = pinned == prepared->ids.end() ? InodeId() : *pinned;
      break;
    }
    PICKET_ASSIGN(directory, names.Find(id));
    id = directory ? Namespace::ParentId(directory->inode) : InodeId();
  }
  return names.guards().IsPinned(id) ? names.guards().GuardAtOrAbove(id) : InodeId();
}

}  // namespace

Result<InodeId> GuardOfDirectory(const Namespace& names, InodeId directory) {
  std::set<InodeId> passed;
  return FindGuardAbove(names, directory, &passed);
}

Result<InodeId> GuardOfFile(const Namespace& names, Entry file) {
  PICKET_TRY(names.link_paths().Prepare(file.inode));
  std::set<InodeId> passed;
  auto guard = FindGuardAbove(names, InodeId(file.inode.replaces()), &passed);
  for (int index = 0; guard && !*guard && index <= file.inode.other_names_size(); ++index) {
    Namespace::SelectName(&file, index);
    guard = FindGuardAbove(names, Namespace::ParentId(file.inode), &passed);
  }
  return guard;
}

bool MayClearGuard(const Namespace& names, const proto::Caller& caller, InodeId guard) {
  if (IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(guard_clear_owner)) return true;
  const auto owns = [&](uint64_t id) {
    const auto entry = names.Get(InodeId(id));
    return entry && entry->inode.owner() == caller.user();
  };
  const auto row = names.guards().RowOf(guard);
  return row && (std::ranges::any_of(row->directory_chain(), owns) || std::ranges::any_of(row->lock_chain(), owns));
}

std::string GuardPaths::Describe() const {
  return fmt::format("{} is guarded by the lock {}", directory == kHiddenPath ? "a directory" : Quoted(directory),
                     Quoted(lock));
}

GuardPaths PathsOfGuard(const Namespace& names, const proto::Caller& caller, InodeId guard, const Path& given) {
  const auto directory = names.PathOf(guard).value_or(std::nullopt);
  const auto lock = names.PathOf(names.guards().all().at(guard).lock).value_or(std::nullopt);
  const bool visible = directory && (IsVisible(names, caller, *directory, given.is_anchored() ? Path() : given) ||
                                     MayClearGuard(names, caller, guard));
  return {visible ? directory->Absolute() : std::string(kHiddenPath), lock ? lock->Absolute() : "(unreadable)"};
}

Status CheckNamesLock(const Namespace& names, const proto::Caller& caller, InodeId guard, const Path& given) {
  const GuardedWriters* const writers = names.guards().writers();
  if (names.guards().VolumeOf(guard) != nullptr) {
    const bool holds = caller.volume() == guard.value || PICKET_MUTANT(volume_by_attachment);
    if (holds) return {};
    if (writers != nullptr) writers->NoteRefusal(caller, guard);
    return Fail(OnlyItsMountWrites(names, guard));
  }
  if (writers != nullptr && writers->NamesLock(caller, names.guards().all().at(guard).lock)) return {};
  if (PICKET_MUTANT(guard_checked)) return {};
  if (writers != nullptr) writers->NoteRefusal(caller, guard);
  const GuardPaths paths = PathsOfGuard(names, caller, guard, given);
  const auto mirror = names.store().GetAs<proto::MirrorEnd>(keys::Mirror(guard)).value_or(std::nullopt);
  const auto directory = names.Get(guard);
  if ((mirror && !mirror->promoted() && mirror->lock() == paths.lock) ||
      (directory && HasMirrorGuard(names, *directory))) {
    auto refusal =
        GuardRefusal(ErrorDetail::kGuarded, paths.Describe() + ", because it is the destination of a mirror",
                     "change the source, or fail over with: picket mirror promote " + ShellWord(paths.directory));
    refusal.error().subdetail = ErrorDetail::kMirrorDestination;
    return refusal;
  }
  return GuardRefusal(ErrorDetail::kGuarded,
                      fmt::format("{}, and this change was made {}", paths.Describe(),
                                  caller.sequencers().empty() ? "without it" : "under another lock or a shared one"),
                      fmt::format("run it under the lock: picket lock {} -- COMMAND", ShellWord(paths.lock)));
}

Status CheckGuard(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  if (at.guard) return CheckNamesLock(names, caller, at.guard, at.path);
  if (!at.target || !Namespace::HasOtherNames(at.target->inode) || !at.path.IsInTrash()) return {};
  PICKET_ASSIGN(guard, GuardOfFile(names, *at.target));
  return guard && !PICKET_MUTANT(guard_trashed_name) ? CheckNamesLock(names, caller, guard) : Status();
}

Status CheckNotPinned(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  const GuardTable& guards = names.guards();
  if (!guards.IsPinned(at.id) || PICKET_MUTANT(guard_pinned)) return {};
  const GuardPaths paths = PathsOfGuard(names, caller, guards.GuardThatPins(at.id), at.path);
  const bool hidden = paths.directory == kHiddenPath;
  if (const InodeId guard = guards.GuardThatPins(at.id); !hidden && guards.VolumeOf(guard) != nullptr) {
    const std::string name = NameOfVolume(names, guard);
    return GuardRefusal(ErrorDetail::kPinnedByGuard,
                        fmt::format("{} cannot be deleted, renamed or replaced, because the volume {} needs it",
                                    at.path.Quoted(), Quoted(name)),
                        "remove the volume: picket volume rm " + ShellWord(name));
  }
  const std::string clear = hidden ? "ask its owner to clear the guard"
                                   : "clear the guard first: picket guard clear " + ShellWord(paths.directory);
  return GuardRefusal(
      ErrorDetail::kPinnedByGuard,
      fmt::format("{} cannot be deleted, renamed or replaced while {}", at.path.Quoted(),
                  hidden ? "a guard depends on it" : paths.Describe()),
      guards.HasGuard(at.id) ? "guard the parent of a directory that a job replaces, and " + clear : clear);
}

Status CheckNoInnerLock(const Namespace& names, const proto::OpenRequest& request, InodeId guard) {
  if ((!request.lock() && request.mode() != proto::SHARED_LOCK) || PICKET_MUTANT(guard_no_inner_lock)) return {};
  return GuardRefusal(ErrorDetail::kUnboundWriter,
                      fmt::format("{} cannot be locked, because {}", Quoted(request.path()),
                                  PathsOfGuard(names, request.caller(), guard).Describe()),
                      "lock a file outside the guarded directory");
}

Status CheckGuardedLink(const Namespace& names, const proto::Caller& caller, const Resolved& file, const Resolved& to) {
  if (names.guards().IsLock(file.id)) {
    return GuardRefusal(ErrorDetail::kPinnedByGuard,
                        fmt::format("{} is the lock of a guard, and cannot get another name", file.path.Quoted()),
                        "make a symbolic link to it");
  }
  if (!file.id || file.guard == to.guard || PICKET_MUTANT(guard_link)) return {};
  const Resolved& inside = to.guard ? to : file;
  return GuardRefusal(
      ErrorDetail::kCrossesGuard,
      fmt::format("{} cannot be a hard link to {}: {}, and only one of them is in it", to.path.Quoted(),
                  file.path.Quoted(), PathsOfGuard(names, caller, inside.guard, inside.path).Describe()),
      "copy the file, or make a symbolic link to it");
}

Status CheckGuardedRename(const Namespace& names, const proto::RenameRequest& request, const Resolved& from,
                          const Resolved& to) {
  if (!from.target || from.path.is_root()) return {};
  if (to.target && (to.target->is_file() ? request.overwrite() : request.replace_empty_directory())) {
    PICKET_TRY(CheckNotPinned(names, request.caller(), to));
  }
  // A tree in the trash can have names of files that are guarded anywhere.
  const bool restores = from.path.IsInTrash() && !PICKET_MUTANT(guard_restore);
  if (!restores && (from.guard == to.guard || PICKET_MUTANT(guard_move))) return {};
  GuardedWriters* const writers = names.guards().writers();
  if (writers == nullptr) return Fail(Code::kUnavailable, "the master does not serve guards yet");
  return writers->CheckMove(request.caller(), from, to);
}

}  // namespace picket
