// A file's 1,024 names can lie below a million directories, and its change concerns all of them: for events, guards and
// snapshots. The paths of such a file are read in steps before its change. When a directory moves, the part above it is
// read again (I462).
// Runs on the master's executor.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "master/metadata/store/meta_store.h"

namespace picket {

class Namespace;

class LinkPaths {
 public:
  struct Chain {
    std::vector<InodeId> ids;  // the directory and those above it, up to the root, or to 0 if one has been deleted
    std::string path;          // from the last of them down

    bool deleted() const { return !ids.back(); }
    bool in_trash() const;
  };

  LinkPaths(Env& env, MetaStore& store, const Namespace& names);
  LinkPaths(const LinkPaths&) = delete;

  // kWaitingFor, which clients repeat, while more of the file's paths are missing than one step should read.
  Status Prepare(const record::Inode& file);
  // The same for background work. False: it has read some, and the caller should yield and ask again. Errors are left
  // to the change.
  bool PrepareSome(InodeId file);
  // Repeats that. It does not suspend for an ordinary file.
  Task<> Await(InodeId file);
  // The same for work that asks only which snapshots show the file.
  bool PrepareSomeSnapshots(const record::Inode& file) const;
  // Null unless that directory is prepared.
  const Chain* Find(InodeId directory) const;

  static constexpr int kFewNames = 4;

 private:
  static constexpr uint64_t kRowsInOneStep = 4096;
  static constexpr size_t kMaxPaths = 4096;  // and those of one more file
  static constexpr Nanos kKeptFor = 1min;

  // The directories that are not prepared, or none if one step can read them.
  Result<std::set<InodeId>> Missing(const record::Inode& file);
  Task<> ReadInSteps(std::set<InodeId> directories);
  Status Read(InodeId directory);
  Status ReadChain(InodeId directory);
  Status ReadSnapshots(InodeId directory) const;
  void Follow(const Batch& batch);

  Env& env_;
  const Namespace& names_;
  std::map<InodeId, Chain> chains_;  // never of the root; some end early
  bool reading_ = false;
  Mono last_use_;
};

}  // namespace picket
