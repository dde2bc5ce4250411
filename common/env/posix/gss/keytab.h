// Reads the names of the principals in a Kerberos keytab. Blocks.
#pragma once

#include <set>
#include <string>

#include "common/base/error.h"

namespace picket::posix {

// kInvalidArgument, with the cause and a next step, if the file cannot be read, is not a keytab or has no keys.
Result<std::set<std::string>> PrincipalsInKeytab(const std::string& path);

}  // namespace picket::posix
