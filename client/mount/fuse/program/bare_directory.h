// The local directory that a job's mount covers. If the mount dies, the job must not write there instead (I229). For an
// ordinary user, picket lock ensures that by setting the directory's mode to 0. No other job may restore the mode while
// the first one can still run.
#pragma once

#include <string>

#include "common/base/error.h"
#include "common/env/env.h"
#include "common/env/posix/fd.h"

namespace picket::fuse {

// Opens the directory, which must not be covered. An ordinary user's descriptor is a claim, which ends with its last
// copy. The call waits for other claims, and fails with kAlreadyExists after `patience`. A directory that a killed job
// has left without a mode gets 0700. The descriptor is empty if the directory cannot be opened.
Result<posix::UniqueFd> ClaimBareDirectory(const std::string& path, Nanos patience);

Error InUseByAnotherJob();

}  // namespace picket::fuse
