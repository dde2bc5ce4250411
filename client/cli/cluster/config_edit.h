// Changes settings in a configuration file that an operator may have edited.
#pragma once

#include <map>
#include <string>

#include "client/cli/cluster/result.h"

namespace picket::cli::setup {

// `text` with these values, which are in TOML's spelling. Every other line stays as it is, and a new key is appended.
// `path` is for messages. Pure.
DevResult<std::string> WithSettings(std::string text, const std::map<std::string, std::string>& settings,
                                    const std::string& path);

}  // namespace picket::cli::setup
