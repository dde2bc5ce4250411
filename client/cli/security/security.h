// picket admin security.
#pragma once

#include <string>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

struct SecurityArguments {
  std::vector<std::string> words;  // after "security"
  std::string secret_file;
  std::string superuser;
  std::string out;
  bool force = false;
  bool leaked = false;
  uint32_t timeout_ms = 0;
};

int RunSecurity(Context& context, const SecurityArguments& arguments);

}  // namespace picket::cli
