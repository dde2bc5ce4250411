// What a guard refuses, and how it says so (docs/protocol/fencing.md). Every refusal is kPermissionDenied, with a
// detail for each invariant. Namespace::Resolve calls the first two checks unless its caller opts out, so a handler
// that knows nothing of guards obeys them. Each answer holds until the next suspension. Runs on the master's executor.
#pragma once

#include <string>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// kGuarded: the path is in a guarded tree or is a trashed name of a guarded file, and the caller lacks the lock (I670).
Status CheckGuard(const Namespace& names, const proto::Caller& caller, const Resolved& at);
// kPinnedByGuard (I673).
Status CheckNotPinned(const Namespace& names, const proto::Caller& caller, const Resolved& at);
// CheckGuard for a known guard.
Status CheckNamesLock(const Namespace& names, const proto::Caller& caller, InodeId guard, const Path& given = {});
// kUnboundWriter if the request takes a lock. Its holder could write, and no lock ends with another one (I671).
Status CheckNoInnerLock(const Namespace& names, const proto::OpenRequest& request, InodeId guard);
// What these two need besides the locks of their paths (I671 to I673).
Status CheckGuardedLink(const Namespace& names, const proto::Caller& caller, const Resolved& file, const Resolved& to);
Status CheckGuardedRename(const Namespace& names, const proto::RenameRequest& request, const Resolved& from,
                          const Resolved& to);

// The guarded directory at or above it; 0 if there is none.
Result<InodeId> GuardOfDirectory(const Namespace& names, InodeId directory);
// The same above any name of a file, or above the name that a pending file will get.
Result<InodeId> GuardOfFile(const Namespace& names, Entry file);

// Superusers, and the owner of any inode that the guard pins.
bool MayClearGuard(const Namespace& names, const proto::Caller& caller, InodeId guard);

struct GuardPaths {
  std::string directory;  // kHiddenPath if the caller may neither see it nor clear the guard
  std::string lock;

  std::string Describe() const;
};
// `given`: a path that the caller has stated.
GuardPaths PathsOfGuard(const Namespace& names, const proto::Caller& caller, InodeId guard, const Path& given = {});

}  // namespace picket
