// What would be lost if S3 removed a directory and a later PUT created it again (I630). Runs on the master's executor.
#pragma once

#include "master/metadata/namespace/namespace.h"

namespace picket {

// Whether it has other permissions than a new prefix in `parent` would get, or a changed owner or group, a default, a
// coding policy, a quota, a snapshot, a schedule, or an extended attribute that is not S3's.
Result<bool> HasOwnSettings(const Namespace& names, const Entry& directory, const Entry& parent);

}  // namespace picket
