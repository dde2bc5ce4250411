// The snapshots by directory, name, schedule and creator, so that no request has to look at all of them. A snapshot is
// known by the revision that it shows. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "proto/records.pb.h"

namespace picket {

class SnapshotIndex {
 public:
  using Revisions = std::set<uint64_t>;
  struct Directory {
    Revisions all;
    std::map<std::string, uint64_t, std::less<>> by_name;
    std::map<std::string, Revisions, std::less<>> by_file;  // "": of the whole directory
    std::map<std::string, Revisions, std::less<>> by_schedule;
  };

  void Add(uint64_t as_of, const record::Snapshot& snapshot);
  void Erase(uint64_t as_of, const record::Snapshot& snapshot);

  const std::map<InodeId, Directory>& directories() const { return directories_; }
  const Directory& Of(InodeId directory) const;
  const Revisions& OfWhole(InodeId directory) const { return In(Of(directory).by_file, ""); }
  const Revisions& OfSchedule(InodeId directory, std::string_view name) const {
    return In(Of(directory).by_schedule, name);
  }
  // Whether one from `from` to below `until` shows that entry of the directory or, if it is empty, the directory.
  bool AnyShows(InodeId directory, std::string_view entry, uint64_t from, uint64_t until) const;

  size_t CountOf(const std::string& creator) const;
  // Those from before release 0.3.0, which CountOf leaves out.
  const Revisions& without_creator() const { return without_creator_; }
  size_t most_in_one_directory() const { return sizes_.empty() ? 0 : *sizes_.rbegin(); }

 private:
  static const Revisions& In(const std::map<std::string, Revisions, std::less<>>& groups, std::string_view key);
  void Resize(size_t from, size_t to);

  std::map<InodeId, Directory> directories_;
  std::multiset<size_t> sizes_;  // of each Directory::all
  std::map<std::string, size_t> by_creator_;
  Revisions without_creator_;
};

}  // namespace picket
