// picket admin top
#pragma once

#include "client/cli/shell/context.h"

namespace picket::cli {

int RunTop(Context& context);

}  // namespace picket::cli
