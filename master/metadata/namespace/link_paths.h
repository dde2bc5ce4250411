// A change of a file has an event at each of its names, and 1,024 names can lie below a million directories. The paths
// of such a file are read in steps before its change, and follow renames until then (I462).
// Runs on the master's executor.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "master/metadata/store/meta_store.h"

namespace picket {

class Namespace;

class LinkPaths {
 public:
  LinkPaths(Env& env, MetaStore& store, const Namespace& names);
  LinkPaths(const LinkPaths&) = delete;

  // kWaitingFor, which clients repeat, while more of the file's paths are missing than one step should read.
  Status Prepare(const record::Inode& file);
  // Null unless that directory is prepared. Otherwise its path, which is empty if it has been deleted.
  const std::string* Find(InodeId directory) const;

 private:
  static constexpr int kFewNames = 4;
  static constexpr uint64_t kRowsInOneStep = 4096;
  static constexpr size_t kMaxPaths = 4096;  // and those of one more file
  static constexpr Nanos kKeptFor = 1min;

  Task<> ReadInSteps(std::set<InodeId> directories);
  void Read(InodeId directory);
  void Follow(std::string_view events);

  Env& env_;
  const Namespace& names_;
  std::map<InodeId, std::string> paths_;  // never of the root
  bool reading_ = false;
  Mono last_use_;
};

}  // namespace picket
