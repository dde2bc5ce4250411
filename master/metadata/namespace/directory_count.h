// The bound on the directories that the paths of one atomic request pass through (I752).
#pragma once

#include <set>
#include <string_view>

#include "master/metadata/namespace/namespace.h"

namespace picket {

class DirectoryCount {
 public:
  static constexpr size_t kLimit = 16'384;

  explicit DirectoryCount(const Namespace& names) : names_(names) {}

  // Counts the directories below the root that Namespace::ResolveAll would enter for this path and for no earlier one.
  // An absolute path is judged by its text, which must outlive this object. One that begins at an inode shares nothing.
  Status Add(std::string_view path);
  bool exceeded() const { return count_ > kLimit; }

 private:
  const Namespace& names_;
  std::set<std::string_view> parents_;  // with their last slash
  size_t count_ = 0;
};

}  // namespace picket
