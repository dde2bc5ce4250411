// The paths to which a sync is limited, relative to its two roots.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace picket::cli {

class PathSet {
 public:
  // The entry itself and the directories above it, or with `whole` also everything below it.
  void Add(std::string_view path, bool whole);
  // The directory's entries that are in the set, in order. Nothing: all of them.
  std::optional<std::vector<std::string>> NamesIn(std::string_view directory) const;

 private:
  std::set<std::string, std::less<>> whole_;
  std::map<std::string, std::set<std::string>, std::less<>> names_;  // by directory
};

}  // namespace picket::cli
