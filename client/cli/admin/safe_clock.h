// picket admin clock
#pragma once

#include <string_view>

#include "client/cli/shell/context.h"

namespace picket::cli {

// `word` is "show" or "accept".
int RunSafeClock(Context& context, std::string_view word, bool force);

}  // namespace picket::cli
