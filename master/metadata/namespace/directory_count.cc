#include "master/metadata/namespace/directory_count.h"

#include <algorithm>

#include "common/base/inode_path.h"
#include "master/metadata/store/shared_prefix.h"

namespace picket {
namespace {

// The names that are ended by a slash at or after `from`.
size_t CountEndedNames(std::string_view path, size_t from) {
  size_t names = 0;
  for (size_t i = std::max<size_t>(from, 1); i < path.size(); ++i) names += path[i] == '/' && path[i - 1] != '/';
  return names;
}

}  // namespace

Status DirectoryCount::Add(std::string_view path) {
  if (path.size() > kMaxPathBytes) return {};  // it is refused when it is resolved
  auto given = ParseInodePath(path, kAtPathPrefix);
  if (!given) given = ParseInodePath(path);
  if (given) {
    PICKET_ASSIGN(above, names_.PathOf(InodeId(given->inode)));
    count_ += (above ? above->names().size() : 0) + CountEndedNames(given->below, 0);
    return {};
  }
  const std::string_view parent = path.substr(0, path.rfind('/', path.find_last_not_of('/')) + 1);
  const auto [place, added] = parents_.insert(parent);
  if (!added) return {};
  // The path that has the most in common with this one is its neighbour in sorted order.
  size_t shared = place == parents_.begin() ? 0 : SharedPrefixSize(parent, *std::prev(place));
  if (std::next(place) != parents_.end()) shared = std::max(shared, SharedPrefixSize(parent, *std::next(place)));
  count_ += CountEndedNames(parent, shared);
  return {};
}

}  // namespace picket
