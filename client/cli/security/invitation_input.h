// How a command takes an invitation: from a file, a pipe or a terminal, and never as an argument.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

// The exit code, if an argument is an invitation. Call it before parsing, whose messages would repeat the argument.
std::optional<int> RefuseInvitationArgument(Context& context, const std::vector<std::string>& args);
// `source` is a file, or "-" for standard input. Reads little more than the limit, which the parser then reports.
client::Result<std::string> ReadInvitation(Context& context, const std::string& source);

}  // namespace picket::cli
