// The option --fenced of `token create` and `s3 key create`.
#pragma once

#include <string>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

// The sequencers of this cluster's locks under which the command runs. Reports a failure and returns none if there is
// no such lock, or if one has ended.
std::vector<std::string> SequencersForCredential(Context& context);

// The paths of a credential's locks, for a sentence or a table; "-" for none.
std::string LockPathsText(Context& context, const std::vector<std::string>& paths);

}  // namespace picket::cli
