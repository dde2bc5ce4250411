// Looks at every batch before it is staged. It recalls the promises on the names that the batch changes, and tells the
// mounts concerned of changed attributes (name_leases.h). It examines the rows and not the events, so it also sees the
// changes that make no event. It does nothing while no mount caches names. Runs on the master's executor.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "master/operations/watch/name_leases.h"

namespace picket {

// Null if the batch does not change that row.
const Batch::Row* LastRowOf(const Batch& batch, const std::string& key);

class NameObserver {
 public:
  NameObserver(Env& env, MetaStore& store, NameLeases& leases);
  NameObserver(const NameObserver&) = delete;

  // The holder itself changes these directory entries in the next batch, so they recall nothing of its own.
  void NoteOwnChange(uint64_t holder, std::vector<std::string> keys);

 private:
  struct OwnChange {
    uint64_t holder = 0;
    uint64_t revision = 0;
    std::vector<std::string> keys;
  };
  // Of one batch.
  struct Pass {
    Batch& batch;
    OwnChange own;
    std::set<std::string_view> changed_entries = {};
    std::set<uint64_t> recalled = {};  // holders
    std::set<uint64_t> notified = {};
  };

  void Observe(Batch& batch);
  void ObserveEntry(const std::string& key, Pass* pass);
  void TellUnsure(const NameLeases::Recall& move, const std::vector<uint64_t>& told, uint64_t own, Pass* pass);
  void ObserveInode(InodeId id, const record::Inode& inode, Pass* pass);
  void ObserveRights(InodeId id, const record::Inode& after);
  // Appends the holders of promises on the name, and on the entries of its directory.
  void AddHoldersOfName(uint64_t directory, const std::string& name);

  Env& env_;
  MetaStore& store_;
  NameLeases& leases_;
  OwnChange own_;
  // Scratch space, kept here so that no row needs an allocation.
  std::vector<uint64_t> holders_;
  record::Inode inode_;
  record::Inode before_;
};

}  // namespace picket
