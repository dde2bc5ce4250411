// picket user import
#pragma once

#include <cstdint>
#include <string>

#include "client/cli/shell/context.h"
#include "picket/security.h"

namespace picket::cli {

// The files may be pipes, and "-" is the standard input. Returns the exit code.
int RunUserImport(Context& context, const std::string& passwd_file, const std::string& group_file, uint32_t min_uid,
                  const client::ImportOptions& how);

}  // namespace picket::cli
