// `picket admin backup DIRECTORY`.
#pragma once

#include <string>

#include "client/cli/shell/context.h"

namespace picket::cli {

int RunBackup(Context& context, const std::string& directory, bool force);

}  // namespace picket::cli
