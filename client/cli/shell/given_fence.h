// The global option --fence, which carries locks where the environment does not reach, as across ssh and sudo.
#pragma once

#include <string>

#include "client/cli/shell/context.h"

namespace picket::cli {

// Adds the given sequencers to PICKET_FENCE, so that every client and child of this process inherits them. Returns
// what is wrong with the option, or nothing. Call it before any thread starts.
std::string InheritGivenFence(const GlobalOptions& options);

// Fails if the client's master would ignore one of them.
client::Result<> CheckGivenFence(const GlobalOptions& options, client::Client& client);

}  // namespace picket::cli
