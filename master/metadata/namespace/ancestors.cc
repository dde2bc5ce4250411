#include "master/metadata/namespace/ancestors.h"

#include <algorithm>
#include <ranges>
#include <vector>

#include "master/metadata/namespace/namespace.h"

namespace picket {

Result<InodeId> ParentOfInode(const Namespace& names, InodeId id) {
  PICKET_ASSIGN(entry, names.Find(id));
  return entry ? Namespace::ParentId(entry->inode) : InodeId();
}

Subtree::Subtree(const Namespace& names, InodeId top)
    : Subtree(top, [&names, top](InodeId id) -> Result<InodeId> {
        const LinkPaths::Chain* const prepared = names.link_paths().Find(id);
        if (prepared == nullptr) return ParentOfInode(names, id);
        return std::ranges::count(prepared->ids, top) > 0 ? top : InodeId();
      }) {}

Result<bool> Subtree::Contains(InodeId id) {
  std::vector<InodeId> passed;
  while (!known_.contains(id)) {
    passed.push_back(id);
    PICKET_ASSIGN(up, up_(id));
    id = up;
  }
  const bool within = known_.at(id);
  for (const InodeId below : passed) known_.emplace(below, within);
  return within;
}

Result<std::optional<Path>> DirectoryPaths::Of(InodeId directory) {
  if (const LinkPaths::Chain* const prepared = names_.link_paths().Find(directory)) {
    if (prepared->deleted()) return std::nullopt;
    if (auto path = Path::ParseUnlimited(prepared->path)) return std::move(*path);
  }
  std::vector<Link*> passed;
  size_t common = 0;
  while (directory != kRootInode) {
    if (!links_.contains(directory)) {
      PICKET_ASSIGN(entry, names_.Find(directory));
      links_[directory] = entry ? Link{Namespace::ParentId(entry->inode), entry->inode.name()} : Link();
    }
    Link& link = links_.at(directory);
    if (!link.parent) return std::nullopt;
    if (link.depth > 0 && link.depth <= trail_.size() && trail_[link.depth - 1] == &link) {
      common = link.depth;
      break;
    }
    passed.push_back(&link);
    directory = link.parent;
  }
  trail_.resize(common);
  for (Link* link : std::views::reverse(passed)) {
    trail_.push_back(link);
    link->depth = trail_.size();
  }
  std::vector<std::string> names;
  names.reserve(trail_.size());
  for (const Link* link : trail_) names.push_back(link->name);
  return Path::Join(std::move(names));
}

}  // namespace picket
