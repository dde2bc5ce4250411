// Where a path leads, as it is now, by the entries of directories alone: no inode is read on the way.
#pragma once

#include "common/base/error.h"
#include "common/base/ids.h"
#include "master/namespace/path.h"
#include "master/store/meta_store.h"

namespace picket {

// Staged changes are seen. kNotFound, kNotDirectory (a component on the way is a file); kPermissionDenied: it is in a
// snapshot.
Result<InodeId> Locate(MetaStore& store, const Path& path);

}  // namespace picket
