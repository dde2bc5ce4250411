// picket cluster status.
#pragma once

#include "client/cli/shell/context.h"

namespace picket::cli {

// Returns the exit code.
int RunClusterStatus(Context& context);

}  // namespace picket::cli
