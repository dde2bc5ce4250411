// Tells a mount where a directory is now, so that it can move it in its kernel (I1101). Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"
#include "master/operations/watch/name_leases.h"
#include "proto/name_leases.pb.h"

namespace picket {

// Answers LOCATE, and promises the names in the answer to `holder`. It reads inodes and no entries, because a read of a
// changed entry would wait for the confirmation that waits for this answer.
Result<proto::NameLeaseResponse> LocateDirectory(const Namespace& names, const proto::NameLeaseRequest& request,
                                                 NameLeases* leases, NameLeases::Holder* holder);

}  // namespace picket
