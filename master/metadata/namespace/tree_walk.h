// The entries of a tree, a directory before what is in it, names in byte order. A walk can go on after any path it
// has given out, in another call or by another master; what is moved meanwhile may be met twice, or not. Snapshots are
// walked like any tree, and met only by who begins in them.
// Bounded: a page of one directory per level. Runs on the master's executor.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/rpc/deadline.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {

class TreeWalk {
 public:
  struct Item {
    Path path;
    Entry entry;
  };

  // `may_list`: a directory for which it is false is given out, but not what is in it. Unset: true for all.
  explicit TreeWalk(const Namespace& names, std::function<bool(const Entry&)> may_list = {})
      : names_(names), may_list_(std::move(may_list)) {}

  // From the top on, which is the first item. kNotFound, kNotDirectory.
  Status Begin(const Resolved& top);
  // With what comes after `last`, which need not exist any more. REQUIRES: it is within `top`.
  Status BeginAfter(const Resolved& top, const Path& last);
  // As it is now; nothing: that was all.
  Result<std::optional<Item>> Next();
  // The same for a walk that may be in a snapshot. It yields while it passes over names that are newer.
  Task<Result<std::optional<Item>>> NextInSteps(Deadline* caller = nullptr);
  // Before Next: has its next page loaded, if it needs one, with the rows that `touch` reads for each entry
  // (MetaStore::Preload). Returns whether it may have waited.
  Task<bool> Preload(std::function<void(const Entry&)> touch, Deadline* caller = nullptr) const;
  // Leaves out what is in the directory that Next has just given out.
  void Skip() { levels_.pop_back(); }

  static constexpr size_t kPage = 64;

 private:
  struct Level {
    size_t depth = 0;  // its path is so many names of `entered_`
    Entry directory;
    std::string last;  // the name that what was read ends with
    std::vector<Entry> page;
    size_t next = 0;
    bool end = false;  // nothing comes after the page

    void SetPage(std::vector<Entry> entries);
  };
  Item Enter(Item item);

  const Namespace& names_;
  const std::function<bool(const Entry&)> may_list_;
  std::optional<Item> top_;
  Path entered_;
  std::vector<Level> levels_;
};

}  // namespace picket
