// Gives a mirror's copies the ETags and checksums of their sources, and keeps mere prefixes from becoming S3 keys.
#pragma once

#include <string>

#include "client/cli/engine/copy/plan.h"

namespace picket::cli {

// For steps that finish files and directories, and that copy the tree `source` to `target`. Does nothing if one of the
// masters is too old.
void AddObjectSteps(client::Client& from, client::Client& to, const std::string& source, const std::string& target,
                    PlanSteps* steps);

}  // namespace picket::cli
