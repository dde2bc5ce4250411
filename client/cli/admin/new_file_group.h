// picket admin new-file-group
#pragma once

#include <string_view>

#include "client/cli/shell/context.h"

namespace picket::cli {

// `word`: "get", "directory" or "creator".
int RunNewFileGroup(Context& context, std::string_view word);

}  // namespace picket::cli
