// `attr wait`: waits until the files of a tree are stored as their erasure coding policies say.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

// Reports the outcome for each path to `context`. A timeout of 0 means none.
void WaitForCoding(Context& context, client::Client& client, const std::vector<std::string>& paths,
                   uint32_t timeout_ms);

}  // namespace picket::cli
