// Many walks towards the root that read each directory only once. What these classes remember is true until the next
// change or co_await. Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/metadata/namespace/path.h"

namespace picket {

class Namespace;

// The directory of its first name; 0 if it has none, or is gone.
Result<InodeId> ParentOfInode(const Namespace& names, InodeId id);

class Subtree {
 public:
  using Up = std::function<Result<InodeId>(InodeId)>;  // 0: there is nothing above it
  Subtree(InodeId top, Up up) : up_(std::move(up)), known_{{top, true}, {InodeId(), false}} {}
  // Follows the first name of each inode.
  Subtree(const Namespace& names, InodeId top);

  // True for the top too.
  Result<bool> Contains(InodeId id);
  Result<bool> ContainsAny(const auto& ids) {
    for (const InodeId id : ids) {
      if (auto within = Contains(id); !within || *within) return within;
    }
    return false;
  }
  size_t inodes_read() const { return known_.size() - 2; }

 private:
  Up up_;
  std::map<InodeId, bool> known_;
};

class DirectoryPaths {
 public:
  explicit DirectoryPaths(const Namespace& names) : names_(names) {}

  // As Namespace::PathOf.
  Result<std::optional<Path>> Of(InodeId directory);

 private:
  struct Link {
    InodeId parent;  // 0: it has no name, or is gone
    std::string name;
    size_t depth = 0;  // once it is known
  };

  const Namespace& names_;
  std::map<InodeId, Link> links_;
  // The previous path, from the root down.
  std::vector<const Link*> trail_;
};

}  // namespace picket
