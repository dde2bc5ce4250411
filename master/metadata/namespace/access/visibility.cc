#include "master/metadata/namespace/access/visibility.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/acl.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/request_rules.h"

namespace picket {
namespace {

// The directory that a trashed entry was in, or the one in the trash if that is gone: an ancestor may be less private.
// Only its path is known, so with `strict` a directory counts only if no third user can have put it there.
Result<Entry> FormerDirectory(const Namespace& names, const Entry& trashed, bool strict) {
  auto trash = names.Get(Namespace::ParentId(trashed.inode));
  const auto from = Path::Parse(trashed.inode.trashed_from());
  if (!trash || !from) return trash;
  auto found = names.Resolve(from->Parent());
  if (!found || !found->is_directory()) return trash;
  const std::string& owner = found->inode.owner();
  const bool trusted = owner.empty() || owner == trashed.inode.owner() || owner == trash->inode.owner();
  if (strict && !trusted && !PICKET_MUTANT(access_former_directory)) return trash;
  return found;
}

// The directory that must be entered to reach the entry. REQUIRES: it has a name, or is about to replace one.
Result<Entry> DirectoryAbove(const Namespace& names, const Entry& entry, bool strict) {
  if (entry.inode.trashed()) return FormerDirectory(names, entry, strict);
  return Namespace::IsLinked(entry.inode) ? names.ParentOf(entry) : names.Get(InodeId(entry.inode.replaces()));
}

// CheckReachable for the selected name.
Status CheckNameReachable(const Namespace& names, const proto::Caller& caller, const Entry& file) {
  const bool strict = caller.verified();
  const auto snapshot = names.snapshots().all().find(file.as_of);
  Result<Entry> at = file;
  bool left_snapshot = false;
  while (!Namespace::IsDetached(at->inode)) {
    // The directory of a snapshot is entered twice: as the snapshot shows it, and as it is now.
    const bool leaves_snapshot = at->as_of != kNow && at->id.value == snapshot->second.directory();
    left_snapshot = left_snapshot || leaves_snapshot;
    at = leaves_snapshot ? names.Get(at->id) : DirectoryAbove(names, *at, strict);
    if (!at) return Fail(at.error());
    if (Allows(at->inode, caller, kMayEnter)) continue;
    return Fail(Error(Code::kPermissionDenied, fmt::format("user {} may not enter a directory above file {}",
                                                           Quoted(caller.user()), ToString(file.id)))
                    .WithNextStep("open the file by its path to see which directory it is"));
  }
  if (!strict) return {};
  if (at->id != kRootInode) {
    return Fail(Code::kNotFound, fmt::format("file {} does not exist any more: it was deleted", ToString(file.id)));
  }
  if (file.as_of == kNow || PICKET_MUTANT(access_in_snapshot)) return {};
  // Rows as of a snapshot are true only of what it shows: elsewhere an old mode could be combined with new chunks.
  const record::Snapshot& shown = snapshot->second;
  const bool within = left_snapshot || shown.directory() == kRootInode.value;
  const bool named = Namespace::IsLinkedAs(file.inode, InodeId(shown.directory()), shown.only());
  if (shown.only().empty() ? within : named) return {};
  return Fail(Code::kNotFound, fmt::format("file {} is not in that snapshot", ToString(file.id)));
}

}  // namespace

bool IsVisible(const Namespace& names, const proto::Caller& caller, const Path& path, const Path& given) {
  if (IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(access_names)) return true;
  auto at = names.Resolve(&caller, kRootInode, path, Purpose::kRead);
  if (!at || !at->has_parent()) return false;
  if (!at->directory) return true;  // the root
  // The caller may enter every directory. That leaves the names which it did not state, from the last one upwards.
  const auto stated =
      static_cast<size_t>(std::ranges::mismatch(path.names(), given.names()).in1 - path.names().begin());
  bool owned = at->target && at->target->inode.owner() == caller.user();
  Result<Entry> directory = std::move(*at->directory);
  for (size_t depth = path.names().size(); depth > stated;) {
    if (!directory || (!owned && !Allows(directory->inode, caller, kMayRead))) return false;
    if (--depth == stated) break;
    owned = directory->inode.owner() == caller.user();
    directory = names.FollowsParent(*directory) ? names.ParentOf(*directory) : names.Resolve(path.Prefix(depth - 1));
  }
  return true;
}

bool IsVisibleToAll(const Namespace& names, const Path& path, std::string_view user) {
  constexpr uint32_t kAllMayList = 0055;
  Result<Entry> directory = names.Resolve(path.Parent());
  for (size_t depth = path.names().size(); depth > 0;) {
    if (!directory) return false;
    const record::Inode& inode = directory->inode;
    const bool owned = !user.empty() && inode.owner() == user;
    if (!owned && ((inode.mode() & kAllMayList) != kAllMayList || HasAclMask(inode))) return false;
    if (--depth > 0) directory = names.ParentOf(*directory);
  }
  return true;
}

std::string VisiblePath(const Namespace& names, const proto::Caller& caller, std::string path) {
  if (path.empty() || IsSuperuser(names.superusers(), caller)) return path;
  const auto parsed = Path::ParseUnlimited(path);
  return parsed && IsVisible(names, caller, *parsed) ? path : std::string(kHiddenPath);
}

Error NotListable(const proto::Caller& caller, InodeId id) {
  return Error(Code::kPermissionDenied, fmt::format("user {} may not list a directory above the file with ID {}",
                                                    Quoted(caller.user()), id.value))
      .WithNextStep("use the file's path");
}

void HideUnlistedName(const Namespace& names, const proto::Caller& caller, const Entry& file,
                      proto::FileStatus* status) {
  if (!caller.verified() || caller.superuser() || caller.user() == file.inode.owner()) return;
  const auto directory = names.ParentOf(file);
  if (!directory || !Allows(directory->inode, caller, kMayRead)) status->clear_name();
}

bool IsKeptFor(const proto::Caller& caller, const record::Inode& file) {
  return file.kept_for() != 0 && (file.kept_for() == caller.attachment() || PICKET_MUTANT(kept_private));
}

Status CheckReachable(const Namespace& names, const proto::Caller& caller, const Entry& file) {
  if (file.inode.kept_for() != 0) {
    if (file.as_of == kNow && IsKeptFor(caller, file.inode)) return {};
    return Fail(Code::kNotFound, fmt::format("file {} does not exist any more: it was deleted", ToString(file.id)));
  }
  if (IsSuperuser(names.superusers(), caller) || (!caller.verified() && caller.user() == file.inode.owner())) return {};
  if (PICKET_MUTANT(access_inode)) return {};
  Status reachable = CheckNameReachable(names, caller, file);
  if (reachable || !Namespace::HasOtherNames(file.inode)) return reachable;
  Entry named = file;
  const auto is_reachable = [&](int index) -> Result<bool> {
    Namespace::SelectName(&named, index);
    return CheckNameReachable(names, caller, named).has_value();
  };
  PICKET_ASSIGN(any, names.name_searches().Find(file.id, file.as_of, caller.user(), 1 + file.inode.other_names_size(),
                                                is_reachable));
  return any ? Status() : reachable;
}

Status CheckReadable(const Namespace& names, const proto::Caller& caller, const Entry& file) {
  PICKET_TRY(CheckReachable(names, caller, file));
  PICKET_TRY(CheckVolumeReader(names, caller, file));
  if (IsSuperuser(names.superusers(), caller) || AllowsReading(file.inode, caller)) return {};
  if (RulesOfCaller(caller).owner_reads_by_inode && caller.user() == file.inode.owner()) return {};
  if (PICKET_MUTANT(inode_needs_read) && Allows(file.inode, caller, kMayWrite)) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user {} may not read file {}", Quoted(caller.user()), ToString(file.id)))
                  .WithSubdetail(ErrorDetail::kDeniedByMode)
                  .WithNextStep("ask its owner or a superuser for permission (picket chmod, chown, chgrp)"));
}

Status CheckChunkReadable(const Namespace& names, const proto::Caller& caller, ChunkId chunk, InodeId file) {
  if (!caller.verified() || caller.superuser() || PICKET_MUTANT(describe_needs_read)) return {};
  if (const auto entry = names.Get(file); entry && CheckReadable(names, caller, *entry)) return {};
  return Fail(Error(Code::kPermissionDenied,
                    fmt::format("user {} may not read the file of chunk {}", Quoted(caller.user()), ToString(chunk)))
                  .WithNextStep("ask a superuser"));
}

}  // namespace picket
