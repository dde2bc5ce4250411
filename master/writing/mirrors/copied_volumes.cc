#include "master/writing/mirrors/copied_volumes.h"

#include <fmt/format.h>

#include "common/base/volume_paths.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/set_id.h"
#include "master/writing/files/lock_marks.h"
#include "master/writing/files/trash.h"
#include "master/writing/guards/guard_plan.h"
#include "master/writing/volumes/volume_service.h"

namespace picket {
namespace {

Result<std::string> VolumeNameAt(const Resolved& at) {
  std::string name(at.path.Parent().name());
  if (at.target && at.target->is_directory() && CheckVolumeName(name) && at.path.Absolute() == VolumeDataPath(name)) {
    return name;
  }
  return Fail(Code::kInvalidArgument, fmt::format("{} is no directory {}", at.path.Quoted(), VolumeDataPath("NAME")));
}

// Outside a volume, every mount would honour the set-ID bits that its holder has chosen.
void SetVolumeOf(InodeId volume, Entry* entry) {
  record::Inode& inode = entry->inode;
  if (entry->is_file() && volume) {
    inode.set_mode(inode.mode() | inode.dormant_set_id());
    inode.clear_dormant_set_id();
  } else if (entry->is_file()) {
    inode.set_dormant_set_id(inode.mode() & (kSetUserId | kSetGroupId));
    inode.set_mode(inode.mode() & ~inode.dormant_set_id());
  }
  inode.set_volume(volume.value);
}

}  // namespace

Status CopiedVolumes::CheckCaller(const proto::Caller& caller) const {
  if (IsSuperuser(names_.superusers(), caller)) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user {} may not turn a directory into a volume, or back", Quoted(caller.user())))
                  .WithNextStep("have a superuser repeat this command"));
}

Status CopiedVolumes::CheckOtherNames(const Entry& file, const Path& volume) const {
  if (!Namespace::HasOtherNames(file.inode)) return {};
  PICKET_ASSIGN(paths, names_.PathsOf(file.id));
  for (const Path& path : paths) {
    if (path.IsWithin(volume) || Trash::Contains(path)) continue;
    return Fail(
        Error(Code::kPermissionDenied, fmt::format("{} cannot become a volume, because {} is a hard link into it",
                                                   volume.Quoted(), path.Quoted()))
            .WithDetail(ErrorDetail::kCrossesGuard)
            .WithNextStep("replace that link by a copy"));
  }
  return {};
}

Result<proto::MirrorResponse> CopiedVolumes::MoveEntries(const proto::MirrorRequest& request, const Resolved& at,
                                                         Batch* batch) const {
  PICKET_TRY(CheckCaller(request.caller()));
  const Entry& directory = *at.target_or_null();
  if (!directory.is_directory()) return Fail(Code::kNotDirectory, at.path.Quoted() + " is not a directory");
  Result<Resolved> volume;
  if (!request.volume().empty()) {
    volume = names_.Resolve(&request.caller(), request.volume(), Purpose::kExempt);
    PICKET_TRY(volume ? VolumeNameAt(*volume) : Fail(volume.error()));
    if (!at.path.IsWithin(volume->path))
      return Fail(Code::kInvalidArgument, at.path.Quoted() + " is not in that volume");
  } else if (names_.guards().VolumeOf(InodeId(directory.inode.volume())) != nullptr) {
    return Fail(Code::kConflict, at.path.Quoted() + " is in a volume that still exists");
  }
  PICKET_ASSIGN(entries, names_.List(directory.id, request.cursor(), kEntriesPerPage));
  proto::MirrorResponse response;
  if (entries.size() == kEntriesPerPage) response.set_cursor(entries.back().inode.name());
  for (const Entry& entry : entries) {
    if (entry.is_directory()) response.add_directories(entry.inode.name());
  }
  std::erase_if(entries, [](const Entry& entry) { return entry.is_directory(); });
  entries.push_back(directory);
  for (Entry& entry : entries) {
    if (entry.inode.volume() == volume->id.value) continue;
    if (Namespace::HasOtherNames(entry.inode)) PICKET_TRY(names_.link_paths().Prepare(entry.inode));
    if (volume->id) PICKET_TRY(CheckOtherNames(entry, volume->path));
    SetVolumeOf(volume->id, &entry);
    names_.PutUnchanged(batch, entry);  // a new mod_revision would make the next round send it
  }
  return response;
}

Status CopiedVolumes::Add(const proto::MirrorRequest& request, const Resolved& at, Batch* batch) const {
  PICKET_TRY(CheckCaller(request.caller()));
  PICKET_TRY(VolumeNameAt(at));
  if (names_.guards().VolumeOf(at.id) != nullptr) return {};
  const proto::TreeSetting::Volume& wanted = request.setting().volume();
  const Entry& data = *at.target_or_null();
  PICKET_ASSIGN(lock, names_.Resolve(at.path.Parent().Child(kVolumeLockName)));
  const GuardTable& guards = names_.guards();
  const bool other_guards =
      guards.IsLock(lock.id) || (guards.IsPinned(at.id) && guards.PinsOf(at.id) > (at.guard == at.id ? 1U : 0U));
  if (data.inode.volume() != at.id.value || other_guards || !lock.is_file() || lock.inode.has_special() ||
      Namespace::HasOtherNames(lock.inode) || wanted.size() < VolumeService::kMinSize ||
      wanted.size() > VolumeService::kMaxSize) {
    return Fail(Error(Code::kConflict, at.path.Quoted() + " cannot become a volume with that size and lock file")
                    .WithNextStep("clear other guards in it or on its lock, and repeat the command"));
  }
  PICKET_ASSIGN(row, NewGuardRow(names_, request.caller(), at.id, lock.id));
  Quotas& quotas = names_.quotas();
  if (!quotas.all().contains(at.id)) {
    PICKET_ASSIGN(below, quotas.BelowOrAsk(at.id));
    if (!below) return Fail(Quotas::BeingCounted(data.inode));
    quotas.Set(batch, at.id, data.inode, *below, std::nullopt, std::nullopt);
    names_.retained().RequestRecount();
  }
  quotas.SetSize(batch, data, wanted.size());
  row.set_set_at_ns(env_.WallNanos());
  row.mutable_volume()->set_shared(wanted.shared());
  names_.guards().Put(batch, row);
  LockMarks(names_).NoteNewLock(batch, lock.id);
  return {};
}

Status CopiedVolumes::Remove(const proto::Caller& caller, const Entry& copy, const Resolved& at, Batch* batch) const {
  PICKET_TRY(CheckCaller(caller));
  PICKET_ASSIGN(name, VolumeNameAt(at));
  if (names_.guards().VolumeOf(at.id) == nullptr) return {};
  PICKET_ASSIGN(volume, FindVolume(names_, &caller, name));
  PICKET_TRY(holders_.CheckFree(volume));
  if (at.id == copy.id) {
    // A free volume has neither a writer nor a link to the outside, so this guard needs no survey.
    const InodeId lock(copy.inode.dormancy().lock());
    PICKET_ASSIGN(row, NewGuardRow(names_, caller, at.id, lock));
    row.set_set_at_ns(env_.WallNanos());
    names_.guards().Put(batch, row);
  } else {
    names_.guards().Remove(batch, at.id);
  }
  names_.quotas().ClearSize(batch, at.id);
  return {};
}

}  // namespace picket
