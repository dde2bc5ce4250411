// What sync --delete removes. Nothing is removed until every file has been copied without an error (I220): the
// destination may hold the last copy of something that has another name in the source now.
//
// An entry that changes its type is copied to a temporary name, and takes the place of the old one at the end.
// Runs on the thread of the walk.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/shell/context.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli {

// The destination. What is missing counts as removed.
struct RemovalSteps {
  // Removes a tree. kConflict if it has another identity by now.
  std::function<client::Result<>(const std::string& path, uint64_t identity)> remove;
  // Removes a temporary tree for good.
  std::function<client::Result<>(const std::string& path)> discard = {};
  std::function<client::Result<>(const std::string& from, const std::string& to)> rename = {};
  // Optional: makes the changes durable.
  std::function<void()> end = {};
};

// Whether AddReplaced has made this name, in any run. A checksum in it tells it from a user's names.
bool IsReplacementName(std::string_view name);

class DeferredRemovals {
 public:
  explicit DeferredRemovals(Context& context);

  void Add(const std::string& path, uint64_t identity);
  // Returns the temporary path of the replacement.
  std::string AddReplaced(const std::string& path, uint64_t identity);

  // Removes and replaces the entries, and returns their paths. If the command has reported a failure or was
  // interrupted, it only discards the replacements.
  std::vector<std::string> Run(const RemovalSteps& steps);
  // After Run: where something is that was copied to `target`. nullopt: it was discarded.
  std::optional<std::string> FinalPath(const std::string& target) const;

 private:
  struct Removal {
    std::string path;
    uint64_t identity = 0;
    std::string replacement = {};
  };

  Context& context_;
  const std::string marker_;  // a slash and the start of this run's temporary names
  std::vector<Removal> removals_;
  std::map<std::string, std::string> renamed_;
  std::optional<Deferral> deferral_;  // while there are temporary names
};

}  // namespace picket::cli
