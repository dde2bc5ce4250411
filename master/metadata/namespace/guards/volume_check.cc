#include "master/metadata/namespace/guards/volume_check.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "common/base/volume_paths.h"
#include "master/metadata/namespace/access/access.h"

namespace picket {
namespace {

// Any inode can be read as of a snapshot's revision, so the revision alone proves nothing.
bool IsInSourceOfClone(const Namespace& names, const proto::Caller& caller, const Entry& entry) {
  const auto source = names.snapshots().all().find(caller.clone_of());
  if (source == names.snapshots().all().end() || entry.as_of != caller.clone_of()) return false;
  return entry.inode.volume() == source->second.directory() || PICKET_MUTANT(clone_reads_source);
}

Status CheckOwnVolume(const Namespace& names, const proto::Caller& caller, const Entry& entry, bool reads) {
  // The request may have waited since the gate has admitted it.
  const GuardedWriters* const writers = names.guards().writers();
  if (writers != nullptr) PICKET_TRY(writers->CheckAttached(caller));
  const bool of_source = reads && IsInSourceOfClone(names, caller, entry);
  if (entry.inode.volume() == caller.volume() || of_source || PICKET_MUTANT(volume_confined)) return {};
  return Fail(OutsideVolume("reach anything outside it"));
}

}  // namespace

Error OutsideVolume(std::string_view what) {
  return Error(Code::kPermissionDenied, fmt::format("the mount of a volume may not {}", what))
      .WithDetail(ErrorDetail::kOutsideVolume)
      .WithNextStep("use a client with a user's own credentials");
}

Status CheckInsideVolume(const Namespace& names, const proto::Caller& caller, Purpose purpose, const Resolved& at) {
  const bool reads = purpose == Purpose::kRead || purpose == Purpose::kId;
  const std::optional<Entry>& last = at.id ? at.target : at.directory;
  return last ? CheckOwnVolume(names, caller, *last, reads) : Fail(OutsideVolume("reach anything outside it"));
}

Result<Entry> TopOfVolume(const Namespace& names, const Entry& entry) {
  const InodeId volume(entry.inode.volume());
  // A snapshot of a directory above it can outlast the volume.
  const auto data = names.Get(volume, names.guards().VolumeOf(volume) != nullptr ? kNow : entry.as_of);
  return data ? names.ParentOf(*data) : data;
}

Status CheckVolumeReader(const Namespace& names, const proto::Caller& caller, const Entry& file) {
  if (caller.volume() != 0) return CheckOwnVolume(names, caller, file, /*reads=*/true);
  if (file.inode.volume() == 0 || IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(volume_readers)) return {};
  PICKET_ASSIGN(top, TopOfVolume(names, file));
  if (Allows(top.inode, caller, kMayEnter)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("user {} may not enter the volume that file {} is in",
                                                         Quoted(caller.user()), ToString(file.id)))
                  .WithSubdetail(ErrorDetail::kDeniedByMode)
                  .WithNextStep("ask its owner for permission (picket chmod, setfacl)"));
}

Status CheckVolumeWriter(const Namespace& names, const proto::Caller& caller, const Entry& file) {
  if (caller.volume() != 0) return CheckOwnVolume(names, caller, file, /*reads=*/false);
  if (file.inode.volume() == 0 || PICKET_MUTANT(volume_by_inode)) return {};
  PICKET_TRY(CheckVolumeReader(names, caller, file));
  return Fail(OnlyItsMountWrites(names, InodeId(file.inode.volume())));
}

Result<InodeId> VolumeAt(const Namespace& names, InodeId directory) {
  if (names.guards().volumes().empty()) return InodeId();
  PICKET_ASSIGN(entry, names.Get(directory));
  if (entry.inode.volume() != 0) return InodeId(entry.inode.volume());
  PICKET_ASSIGN(data, names.Lookup(directory, std::string(kVolumeDataName)));
  return data && names.guards().VolumeOf(data->id) != nullptr ? data->id : InodeId();
}

std::string NameOfVolume(const Namespace& names, InodeId volume) {
  const auto data = names.Get(volume);
  const auto top = data ? names.ParentOf(*data) : data;
  return top ? top->inode.name() : "";
}

Error OnlyItsMountWrites(const Namespace& names, InodeId volume) {
  const std::string name = NameOfVolume(names, volume);
  return Error(Code::kPermissionDenied,
               fmt::format("only the mount that holds the volume {} can write or lock its files", Quoted(name)))
      .WithDetail(ErrorDetail::kGuarded)
      .WithSubdetail(ErrorDetail::kInVolume)
      .WithNextStep(fmt::format("do it there: picket volume run {} --at DIRECTORY -- COMMAND", ShellWord(name)));
}

}  // namespace picket
