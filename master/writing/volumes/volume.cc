#include "master/writing/volumes/volume.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/base/shell_word.h"
#include "common/base/volume_paths.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/guards/dormancy.h"

namespace picket {
namespace {

bool IsLetterOrDigit(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9'); }

std::unexpected<Error> NoSuchVolume(const Namespace& names, std::string_view name, const Entry* data) {
  const auto copy = data != nullptr ? DormantCopyOf(names, *data).value_or(std::nullopt) : std::nullopt;
  const auto top = copy ? names.PathOf(copy->id).value_or(std::nullopt) : std::nullopt;
  if (!top) {
    return Fail(Error(Code::kNotFound, "there is no volume " + Quoted(name)).WithNextStep("see 'picket volume ls'"));
  }
  return Fail(Error(Code::kNotFound, fmt::format("there is no volume {} here, but only a mirror's copy", Quoted(name)))
                  .WithNextStep(fmt::format("use the mirror's source, or fail over with 'picket mirror promote {}'",
                                            ShellWord(top->ToString()))));
}

}  // namespace

const record::Guard::Volume::Grant* FoundVolume::FindGrant(std::string_view grant_id) const {
  const auto found = std::ranges::find(state().grants(), grant_id, &record::Guard::Volume::Grant::id);
  return found == state().grants().end() ? nullptr : &*found;
}

Status FoundVolume::CheckReady() const {
  if (state().removed()) {
    return Fail(Error(Code::kNotFound, fmt::format("the volume {} was removed", Quoted(name)))
                    .WithNextStep("clone one of its snapshots: picket volume snapshot --ls " + ShellWord(name)));
  }
  if (state().clone_of() == 0) return {};
  return Fail(Error(Code::kConflict, fmt::format("the volume {} is a clone that is not complete", Quoted(name)))
                  .WithNextStep("wait for 'picket volume clone', run it again, or remove the volume"));
}

Status CheckVolumeName(std::string_view name) {
  const auto allowed = [](char c) { return IsLetterOrDigit(c) || c == '-' || c == '_' || c == '.'; };
  if (!name.empty() && name.size() <= kMaxVolumeNameBytes && IsLetterOrDigit(name.front()) &&
      std::ranges::all_of(name, allowed)) {
    return {};
  }
  return Fail(Error(Code::kInvalidArgument, Quoted(name) + " cannot be the name of a volume")
                  .WithNextStep(fmt::format("use up to {} letters, digits, '-', '_' and '.', and begin with a letter "
                                            "or a digit",
                                            kMaxVolumeNameBytes)));
}

Status CheckGrantText(std::string_view what, std::string_view text) {
  // A comma would end the option of a mount.
  const auto allowed = [](char c) { return c > ' ' && c <= '~' && c != ','; };
  if (!text.empty() && text.size() <= kMaxGrantTextBytes && std::ranges::all_of(text, allowed)) return {};
  return Fail(
      Error(Code::kInvalidArgument, fmt::format("{} cannot be {}", Quoted(text), what))
          .WithNextStep(fmt::format("use 1 to {} ASCII characters, without spaces and commas", kMaxGrantTextBytes)));
}

Result<FoundVolume> FindVolume(const Namespace& names, const proto::Caller* caller, std::string_view name) {
  PICKET_TRY(CheckVolumeName(name));
  PICKET_ASSIGN(at, names.Resolve(caller, VolumeDataPath(name), Purpose::kExempt));
  if (names.guards().VolumeOf(at.id) == nullptr) return NoSuchVolume(names, name, at.target_or_null());
  PICKET_ASSIGN(row, names.guards().RowOf(at.id));
  PICKET_ASSIGN(lock, names.Get(names.guards().all().at(at.id).lock));
  return FoundVolume{std::string(name), at.id, std::move(at.directory).value_or(Entry()), std::move(lock),
                     std::move(row)};
}

Status CheckOwnsVolume(const Namespace& names, const proto::Caller& caller, const FoundVolume& volume,
                       std::string_view what) {
  if (IsSuperuser(names.superusers(), caller) || volume.top.inode.owner() == caller.user()) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("user {} does not own the volume {}, and may not {} it",
                                                         Quoted(caller.user()), Quoted(volume.name), what))
                  .WithDetail(ErrorDetail::kNotOwner)
                  .WithNextStep("ask its owner or a superuser"));
}

Status CheckMayHoldVolume(const Namespace& names, const proto::Caller& caller, const FoundVolume& volume) {
  if (IsSuperuser(names.superusers(), caller) || Allows(volume.lock.inode, caller, kMayWrite) ||
      PICKET_MUTANT(volume_lock_rights)) {
    return {};
  }
  return Fail(Error(Code::kPermissionDenied, fmt::format("user {} may not take, grant or revoke the volume {}",
                                                         Quoted(caller.user()), Quoted(volume.name)))
                  .WithSubdetail(ErrorDetail::kDeniedByMode)
                  .WithNextStep(fmt::format("ask its owner for the right to write {}/{} (picket chmod, setfacl)",
                                            VolumePath(volume.name), kVolumeLockName)));
}

}  // namespace picket
