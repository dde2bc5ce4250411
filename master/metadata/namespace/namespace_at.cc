// The part of a Namespace that follows paths of the form "at:INODE/relative" (I320, I321).
#include <fmt/format.h>

#include <utility>

#include "common/base/inode_path.h"
#include "common/base/mutation.h"
#include "master/metadata/namespace/access/visibility.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {
namespace {

Error NoSuchInode(InodeId id) { return {Code::kNotFound, fmt::format("no file or directory has the ID {}", id.value)}; }

Result<Resolved> ResolveKeptFile(const Namespace& names, const proto::Caller* caller, InodeId id) {
  PICKET_ASSIGN(file, names.Find(id));
  if (!file || caller == nullptr || !IsKeptFor(*caller, file->inode)) return Fail(NoSuchInode(id));
  PICKET_ASSIGN(root, names.Get(kRootInode));
  Path path = Path().Child(PathAt(id.value));
  path.set_anchor({.inode = id.value, .depth = 1, .nameless = true});
  return Resolved{
      .path = std::move(path), .depth = 1, .id = id, .directory = std::move(root), .target = std::move(file)};
}

// `below` appended to the path of the inode `start`, which is not told if the result is too long.
Result<Path> Anchored(InodeId start, const Path& above, const Path& below) {
  std::vector<std::string> names = above.names();
  names.insert(names.end(), below.names().begin(), below.names().end());
  size_t bytes = 0;
  for (const std::string& name : names) bytes += 1 + name.size();
  Path path = Path::Join(std::move(names));
  path.set_anchor({.inode = start.value, .depth = above.names().size()});
  if (bytes <= kMaxPathBytes && path.names().size() <= kMaxPathDepth) return path;
  return Fail(
      Error(Code::kInvalidArgument, fmt::format("the absolute path of {} has more than {} bytes or {} components",
                                                path.Quoted(), kMaxPathBytes, kMaxPathDepth))
          .WithDetail(ErrorDetail::kNameTooLong));
}

}  // namespace

Result<Resolved> Namespace::ResolveAt(const proto::Caller* caller, InodeId start, std::string_view below,
                                      Purpose purpose, Reveals reveals) const {
  PICKET_ASSIGN(relative, Path::Parse(below.empty() ? "/" : below));
  const bool alone = relative.is_root();
  const bool conceals = reveals == Reveals::kNothing || (reveals == Reveals::kLastName && !alone);
  const auto follow = [&](const Path& above) -> Result<Resolved> {
    PICKET_ASSIGN(path, Anchored(start, above, relative));
    auto tried = Resolve(PICKET_MUTANT(at_enters) ? nullptr : caller, kRootInode, std::move(path), purpose);
    if (!tried) return tried;
    if (conceals) {
      if (alone && purpose == Purpose::kId) tried = Resolve(caller, kRootInode, tried->path, Purpose::kRead);
      if (tried && alone && tried->target) tried->target->anonymous = true;
      return tried;
    }
    if (caller != nullptr && !IsVisible(*this, *caller, above) && !PICKET_MUTANT(at_lists)) {
      return Fail(NotListable(*caller, start));
    }
    tried->path.set_anchor({});
    return tried;
  };

  // Any name that the caller can reach will do.
  std::optional<Result<Resolved>> at;
  bool named = false;
  const auto try_path = [&](const Path& above, bool in_trash) {
    named = true;
    auto tried = follow(above);
    const bool denied = !tried && tried.error().code == Code::kPermissionDenied;
    if (!denied || !in_trash) at.emplace(std::move(tried));  // what is in another user's trash is gone
    return !denied;
  };
  PICKET_TRY(VisitPathsOf(start, try_path, caller != nullptr ? std::string_view(caller->user()) : std::string_view()));
  if (at) return std::move(*at);
  if (!named && alone && conceals) return ResolveKeptFile(*this, caller, start);
  return Fail(NoSuchInode(start));
}

}  // namespace picket
