#include "master/namespace/visibility.h"

#include <fmt/format.h>

#include <utility>

#include "common/base/mutation.h"
#include "master/namespace/access.h"

namespace picket {
namespace {

// The directory that a trashed entry was in, or the one in the trash if that is gone: an ancestor may be less private.
Result<Entry> FormerDirectory(const Namespace& names, const Entry& trashed) {
  if (const auto from = Path::Parse(trashed.inode.trashed_from())) {
    auto found = names.Find(from->Parent());
    if (found && *found && (*found)->is_directory()) return std::move(**found);
  }
  return names.Get(InodeId(trashed.inode.parent()));
}

// The directory that must be entered to reach the entry. REQUIRES: it has a name, or is about to replace one.
Result<Entry> DirectoryAbove(const Namespace& names, const Entry& entry) {
  if (entry.inode.trashed()) return FormerDirectory(names, entry);
  if (entry.inode.parent() == 0) return names.Get(InodeId(entry.inode.replaces()));
  return names.Get(InodeId(entry.inode.parent()), entry.as_of);
}

}  // namespace

bool IsVisible(const Namespace& names, const proto::Caller& caller, const Path& path, const Path& given) {
  if (IsSuperuser(names.superusers(), caller) || PICKET_MUTANT(access_names)) return true;
  auto root = names.Get(kRootInode);
  if (!root) return false;
  std::optional<Entry> at = std::move(*root);
  bool stated = true;
  for (size_t depth = 0; depth < path.names().size(); ++depth) {
    if (!at || !Allows(at->inode, caller, kMayEnter)) return false;
    const std::string& name = path.names()[depth];
    auto next = names.Lookup(*at, name);
    if (!next) return false;
    stated = stated && depth < given.names().size() && given.names()[depth] == name;
    const bool owned = *next && (*next)->inode.owner() == caller.user();
    if (!stated && !owned && !Allows(at->inode, caller, kMayRead)) return false;
    at = std::move(*next);
  }
  return true;
}

std::string VisiblePath(const Namespace& names, const proto::Caller& caller, std::string path) {
  if (path.empty() || IsSuperuser(names.superusers(), caller)) return path;
  const auto parsed = Path::Parse(path);
  return parsed && IsVisible(names, caller, *parsed) ? path : std::string(kHiddenPath);
}

Status CheckReachable(const Namespace& names, const proto::Caller& caller, const Entry& file) {
  if (IsSuperuser(names.superusers(), caller) || caller.user() == file.inode.owner()) return {};
  if (PICKET_MUTANT(access_inode)) return {};
  const auto snapshot = names.snapshots().all().find(file.as_of);
  Result<Entry> at = file;
  while (at->inode.parent() != 0 || at->inode.replaces() != 0) {
    // The directory of a snapshot is entered twice: as the snapshot shows it, and as it is now.
    const bool leaves_snapshot = at->as_of != kNow && at->id.value == snapshot->second.directory();
    at = leaves_snapshot ? names.Get(at->id) : DirectoryAbove(names, *at);
    if (!at) return Fail(at.error());
    if (Allows(at->inode, caller, kMayEnter)) continue;
    return Fail(Error(Code::kPermissionDenied, fmt::format("user {} may not enter a directory above file {}",
                                                           Quoted(caller.user()), ToString(file.id)))
                    .WithNextStep("open the file by its path, which tells the directory"));
  }
  return {};
}

}  // namespace picket
