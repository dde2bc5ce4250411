// The part of a Namespace that follows paths. Inodes on the way are read only if their mode matters, or in a snapshot.
#include <fmt/format.h>

#include <map>
#include <utility>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "master/metadata/namespace/access/access.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/guards/guard_check.h"
#include "master/metadata/namespace/guards/volume_check.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/shared_prefix.h"

namespace picket {
namespace {

Error Unreachable(const Path& path, bool blocked) {
  if (blocked) return Error(Code::kNotDirectory, fmt::format("a directory on the way to {} is a file", path.Quoted()));
  return Error(Code::kNotFound, fmt::format("{} does not exist", path.Quoted()));
}

// Keeps an entry that has this ID already. Parses in place, because moving a message costs half as much as parsing it.
Status LoadEntry(MetaStore& store, InodeId id, std::optional<Entry>* entry) {
  if (!*entry) entry->emplace();
  if (std::exchange((*entry)->id, id) == id) return {};
  PICKET_ASSIGN(found, ParseAt(store, keys::Inode(id), kNow, &(*entry)->inode));
  if (!found) return Fail(Code::kCorrupt, fmt::format("a name refers to the missing inode {}", ToString(id)));
  return {};
}

// The usual refusal names the directory.
Status CheckEnteringOnWay(const Namespace& names, const proto::Caller& caller, const Resolved& at) {
  if (!at.path.is_anchored()) return CheckEntering(names, caller, at);
  if (Allows(at.directory->inode, caller, kMayEnter)) return {};
  return Fail(Error(Code::kPermissionDenied, fmt::format("user {} may not enter a directory on the way to {}",
                                                         Quoted(caller.user()), at.path.Quoted()))
                  .WithSubdetail(ErrorDetail::kDeniedByMode)
                  .WithNextStep("ask its owner or a superuser for permission (picket chmod, chown, chgrp)"));
}

// IDs are easy to guess, and answers contain names. So the caller must be able to find the path by listing (I268).
Result<Path> PresentPath(const Namespace& names, const proto::Caller* caller, const InodePath& given) {
  PICKET_ASSIGN(path, names.PathOf(InodeId(given.inode)));
  if (!path || path->IsInTrash()) {
    return Fail(Code::kNotFound, fmt::format("no file or directory has the ID {}", given.inode));
  }
  if (caller != nullptr && !IsVisible(names, *caller, *path) && !PICKET_MUTANT(inode_path_visible)) {
    return Fail(NotListable(*caller, InodeId(given.inode)));
  }
  return Path::Parse(path->ToString().append(given.below));
}

bool IsLive(Purpose purpose) { return purpose != Purpose::kRead && purpose != Purpose::kId; }

std::string_view CommonPrefix(std::string_view a, std::string_view b) { return a.substr(0, SharedPrefixSize(a, b)); }

// A walk along `text` that has reached the last directory in common with `known`, which was resolved from
// `known_text`. Nothing if the walk must begin at the root, which also finds the error of an invalid path.
std::optional<Resolved> BranchOff(const Namespace& names, const Resolved& known, std::string_view known_text,
                                  std::string_view text) {
  if (!known.is_shortcut() || !text.starts_with('/') || text.size() > kMaxPathBytes) return std::nullopt;
  const size_t fork = CommonPrefix(text, known_text).rfind('/');
  if (fork == std::string_view::npos) return std::nullopt;
  const auto up = Path::Parse(known_text.substr(fork));
  const auto down = Path::Parse(text.substr(fork));
  if (!up || !down || down->is_root()) return std::nullopt;
  const size_t common = known.path.names().size() - up->names().size();
  if (common + down->names().size() > kMaxPathDepth) return std::nullopt;
  size_t depth = known.id || known.blocked ? known.depth - 1 : known.depth;  // of its directory
  Result<Entry> directory = *known.directory;
  if (depth > common && !known.trail.empty()) {
    depth = common;
    directory = names.Get(known.trail[depth]);
  }
  if (depth > 2 * common) return std::nullopt;  // the root is nearer
  for (; directory && depth > common && names.FollowsParent(*directory); --depth)
    directory = names.ParentOf(*directory);
  if (!directory || depth > common) return std::nullopt;
  std::vector<std::string> whole;
  whole.reserve(common + down->names().size());
  whole.assign(known.path.names().begin(), known.path.names().begin() + static_cast<ptrdiff_t>(common));
  whole.insert(whole.end(), down->names().begin(), down->names().end());
  std::optional<Resolved> at(std::in_place);
  at->path = Path::Join(std::move(whole));
  at->depth = depth;
  at->id = directory->id;
  if (!known.trail.empty())
    at->trail.assign(known.trail.begin(), known.trail.begin() + static_cast<ptrdiff_t>(depth + 1));
  if (known.guard_depth <= depth) {
    at->guard = known.guard;
    at->guard_depth = known.guard_depth;
  }
  if (at->path.IsInSnapshot()) at->target = std::move(*directory);  // Walk would read the present one
  return at;
}

}  // namespace

Status Resolved::CheckExists() const { return id ? Status() : Fail(Unreachable(path, blocked)); }

Status Resolved::CheckParent() const {
  if (has_parent()) return {};
  if (depth + 1 < path.names().size()) {
    return Fail(Unreachable(path.Parent(), blocked).WithDetail(blocked ? ErrorDetail::kNone : ErrorDetail::kNoParent));
  }
  return Fail(Code::kNotDirectory, fmt::format("{} is a file", path.Parent().Quoted()));
}

Result<std::optional<Entry>> Namespace::Find(InodeId id, uint64_t as_of) const {
  auto entry = Get(id, as_of);
  if (entry) return std::move(*entry);
  if (entry.error().code == Code::kNotFound) return std::nullopt;
  return Fail(std::move(entry).error());
}

Result<Entry> TargetOf(Result<Resolved> at) {
  if (!at) return Fail(at.error());
  PICKET_TRY(at->CheckExists());
  return std::move(*at->target);
}

Result<Resolved> Namespace::Resolve(const proto::Caller* caller, std::string_view path, Purpose purpose,
                                    Reveals reveals) const {
  if (const auto at = ParseInodePath(path, kAtPathPrefix)) {
    return ResolveAt(caller, InodeId(at->inode), at->below, purpose, reveals);
  }
  const auto by_inode = ParseInodePath(path);
  PICKET_ASSIGN(parsed, by_inode ? PresentPath(*this, caller, *by_inode) : Path::Parse(path));
  return Resolve(caller, kRootInode, std::move(parsed), purpose);
}

Result<Resolved> Namespace::Resolve(const proto::Caller* caller, InodeId start, Path path, Purpose purpose) const {
  Result<Resolved> at(std::in_place, std::move(path));
  at->id = start;
  if (const Status walked = Walk(caller, purpose, &*at); !walked) at = Fail(walked.error());
  return at;
}

bool Namespace::FollowsParent(const Entry& directory) const {
  const auto snapshot = snapshots_.all().find(directory.as_of);
  if (snapshot == snapshots_.all().end()) return !directory.snapshots;
  const InodeId top(snapshot->second.directory());
  return directory.id != top && ParentId(directory.inode) != top;
}

Result<Resolved> Namespace::ResolveAfter(const Resolved& known, std::string_view known_path,
                                         const proto::Caller* caller, std::string_view path, Purpose purpose,
                                         Reveals reveals) const {
  std::optional<Resolved> at = BranchOff(*this, known, known_path, path);
  if (!at) {
    if (known.trail.empty() || !path.starts_with('/')) return Resolve(caller, path, purpose, reveals);
    PICKET_ASSIGN(parsed, Path::Parse(path));
    at = Resolved{.path = std::move(parsed), .id = kRootInode, .trail = {kRootInode}};
  }
  PICKET_TRY(Walk(caller, purpose, &*at));
  return std::move(*at);
}

Result<std::vector<Resolved>> Namespace::ResolveAll(const proto::Caller* caller,
                                                    std::span<const std::string_view> paths, Reveals reveals,
                                                    const std::function<Status(const Resolved&)>& check) const {
  std::vector<Resolved> all;
  all.reserve(paths.size());  // `earlier` points into it
  const Resolved none{.trail = {kRootInode}};
  std::map<std::string_view, const Resolved*> earlier{{"", &none}};
  for (const std::string_view path : paths) {
    // The path that has the most in common with this one is its neighbour in sorted order.
    const auto after = earlier.upper_bound(path);
    auto nearest = std::prev(after);
    if (after != earlier.end() && CommonPrefix(path, after->first).size() > CommonPrefix(path, nearest->first).size()) {
      nearest = after;
    }
    PICKET_ASSIGN(at, ResolveAfter(*nearest->second, nearest->first, caller, path, Purpose::kLive, reveals));
    PICKET_TRY(check(at));
    all.push_back(std::move(at));
    if (path.starts_with('/')) earlier.emplace_hint(after, path, &all.back());
  }
  return all;
}

Result<Path> Namespace::SurvivingPart(std::string_view path) const {
  for (size_t end = 0, names = 0, limit = kMaxPathDepth;; limit *= 2) {
    for (; names < limit && end != std::string_view::npos; ++names) end = path.find('/', end + 1);
    PICKET_ASSIGN(prefix, Path::ParseUnlimited(path.substr(0, end)));
    PICKET_ASSIGN(at, Resolve(nullptr, kRootInode, std::move(prefix), Purpose::kId));
    if (at.depth < limit) return at.path.Prefix(at.blocked ? at.depth : at.depth + 1);
  }
}

Status Namespace::Walk(const proto::Caller* caller, Purpose purpose, Resolved* at) const {
  const bool confined = caller != nullptr && caller->volume() != 0;
  if (!confined && (guards_.empty() || !IsLive(purpose))) return FollowNames(caller, purpose, at);
  if (IsLive(purpose) && at->id != kRootInode && at->depth == 0) {
    PICKET_ASSIGN(above, GuardOfDirectory(*this, at->id));
    at->guard = above;
  }
  PICKET_TRY(FollowNames(caller, purpose, at));
  if (confined) PICKET_TRY(CheckInsideVolume(*this, *caller, purpose, *at));
  if (caller == nullptr || purpose == Purpose::kExempt || !IsLive(purpose)) return {};
  if (purpose == Purpose::kLive) PICKET_TRY(CheckNotPinned(*this, *caller, *at));
  return CheckGuard(*this, *caller, *at);
}

Status Namespace::FollowNames(const proto::Caller* caller, Purpose purpose, Resolved* at) const {
  InodeId directory = at->id;
  if (directory != kRootInode && at->depth == 0) {
    PICKET_ASSIGN(above, PathOf(directory));
    if (!above) return Fail(Code::kNotFound, fmt::format("directory {} has been deleted", ToString(directory)));
    std::vector<std::string> names = above->names();
    at->depth = names.size();
    names.insert(names.end(), at->path.names().begin(), at->path.names().end());
    at->path = Path::Join(std::move(names));
  }
  const bool checked = caller != nullptr && !IsSuperuser(superusers_, *caller) && !PICKET_MUTANT(access_enter);
  const bool in_snapshot = at->path.IsInSnapshot();
  if (in_snapshot && IsLive(purpose)) return CheckChangeable(at->path);
  if (in_snapshot) PICKET_TRY(LoadEntry(store_, directory, &at->target));
  record::Dentry dentry;
  const bool finds_guard = IsLive(purpose) && !guards_.empty();
  for (const std::vector<std::string>& names = at->path.names(); at->id && at->depth < names.size();) {
    directory = std::exchange(at->id, InodeId());
    if (in_snapshot) at->directory = std::exchange(at->target, std::nullopt);
    if (checked) {
      PICKET_TRY(LoadEntry(store_, directory, &at->directory));
      PICKET_TRY(CheckEnteringOnWay(*this, *caller, *at));
    }
    if (in_snapshot) {
      PICKET_ASSIGN(next, Lookup(*at->directory, names[at->depth]));
      if (!next) break;
      at->target = std::move(next);
    } else {
      PICKET_ASSIGN(found, ParseAt(store_, keys::Dentry(directory, names[at->depth]), kNow, &dentry));
      if (!found) break;
    }
    const uint32_t type = in_snapshot ? at->target->inode.type() : dentry.type();
    at->blocked = ++at->depth < names.size() && type != kDirectoryInode;
    if (!at->blocked) at->id = in_snapshot ? at->target->id : InodeId(dentry.inode());
    if (!at->trail.empty()) at->trail.push_back(at->id);
    if (finds_guard && (!at->guard || PICKET_MUTANT(guard_outermost)) && guards_.HasGuard(at->id)) {
      at->guard = at->id;
      at->guard_depth = at->depth;
    }
  }
  if (at->blocked) at->target.reset();
  const bool confined = caller != nullptr && caller->volume() != 0;  // Walk then judges the last inode
  if (IsLive(purpose) || (confined && !at->id)) PICKET_TRY(LoadEntry(store_, directory, &at->directory));
  if (!at->id || (purpose == Purpose::kId && !confined)) return {};
  PICKET_TRY(LoadEntry(store_, at->id, &at->target));
  if (!HasOtherNames(at->target->inode)) return {};
  SelectName(&*at->target, directory, at->path.name());
  // Only snapshots and guards look at the other names when one is added or removed. A concat refuses such sources.
  const bool at_all_names = purpose == Purpose::kInPlace || (purpose == Purpose::kLive && at->trail.empty() &&
                                                             (finds_guard || !snapshots_.all().empty()));
  return caller != nullptr && at_all_names ? link_paths_.Prepare(at->target->inode) : Status();
}

}  // namespace picket
