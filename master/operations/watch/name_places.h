// Tells a mount where a directory is now, so that it can move it in its kernel (I1101). Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/operations/watch/name_leases.h"
#include "proto/name_leases.pb.h"

namespace picket {

// Answers LOCATE, and promises the names in the response to `holder`. It must not read directory entries, only inodes.
// Reading a changed entry would delay this response until the mount confirms the move (held_changes.h), and the mount
// confirms only after it has got this response.
Result<proto::NameLeaseResponse> LocateDirectory(const Namespace& names, const proto::NameLeaseRequest& request,
                                                 NameLeases* leases, NameLeases::Holder* holder);

}  // namespace picket
