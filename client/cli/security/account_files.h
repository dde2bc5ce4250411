// Reads users and their groups from the output of `getent passwd` and `getent group`. Pure.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "picket/security.h"

namespace picket::cli {

// The accounts with at least that user ID. A primary group without a name is called by its number. Any malformed line
// is an error, which does not quote it: it may hold a password hash.
std::expected<std::vector<client::Account>, std::string> ParseAccountFiles(std::string_view passwd,
                                                                           std::string_view group, uint32_t min_uid);

}  // namespace picket::cli
