// The directories that a trashed entry was in. They protected it, so a restore creates missing ones as they were
// (I228).
#pragma once

#include <vector>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// Fills `trashed_parents` of an inode that is deleted from `parent`.
Status RecordParents(const Namespace& names, const Entry& parent, record::Inode* inode);

// The attributes of the missing parents of `to`, outermost first. `from` is a trashed entry or lies inside one, and
// `to` is the path that it had; otherwise kInvalidArgument. kConflict: another user has replaced a private parent.
Result<std::vector<record::Inode>> ParentsToRestore(const Namespace& names, const proto::Caller& caller,
                                                    const Resolved& from, const Resolved& to);

}  // namespace picket
