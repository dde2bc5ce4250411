// The entries of one directory in the order of their keys (I573). A subdirectory "a" sorts as "a/", so it is held back
// until names such as "a-c" and "a.b" have passed. Valid for one step of the master's executor.
#pragma once

#include <deque>
#include <optional>
#include <string_view>
#include <vector>

#include "master/metadata/namespace/namespace.h"

namespace picket {

class SortedEntries {
 public:
  // It adds the names that it reads to `*cost`.
  SortedEntries(const Namespace& names, const Entry& directory, size_t* cost)
      : names_(names), directory_(directory), cost_(cost) {}

  // `position` is relative to the directory. Finds the subdirectories that have smaller names, but greater keys.
  Status Resume(std::string_view position);
  // Nothing at the end. It may return entries that `position` has passed. In a snapshot, an entry without a type stands
  // for newer names that were passed over.
  Result<std::optional<Entry>> Next(std::string_view position, size_t page_size);

 private:
  Status ReadPage(std::string_view position, size_t size);

  const Namespace& names_;
  const Entry& directory_;
  size_t* const cost_;
  std::deque<Entry> page_;
  std::string scanned_;
  bool complete_ = false;
  std::vector<Entry> held_;  // each name extends the one before it, and has the smaller key
};

}  // namespace picket
