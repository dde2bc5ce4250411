#include "master/namespace/ancestors.h"

#include <algorithm>
#include <vector>

#include "master/namespace/namespace.h"

namespace picket {

Subtree::Subtree(const Namespace& names, InodeId top)
    : Subtree(top, [&names](InodeId id) -> Result<InodeId> {
        const auto entry = names.Get(id);
        if (!entry && entry.error().code != Code::kNotFound) return Fail(entry.error());
        return entry ? Namespace::ParentId(entry->inode) : InodeId();
      }) {}

Result<bool> Subtree::Contains(InodeId id) {
  std::vector<InodeId> passed;
  while (!known_.contains(id)) {
    passed.push_back(id);
    const auto up = up_(id);
    if (!up) return Fail(up.error());
    id = *up;
  }
  const bool within = known_.at(id);
  for (const InodeId below : passed) known_.emplace(below, within);
  return within;
}

Result<std::optional<Path>> DirectoryPaths::Of(InodeId directory) {
  std::vector<std::string> names;
  while (directory != kRootInode) {
    if (!links_.contains(directory)) {
      const auto entry = names_.Get(directory);
      if (!entry && entry.error().code != Code::kNotFound) return Fail(entry.error());
      links_[directory] = entry ? Link{Namespace::ParentId(entry->inode), entry->inode.name()} : Link();
    }
    const Link& link = links_.at(directory);
    if (!link.parent) return std::nullopt;
    names.push_back(link.name);
    directory = link.parent;
  }
  std::ranges::reverse(names);
  return Path::Join(std::move(names));
}

}  // namespace picket
