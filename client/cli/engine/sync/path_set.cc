#include "client/cli/engine/sync/path_set.h"

namespace picket::cli {
namespace {

std::string_view RelativeParent(std::string_view path) {
  const size_t slash = path.rfind('/');
  return path.substr(0, slash == std::string_view::npos ? 0 : slash);
}

}  // namespace

void PathSet::Add(std::string_view path, bool whole) {
  if (whole) whole_.emplace(path);
  for (; !path.empty(); path = RelativeParent(path)) {
    names_[std::string(RelativeParent(path))].emplace(path.substr(path.rfind('/') + 1));
  }
}

std::optional<std::vector<std::string>> PathSet::NamesIn(std::string_view directory) const {
  for (std::string_view above = directory;; above = RelativeParent(above)) {
    if (whole_.contains(above)) return std::nullopt;
    if (above.empty()) break;
  }
  const auto found = names_.find(directory);
  if (found == names_.end()) return std::vector<std::string>();
  return std::vector(found->second.begin(), found->second.end());
}

}  // namespace picket::cli
