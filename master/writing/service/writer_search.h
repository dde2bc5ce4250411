// Finds the files of a tree that have a certain kind of session, in bounded steps between which other requests run.
//
// A file is looked at again when its session or its inode changes, and the search begins anew when a directory moves
// into the tree. So its result is true of the turn of its last step (I125). Runs on the master's executor.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <utility>

#include "master/metadata/namespace/ancestors.h"
#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"

namespace picket {

class WriterSearch {
 public:
  // The search notices that `wanted` has become true only if the session's row is written.
  using Wanted = std::function<bool(const SessionTable::Session&)>;
  WriterSearch(const Namespace& names, const SessionTable& sessions, Wanted wanted)
      : names_(names), sessions_(sessions), wanted_(std::move(wanted)) {}

  // True: found() is complete in this turn. False: yield and call again.
  Result<bool> Step(InodeId top);
  const std::set<InodeId>& found() const { return found_; }

  // Call it for every batch, before that is staged.
  void Observe(const Batch& batch);
  void Restart();

  static constexpr size_t kWorkPerStep = 2048;  // sessions
  static constexpr size_t kReadCost = 4;        // of an inode, counted in sessions

 private:
  Status NoteInode(InodeId id, const std::string& row, Subtree* tree);
  Status Examine(const SessionTable::Session& session, Subtree* tree, size_t* work);

  const Namespace& names_;
  const SessionTable& sessions_;
  const Wanted wanted_;
  InodeId top_;
  InodeId after_;          // the last session of the scan so far
  bool scanned_ = false;   // all of them
  std::set<InodeId> due_;  // to be looked at again
  std::set<InodeId> found_;
};

}  // namespace picket
