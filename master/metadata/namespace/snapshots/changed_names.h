// The names below which something has changed between two states, found from the images that the changes have left
// (past.h). With them, a snapshot diff skips the rest of the tree. Its cost follows the number of images of all
// snapshots, and not the size of the tree. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "master/metadata/namespace/namespace.h"

namespace picket {

class ChangedNames {
 public:
  // The first such name of the directory after `after`, as the earlier state has it or lacks it.
  std::optional<std::string> Next(InodeId directory, const std::string& after) const;

 private:
  friend class ChangeFinder;
  std::set<std::pair<InodeId, std::string>> names_;
};

class ChangeFinder {
 public:
  static constexpr size_t kMaxNames = 100'000;
  static constexpr size_t kRemembered = 4;

  ChangeFinder(Env& env, MetaStore& store, const Namespace& names) : env_(env), store_(store), names_(names) {}

  // Null if there are more than kMaxNames: then all names must be compared. The result is remembered for later pages,
  // but one that ends at the present state is found anew for a `first_page`.
  Task<Result<std::shared_ptr<const ChangedNames>>> Find(uint64_t earlier, uint64_t later, bool first_page);

 private:
  struct Found {
    std::pair<uint64_t, uint64_t> states;
    std::shared_ptr<const ChangedNames> names;
  };
  Task<Result<std::shared_ptr<const ChangedNames>>> Search(uint64_t earlier, uint64_t later);
  // Adds the names of these inodes in that state, and those of the directories above, a few inodes in each step.
  Task<Status> AddWaysTo(std::vector<InodeId> left, uint64_t as_of, std::set<InodeId>* added,
                         ChangedNames* changed) const;

  Env& env_;
  MetaStore& store_;
  const Namespace& names_;
  std::list<Found> remembered_;  // the newest first
};

}  // namespace picket
