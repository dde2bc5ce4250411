// The set-group-ID bit of a volume's files. Linux clears it when somebody who is neither root nor in the file's group
// changes the file, but FUSE does so only if the group may execute it. The master does not judge a volume's users.
#pragma once

#include "client/mount/fuse/request.h"

namespace picket::fuse {

// For setting an ACL, and for the truncation of an open. Both do nothing outside a volume.
Task<Status> ClearSetGroupIdOfOutsider(Request* r, fuse_ino_t node);
// For a SETATTR, which the kernel also sends before a write or an fallocate that must clear a bit.
Task<Status> AddLossOfSetGroupId(Request* r, fuse_ino_t node, mount::AttributeChange* change);

}  // namespace picket::fuse
